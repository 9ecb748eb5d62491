// Implements a shard's slot operations on the engine of a Durable Object.
import type { Instance } from "../../database/instance.js";
import { type SlotExport, Slots as HostedSlots } from "../../database/slots.js";
import type { Slots } from "./shard.js";
import { type Range, shardsOf, SLOTS, type SlotTable } from "./table.js";

/** Returns the slots that are outside these ranges. */
function complementOf(ranges: readonly Range[]): Range[] {
  const found: Range[] = [];
  let next = 0;
  for (const [first, last] of [...ranges].sort(([a], [b]) => a - b)) {
    if (first > next) found.push([next, first - 1]);
    next = last + 1;
  }
  if (next < SLOTS) found.push([next, SLOTS - 1]);
  return found;
}

export class EngineSlots implements Slots {
  readonly #instance: Instance;
  readonly #slots: HostedSlots;
  readonly #name: string;
  readonly #onTable: Slots["serve"];
  #export: { keys: SlotExport; batches: number } | undefined;
  #held: readonly Range[] | undefined;
  /** The engine refuses a lower epoch, but a restore can bring back an older table. */
  #highestEpoch = 0;
  /** The table by which the engine routes commands. */
  table: SlotTable | undefined;

  /**
   * @param name the cluster's name, which identifies a shard in MOVED errors
   * @param onTable called with each table that the engine starts to route by
   */
  constructor(instance: Instance, name: string, onTable: Slots["serve"]) {
    this.#instance = instance;
    this.#slots = new HostedSlots(instance);
    this.#name = name;
    this.#onTable = onTable;
  }

  serve(table: SlotTable, index: number): void {
    const nodes = new Map([index, ...shardsOf(table)].map((shard) => [shard, [] as Range[]]));
    let first = 0;
    for (const [shard, length] of table.runs) nodes.get(shard)!.push([first, (first += length) - 1]);
    // Blocked clients are redirected during `set`, and their replies must carry the new table.
    this.table = table;
    this.#highestEpoch = Math.max(this.#highestEpoch, table.epoch);
    this.#slots.set({
      epoch: this.#highestEpoch,
      nodes: Array.from(nodes, ([shard, slots]) => ({ name: `${this.#name}:${shard}`, slots })),
    });
    this.#onTable(table, index);
  }

  export(ranges: readonly Range[]): void {
    this.#export = { keys: this.#slots.export(ranges), batches: 0 };
  }

  pull(): { bytes: Uint8Array; left: number; wasted: number } {
    const { keys, batches } = this.#export!;
    const bytes = keys.next(batches);
    this.#export!.batches++;
    return { bytes, left: keys.left, wasted: keys.wasted };
  }

  hold(ranges: readonly Range[]): void {
    this.#held = ranges;
    this.#slots.hold(ranges);
  }

  release(): void {
    const held = this.#held;
    this.#held = undefined;
    if (held) this.#slots.release(held);
  }

  end(): void {
    const ended = this.#export;
    this.#export = undefined;
    ended?.keys.end();
  }

  take(ranges: readonly Range[], bytes: Uint8Array): void {
    const keys = this.#slots.import(ranges);
    try {
      keys.apply(bytes);
    } finally {
      keys.end();
    }
    // A batch can start a bulk deletion. It must finish in the same transaction, because a restart would not resume it.
    while (this.dropSome());
  }

  async durable(): Promise<void> {
    await this.#instance.persistence?.acknowledged(true);
  }

  /** Counts the keys in these ranges. */
  count(ranges: readonly Range[]): number {
    return this.#slots.count(ranges);
  }

  drop(kept: readonly Range[]): void {
    const dropped = complementOf(kept);
    if (dropped.length > 0) this.#slots.drop(dropped);
  }

  dropSome(): boolean {
    if (!this.#slots.isDropping) return false;
    this.#instance.tick();
    return this.#slots.isDropping;
  }
}
