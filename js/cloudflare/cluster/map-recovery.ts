// Finds a cluster's slot table when the map has lost it. Every shard stores the latest table it saw.
//
// Slots leave a shard only under a plan that it has stored. So if all shards of a table without moves report no newer
// one, no slot has moved since, and that table is the cluster's. If the table has moves, the deleted map may have
// committed one in a message that has not arrived yet. The shards are then sealed, which makes them refuse that message.
import { planned, type Range, shardsOf, type SlotTable } from "./table.js";
import type { WitnessRecord } from "./witness.js";

/** A shard's answer to the map. The shard calls no object for it, so asking cannot deadlock. */
export interface Report {
  readonly table: SlotTable;
  /** The epoch of its last confirmed table. See provisional.ts. */
  readonly confirmedEpoch: number;
  /** Its slots in that table. */
  readonly confirmedRanges: readonly Range[];
}

/**
 * Asks a shard for its report, which it lacks if it stores nothing. With `sealBelow`, the shard first stores that it will
 * accept no new table with a lower epoch.
 */
export type ReportOf = (shard: number, sealBelow?: number) => Promise<Report | undefined>;

/** A first resharding involves shard 0 and nearly always the next ones, so a large new cluster need not ask them all. */
const MAX_ASKED_AT_EPOCH_0 = 16;

/** The deleted map may have sent tables that no shard has stored. A rebuilt map skips this many epochs to outrank them. */
const REBUILD_EPOCH_GAP = 1_000;

/** A cancelled plan may have reached only some of its new shards, so the search for them does not stop at the first gap. */
const REMOVED_PER_ROUND = 8;

/** Asks the first `extent` shards and those that a table names for their tables, and repeats this with the newest one. */
async function newestTable(
  known: SlotTable,
  reportOf: ReportOf,
  { extent = 0, sealBelow }: { extent?: number | undefined; sealBelow?: number },
): Promise<SlotTable> {
  let newest = known;
  for (let asked; asked !== newest;) {
    asked = newest;
    const named = shardsOf(asked).slice(0, asked.epoch === 0 ? MAX_ASKED_AT_EPOCH_0 : undefined);
    // If the only shard was restored, shard 1 is the one that knows of a later resharding.
    const shards = new Set([...named, 1, ...Array(extent).keys()]);
    for (const report of await Promise.all(Array.from(shards, (shard) => reportOf(shard, sealBelow))))
      if (report && report.table.epoch > newest.epoch) newest = report.table;
  }
  return newest;
}

/**
 * Returns the table for a rebuilt map, or undefined if the cluster has never been resized. Pending moves are planned
 * again, with IDs from `firstMove` on.
 *
 * @param initial the table at epoch 0
 * @param record the state of the witness. Its table is not adopted, because all shards may have been restored or deleted
 */
export async function rebuiltTable(
  initial: SlotTable,
  record: WitnessRecord | undefined,
  reportOf: ReportOf,
  firstMove: number,
): Promise<SlotTable | undefined> {
  let newest = await newestTable(initial, reportOf, { extent: record?.extent });
  // A plan of the deleted map may still be on its way to the shards.
  if (newest.epoch === 0 && !record?.table.moves.length) return undefined;
  const epochAfter = ({ epoch }: SlotTable) => Math.max(epoch, record?.highestEpoch ?? 0) + REBUILD_EPOCH_GAP;
  if (newest.moves.length > 0) newest = await newestTable(newest, reportOf, { sealBelow: epochAfter(newest) });
  const table = newest.moves.length > 0 ? planned(newest, newest.shards, firstMove) : newest;
  return { ...table, epoch: epochAfter(newest) };
}

/** Finds the shards from `from` on that store anything. */
export async function removedShards(from: number, reportOf: ReportOf): Promise<number[]> {
  const found: number[] = [];
  for (let first = from; ; first += REMOVED_PER_ROUND) {
    const shards = Array.from({ length: REMOVED_PER_ROUND }, (_, at) => first + at);
    const reports = await Promise.all(shards.map((shard) => reportOf(shard)));
    if (!reports.some(Boolean)) return found;
    found.push(...shards.filter((_, at) => reports[at]));
  }
}
