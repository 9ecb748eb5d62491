// The slot table, which records the owner of each hash slot and the pending moves. The map object stores it. Every
// change creates a complete table with a higher epoch, so a shard or client that has missed any number of changes
// catches up with one reply.

export const SLOTS = 16_384;

/** With this many shards, each has 16 slots. */
export const MAX_SHARDS = 1_024;

/** An inclusive range of slots. */
export type Range = readonly [first: number, last: number];

/** A planned migration of slots from one shard to another. IDs are never reused. */
export interface Move {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly ranges: readonly Range[];
}

export interface SlotTable {
  readonly epoch: number;
  /** The number of shards once all moves are done. */
  readonly shards: number;
  /** The owners of all slots, run-length encoded from slot 0. */
  readonly runs: readonly (readonly [shard: number, length: number])[];
  /** The pending moves. Their slots still belong to the source shard. */
  readonly moves: readonly Move[];
  /** Set when the cluster is created. Every client must use the same one. */
  readonly ratelimitPrefix?: string;
}

/** An assignment of slots to shards. */
export type Layout = Pick<SlotTable, "shards" | "runs">;

/** Returns the number of shards, or throws if it is invalid. */
export function checkShards(shards: unknown): number {
  if (typeof shards !== "number" || !Number.isInteger(shards) || shards < 1 || shards > MAX_SHARDS) {
    throw new RangeError(
      `shards must be an integer from 1 to ${MAX_SHARDS}, got ${typeof shards === "string" ? `the string "${shards}"` : String(shards)}`,
    );
  }
  return shards;
}

/** The initial table of a cluster. Clients compute it themselves, without asking the map. */
export function initialTable(shards: number, ratelimitPrefix?: string): SlotTable {
  const firstSlot = (shard: number) => Math.ceil((shard * SLOTS) / shards);
  return {
    epoch: 0,
    shards,
    runs: Array.from({ length: shards }, (_, shard) => [shard, firstSlot(shard + 1) - firstSlot(shard)]),
    moves: [],
    ...(ratelimitPrefix === undefined ? {} : { ratelimitPrefix }),
  };
}

/** The owner of each slot. */
export function ownersOf(table: Layout): Uint16Array {
  const owners = new Uint16Array(SLOTS);
  let at = 0;
  for (const [shard, length] of table.runs) owners.fill(shard, at, (at += length));
  return owners;
}

/** The owner of one slot. */
export function ownerOf(table: SlotTable, slot: number): number {
  let end = 0;
  return table.runs.find(([, length]) => slot < (end += length))![0];
}

function runsOf(owners: Uint16Array): [number, number][] {
  const runs: [number, number][] = [];
  for (let first = 0, slot = 1; slot <= SLOTS; slot++) {
    if (owners[slot] === owners[first]) continue;
    runs.push([owners[first]!, slot - first]);
    first = slot;
  }
  return runs;
}

/** The slots that a shard owns. */
export function rangesOf(table: SlotTable, shard: number): Range[] {
  const ranges: Range[] = [];
  let at = 0;
  for (const [owner, length] of table.runs) {
    if (owner === shard) ranges.push([at, at + length - 1]);
    at += length;
  }
  return ranges;
}

/** Whether every slot of `ranges` is in `others`. */
export function isWithin(ranges: readonly Range[], others: readonly Range[]): boolean {
  const found = new Uint8Array(SLOTS);
  for (const [first, last] of others) found.fill(1, first, last + 1);
  return ranges.every(([first, last]) => !found.subarray(first, last + 1).includes(0));
}

/** The shards that own slots or will receive some, in ascending order. */
export function shardsOf(table: SlotTable): number[] {
  const shards = new Set(table.runs.map(([shard]) => shard));
  for (let shard = 0; shard < table.shards; shard++) shards.add(shard);
  return [...shards].sort((a, b) => a - b);
}

/** The table after a move has been committed. */
export function committed(table: SlotTable, move: Move): SlotTable {
  const owners = ownersOf(table);
  for (const [first, last] of move.ranges) owners.fill(move.to, first, last + 1);
  return {
    ...table,
    epoch: table.epoch + 1,
    runs: runsOf(owners),
    moves: table.moves.filter(({ id }) => id !== move.id),
  };
}

/**
 * The table with the moves that divide the slots evenly among this number of shards. As few slots as possible move:
 * each shard that has too many gives away its highest ones. Moves in progress are cancelled.
 */
export function planned(table: SlotTable, shards: number, firstMove: number): SlotTable {
  const owners = ownersOf(table);
  const has = new Map<number, number>();
  for (const shard of owners) has.set(shard, (has.get(shard) ?? 0) + 1);
  const [part, rest] = [Math.floor(SLOTS / shards), SLOTS % shards];
  // If the slots do not divide evenly, the shards that have the most get one extra slot each.
  const byCount = Array.from({ length: shards }, (_, shard) => shard).sort(
    (a, b) => (has.get(b) ?? 0) - (has.get(a) ?? 0) || a - b,
  );
  const wanted = new Map(byCount.map((shard, place) => [shard, part + (place < rest ? 1 : 0)]));
  const lacks = byCount
    .map((shard) => ({ shard, count: wanted.get(shard)! - (has.get(shard) ?? 0) }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.shard - b.shard);
  const slots = new Map<string, { from: number; to: number; slots: number[] }>();
  for (const from of [...has.keys()].sort((a, b) => a - b)) {
    let tooMany = has.get(from)! - (wanted.get(from) ?? 0);
    for (let slot = SLOTS - 1; slot >= 0 && tooMany > 0; slot--) {
      if (owners[slot] !== from) continue;
      const taker = lacks[0]!;
      const key = `${from} ${taker.shard}`;
      const move = slots.get(key) ?? { from, to: taker.shard, slots: [] };
      slots.set(key, move);
      move.slots.push(slot);
      if (--taker.count === 0) lacks.shift();
      tooMany--;
    }
  }
  const moves = [...slots.values()].map((move, index) => ({
    id: firstMove + index,
    from: move.from,
    to: move.to,
    ranges: inRanges(move.slots.reverse()),
  }));
  return { ...table, epoch: table.epoch + 1, shards, moves };
}

/** The table with the moves that lead back to an earlier layout. Moves in progress are cancelled. */
export function restored(table: SlotTable, layout: Layout, firstMove: number): SlotTable {
  const wanted = ownersOf(layout);
  const groups = new Map<string, { from: number; to: number; slots: number[] }>();
  ownersOf(table).forEach((from, slot) => {
    const to = wanted[slot]!;
    if (from === to) return;
    const key = `${from} ${to}`;
    const group = groups.get(key) ?? { from, to, slots: [] };
    groups.set(key, group);
    group.slots.push(slot);
  });
  const moves = [...groups.values()].map(({ from, to, slots }, index) => ({
    id: firstMove + index,
    from,
    to,
    ranges: inRanges(slots),
  }));
  return { ...table, epoch: table.epoch + 1, shards: layout.shards, moves };
}

/** Groups ascending slots into ranges. */
function inRanges(slots: readonly number[]): Range[] {
  const ranges: [number, number][] = [];
  for (const slot of slots) {
    const last = ranges.at(-1);
    if (last?.[1] === slot - 1) last[1] = slot;
    else ranges.push([slot, slot]);
  }
  return ranges;
}
