// Finds a cluster's slot table when the map has lost it. Every shard stores the latest table it saw.
//
// Slots leave a shard only under a plan that it has stored. So if all shards of a table without moves report no newer
// one, no slot has moved since, and that table is the cluster's.
import { shardsOf, type SlotTable } from "./table.js";

/** Returns the table that a shard has stored, if any. The shard answers without calling any object, so this cannot deadlock. */
export type TableOf = (shard: number) => Promise<SlotTable | undefined>;

/** A first resharding involves shard 0 and nearly always the next ones, so a large new cluster need not ask them all. */
const MAX_ASKED_AT_EPOCH_0 = 16;

/** Asks the shards that a table names for their tables, and repeats this with the newest one. */
export async function newestTable(known: SlotTable, tableOf: TableOf): Promise<SlotTable> {
  let newest = known;
  for (let asked; asked !== newest;) {
    asked = newest;
    const named = shardsOf(asked).slice(0, asked.epoch === 0 ? MAX_ASKED_AT_EPOCH_0 : undefined);
    // If the only shard was restored, shard 1 is the one that knows of a later resharding.
    for (const table of await Promise.all(Array.from(new Set([...named, 1]), (shard) => tableOf(shard))))
      if (table && table.epoch > newest.epoch) newest = table;
  }
  return newest;
}
