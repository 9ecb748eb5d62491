// The witness object of a cluster, which stores a copy of the slot table that is in use.
//
// Point-in-time recovery leaves no trace in the object that it restores. The witness is never restored, so the map can
// detect its own restore by comparing the two tables. See map-check.ts.
import type { SlotTable } from "./table.js";

/** The stored state of the witness. */
export interface WitnessRecord {
  readonly table: SlotTable;
  /** The highest epoch so far. It exceeds the table's after a restore. */
  readonly highestEpoch: number;
  /** The number of shards that have ever been used. */
  readonly extent: number;
  /** Counts the changes. */
  readonly revision: number;
}

/** A request to store a table. */
export interface WitnessUpdate {
  readonly table: SlotTable;
  readonly extent: number;
  /** To return to an earlier epoch: the revision that the map has read. */
  readonly replaces?: number;
}

/** Applies an update. A late or repeated one returns the same record. */
export function updatedRecord(
  record: WitnessRecord | undefined,
  { table, extent, replaces }: WitnessUpdate,
): WitnessRecord {
  if (!record) return { table, highestEpoch: table.epoch, extent, revision: 0 };
  if (table.epoch <= record.highestEpoch && replaces !== record.revision) return record;
  return {
    table,
    highestEpoch: Math.max(record.highestEpoch, table.epoch),
    extent: Math.max(record.extent, extent),
    revision: record.revision + 1,
  };
}

/** Makes point-in-time recovery fail for this object, which a script that restores a whole namespace would include. */
export function forbidRestore(storage: object, cluster: string): void {
  const message = `"${cluster}:witness" detects restores of its cluster, and cannot be restored itself. Skip this object`;
  Object.assign(storage, { onNextSessionRestoreBookmark: () => Promise.reject(new Error(message)) });
}
