// Records an object's hits, misses, evictions and size by hour.
//
// No hook runs before hibernation, so unwritten counts are lost then. A row for each request would be expensive, and so
// would a timer that waits for the end of the traffic. The object therefore writes at its first use after waking, and then
// whenever the unwritten counts have reached a share of the written ones. That bounds the relative loss, and the rows grow
// with the logarithm of the traffic, until only the write of each minute remains.
import type { Instance } from "../../database/instance.js";
import { warnOnce } from "../../errors/options.js";
import type { ObjectStorage } from "../../storage/durable-object.js";
import {
  addCounts,
  type Counts,
  type DataSize,
  formatReport,
  type Hour,
  NO_COUNTS,
  NO_DATA,
  type Report,
} from "../history-format.js";
import { afterEachUse } from "./after-use.js";
import { HistoryTable, type HourRow } from "./history-table.js";
import type { HostInfo } from "./host-info.js";

const HOUR_SECONDS = 3_600;
const RETAINED_HOURS = 30 * 24;

/** A write is due when the unwritten counts are this share of those written since the object woke. */
const UNWRITTEN_SHARE = 1 / 4;

/** A write is due when the size differs from the written one by more than this share. */
const SIZE_SHARE = 1 / 10;

/** Any change is due this long after the last write. A failed write is not repeated earlier. */
const WRITE_INTERVAL_MS = 60_000;

/**
 * The delay of a write that is due. It lets a burst share one row, keeps replies from waiting for the commit, and moves
 * the write out of the application's synchronous transactions.
 */
const WRITE_DELAY_MS = 100;

/** Clients' buffers are part of the size. A difference of up to this many bytes does not show that the data has changed. */
const NOISE_BYTES = 128 << 10;

const NO_ROW: HourRow = { start: 0, ...NO_COUNTS, ...NO_DATA, totals: NO_COUNTS };

/** The engine's counts since the object woke, and its size. */
type Activity = Counts & DataSize;

function parseActivity(text: string): Activity {
  const [hits = 0, misses = 0, evictions = 0, keys = 0, bytes = 0] = text.split(" ").map(Number);
  return { hits, misses, evictions, keys, bytes: keys === 0 ? 0 : bytes };
}

const sumOf = ({ hits, misses, evictions }: Counts): number => hits + misses + evictions;

/** Whether two sizes differ by more than a share of the first. */
const differs = (old: DataSize, size: DataSize, share: number): boolean =>
  Math.abs(size.keys - old.keys) > old.keys * share ||
  Math.abs(size.bytes - old.bytes) > Math.max(old.bytes * share, NOISE_BYTES);

/** The start of the oldest hour that is reported during the hour that begins at `start`. */
const oldestAt = (start: number): number => start - (RETAINED_HOURS - 1) * HOUR_SECONDS;

/** Adds later activity to the record of an hour. */
const extended = (hour: Hour | undefined, more: Hour): Hour => ({ ...more, ...addCounts(hour ?? NO_COUNTS, more) });

export class History {
  readonly #instance: Instance;
  readonly #table: HistoryTable;
  #newest: HourRow;
  /** The activity that the table lacks, by the start of its hour, oldest first. */
  readonly #unwritten = new Map<number, Hour>();
  #lastSample: Activity = { ...NO_COUNTS, ...NO_DATA };
  /** The sum of the counts that have been written since the object woke. */
  #written = 0;
  #attemptedAt = -Infinity;
  #hasFailed = false;
  #isScheduled = false;

  /** Starts recording if `isEnabled`. In either case, it supplies the history's lines of INFO. */
  static start(isEnabled: boolean, instance: Instance, storage: ObjectStorage, info: HostInfo): History | undefined {
    const history = isEnabled ? new History(instance, new HistoryTable(storage)) : undefined;
    info.add("history", (activity) => formatReport(history && history.#report(parseActivity(activity))));
    if (history) info.add("stats", () => history.#totals());
    return history;
  }

  private constructor(instance: Instance, table: HistoryTable) {
    this.#instance = instance;
    this.#table = table;
    this.#newest = table.newest() ?? NO_ROW;
    afterEachUse(instance, () => {
      this.#sample(this.#activity());
      if (this.#isDue()) this.#schedule();
    });
  }

  /** Writes the unwritten activity now, if it can. */
  flush(): void {
    if (this.#instance.closed) return;
    const transaction = this.#instance.persistence?.store.openTransaction;
    // The application may still roll it back.
    if (transaction) return void transaction.ended.then(() => this.#schedule());
    this.#sample(this.#activity());
    if (this.#unwritten.size === 0) return;
    this.#attemptedAt = Date.now();
    try {
      for (const hour of this.#unwritten.values()) this.#write(hour);
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      warnOnce(`failed to store the history, which loses its latest counts if the object sleeps: ${error}`);
    }
  }

  /** Starts over after `deleteAll()`, which has dropped the table. */
  reset(): void {
    this.#lastSample = this.#activity();
    this.#newest = NO_ROW;
    this.#unwritten.clear();
    this.#written = 0;
    this.#hasFailed = false;
  }

  #activity(): Activity {
    return parseActivity(this.#instance.door.rarely((engine) => engine.activity()));
  }

  /** The start of the current hour. After a move to a machine whose clock is behind, the totals must stay in the last row. */
  #currentStart(): number {
    const start = Math.floor(Date.now() / 1000 / HOUR_SECONDS) * HOUR_SECONDS;
    return Math.max(start, this.#newest.start, ...this.#unwritten.keys());
  }

  /** Attributes the activity since the last sample to the current hour, unless there was none. */
  #sample(activity: Activity): void {
    const last = this.#lastSample;
    this.#lastSample = activity;
    const start = this.#currentStart();
    const hour: Hour = {
      ...activity,
      start,
      hits: activity.hits - last.hits,
      misses: activity.misses - last.misses,
      evictions: activity.evictions - last.evictions,
    };
    if (sumOf(hour) > 0 || differs(this.#newest, hour, 0) || this.#unwritten.size > 0)
      this.#unwritten.set(start, extended(this.#unwritten.get(start), hour));
  }

  #isDue(): boolean {
    if (this.#unwritten.size === 0) return false;
    if (Date.now() - this.#attemptedAt >= WRITE_INTERVAL_MS) return true;
    if (this.#hasFailed) return false;
    const unwritten = sumOf([...this.#unwritten.values()].reduce<Counts>(addCounts, NO_COUNTS));
    const hasManyCounts = unwritten > 0 && unwritten >= this.#written * UNWRITTEN_SHARE;
    return hasManyCounts || differs(this.#newest, this.#lastSample, SIZE_SHARE);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#instance.later(() => {
      this.#isScheduled = false;
      this.flush();
    }, WRITE_DELAY_MS);
  }

  #write(hour: Hour): void {
    const newest = this.#newest;
    const isSameHour = hour.start === newest.start;
    // Deleting first can make room in a full database.
    if (!isSameHour && newest !== NO_ROW) this.#table.retainSince(oldestAt(hour.start));
    const row = { ...extended(isSameHour ? newest : undefined, hour), totals: addCounts(newest.totals, hour) };
    this.#table.put(row);
    this.#newest = row;
    this.#written += sumOf(hour);
    this.#unwritten.delete(hour.start);
  }

  /** The retained hours, including the unwritten activity and the current size. */
  #report(activity: Activity): Report {
    this.#sample(activity);
    const start = this.#currentStart();
    const oldest = oldestAt(start);
    const byStart = new Map<number, Hour>(this.#table.since(oldest).map((row) => [row.start, row]));
    for (const hour of [...this.#unwritten.values(), { ...activity, ...NO_COUNTS, start }])
      byStart.set(hour.start, extended(byStart.get(hour.start), hour));
    const hours = [...byStart.values()];
    return {
      before: hours.filter((hour) => hour.start < oldest).at(-1),
      hours: hours.filter((hour) => hour.start >= oldest),
    };
  }

  /** Only stored counts are reported, because Prometheus would take a loss for a restart from zero. */
  #totals(): string[] {
    const { hits, misses, evictions } = this.#newest.totals;
    return [`history_keyspace_hits:${hits}`, `history_keyspace_misses:${misses}`, `history_evicted_keys:${evictions}`];
  }
}
