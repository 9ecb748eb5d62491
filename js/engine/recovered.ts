// The engine's report on loading a store.

/** What a database found in its storage when it was opened. */
export interface Recovered {
  /** Whether the store held any data. */
  found: boolean;
  /** The number of keys in the snapshot. `snapshotAt` is its creation time, in milliseconds since the epoch. */
  keys: number;
  snapshotAt: number;
  /** The number of changes that were replayed from the log. */
  effects: number;
  /** The number of bytes read. `ms` is how long loading took. */
  bytes: number;
  ms: number;
  /** The incomplete end of the log, as a crash leaves it, which was truncated. */
  cut?: { object: string; offset: number; bytes: number };
  /** The data that `recover: "salvage"`, `"evict"` or `"empty"` dropped. */
  lost: string[];
}
