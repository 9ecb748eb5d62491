// Finds a cluster's slot table after the storage of its map object was deleted. Every shard stores the latest table it saw.
//
// Slots leave a shard only under a plan that it has stored. So if all shards of a table without moves report no newer
// one, no slot has moved since, and that table is the cluster's.
import { ReplyError } from "../../errors/index.js";
import { shardsOf, type SlotTable } from "./table.js";

/**
 * Asks the shards that a table names for their tables, and repeats this with the newest one.
 *
 * @param tableOf returns undefined for a shard that has no table
 */
export async function newestTable(
  known: SlotTable,
  tableOf: (shard: number) => Promise<SlotTable | undefined>,
): Promise<SlotTable> {
  let newest = known;
  for (let asked; asked !== newest;) {
    asked = newest;
    // If the only shard was restored, shard 1 is the one that knows of a later resharding.
    const shards = new Set([...shardsOf(asked), 1]);
    for (const table of await Promise.all(Array.from(shards, (shard) => tableOf(shard))))
      if (table && table.epoch > newest.epoch) newest = table;
  }
  return newest;
}

/**
 * Returns the cluster's table, or undefined if it was never resized. Throws unless it is certain where every slot is.
 *
 * @param map the map's own table, at epoch 0
 */
export async function recoverTable(
  map: SlotTable,
  tableOf: (shard: number) => Promise<SlotTable>,
): Promise<SlotTable | undefined> {
  const ask = (shard: number) =>
    tableOf(shard).catch((error: unknown) => {
      throw new ReplyError(
        `ERR cannot reshard: shard ${shard} did not report its slots (${String(error)}). No data was moved. Call reshard() again when it is available`,
      );
    });
  // Shard 0 takes part in every first resharding. If it was restored too, its table predates this map.
  const first = await ask(0);
  if (first.epoch === 0 && first.createdAt === map.createdAt) return undefined;
  const newest = await newestTable(first, ask);
  if (newest.epoch === 0) return undefined;
  // Only the map knew which of these moves it had committed, and which attempts it had withdrawn.
  if (newest.moves.length > 0)
    throw new ReplyError(
      "ERR cannot reshard: the storage of this cluster's map object was deleted while slots were moving, so it cannot be rebuilt. Copy the keys to a cluster with another name, for example with cachelet export and cachelet import",
    );
  return newest;
}
