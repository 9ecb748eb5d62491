// Notices the commits of other instances while a subscription or a blocking command waits for them.
//
// `kv.watch` reports them at once on a KV server. On a SQLite file, it sees only the writes of its own process, and a
// server's stream can break unnoticed. The follower therefore polls as well.
import { realTimer } from "../timing/timers.js";
import type { KvEntry, KvRange } from "./kv.js";
import type { Log } from "./log.js";

/** After a poll has found new entries, the interval starts here and doubles with each poll that finds none. */
const MIN_POLL_MS = 10;

export class Follower {
  readonly #range: KvRange;
  readonly #log: Log;
  readonly #maxInterval: number;
  readonly #refresh: () => void;
  #interval = MIN_POLL_MS;
  #pollAt = Infinity;
  #cancelPoll: (() => void) | undefined;
  /** The log's position when the latest poll began, unless the watch has fired since. */
  #polledAt: number | undefined;
  #reader: ReadableStreamDefaultReader<readonly KvEntry[]> | undefined;

  /** `refresh` makes the shard read the log. The shard calls `follow` or `stop` whenever it becomes idle. */
  constructor(range: KvRange, log: Log, pollInterval: number, refresh: () => void) {
    this.#range = range;
    this.#log = log;
    this.#maxInterval = pollInterval;
    this.#refresh = refresh;
  }

  /** Follows the log, and refreshes in `dueIn` milliseconds at the latest. */
  follow(dueIn: number): void {
    if (this.#polledAt !== undefined)
      this.#interval = this.#log.sequence > this.#polledAt ? MIN_POLL_MS : 2 * this.#interval;
    this.#interval = Math.min(this.#interval, this.#maxInterval);
    this.#polledAt = undefined;
    const delay = Math.max(0, Math.min(this.#interval, dueIn));
    if (performance.now() + delay >= this.#pollAt) return;
    this.#pollAt = performance.now() + delay;
    this.#cancelPoll?.();
    this.#cancelPoll = realTimer(() => {
      this.#pollAt = Infinity;
      this.#polledAt = this.#log.sequence;
      if (!this.#reader) void this.#watch();
      this.#refresh();
    }, delay);
  }

  stop(): void {
    this.#cancelPoll?.();
    this.#reader?.cancel().catch(() => {});
    this.#cancelPoll = this.#reader = this.#polledAt = undefined;
    this.#interval = MIN_POLL_MS;
    this.#pollAt = Infinity;
  }

  async #watch(): Promise<void> {
    let reader: ReadableStreamDefaultReader<readonly KvEntry[]> | undefined;
    try {
      reader = this.#reader = this.#range.watch(this.#log.headKey).getReader();
      for (let event; !(event = await reader.read()).done;) {
        if (event.value[0]?.versionstamp === this.#log.head) continue;
        this.#polledAt = undefined;
        this.#refresh();
      }
    } catch {
      // The next poll starts another watch, and reports the error if it persists.
    }
    if (this.#reader === reader) this.#reader = undefined;
  }
}
