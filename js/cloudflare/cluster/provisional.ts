// Decides which slot tables a shard may give up again, which point-in-time recovery requires.
//
// A shard that is behind the map cannot tell whether it was restored alone, or is the first object of a cluster that is
// being restored. So a table that the shard has fetched from the map is provisional: the shard routes by it, but keeps the
// keys of its former slots, and follows the map back to an older table. A table is confirmed when a resharding delivers
// it, or after an hour.
import { type Range, rangesOf, type SlotTable } from "./table.js";

/** Stored while a shard's table is provisional. */
export interface Provisional {
  /** The epoch of the last confirmed table, or -1 if there was none. */
  readonly epoch: number;
  /** The shard's slots in that table. */
  readonly ranges: readonly Range[];
  /** When the shard fetched its current table, in Unix milliseconds. */
  readonly since: number;
}

/** While a provisional table is in use, the map may be restored at any moment. It is asked again after this long. */
export const RECHECK_MS = 1_000;

/** The time that an operator has to restore the rest of the cluster. */
export const CONFIRM_AFTER_MS = 3_600_000;

/** Whether `table` gives a shard other slots than its last confirmed table did. */
export const changesSlots = ({ ranges }: Provisional, table: SlotTable, index: number): boolean =>
  String(ranges) !== String(rangesOf(table, index));

/** Whether a shard may return to an older table. A map without its witness can use an epoch twice. */
export const mayReturnTo = (provisional: Provisional, table: SlotTable, index: number): boolean =>
  table.epoch > provisional.epoch || (table.epoch === provisional.epoch && !changesSlots(provisional, table, index));
