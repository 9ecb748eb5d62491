// The second level of the read cache, which the isolates of a data center share, and the refresh of hot entries.
//
// An entry keeps the time at which its call was sent, wherever it is copied. That time alone decides whether it may be
// served, so skipped, lost, late and reordered operations of the Cache API can only cause misses.
import { timeoutOf } from "../../cache/breaker.js";
import { sizeOf } from "../../client/core/cacheable.js";
import type { RequestContext } from "../../database/requests.js";
import type { Duration } from "../../errors/duration.js";
import { checkOptions } from "../../errors/options.js";
import { realSleep } from "../../timing/timers.js";
import { FOREIGN_ORDER, MAX_CLOCK_SKEW_MS, type Moment } from "../sync-token.js";
import { CacheApi } from "./cache-api.js";
import { entries, type Entry, newEntry } from "./entries.js";
import type { DataCenterCache, ReadCacheLimits, SharedLevel, Source } from "./options.js";
import type { SharedEntry } from "./shared-format.js";
import { lastWrite } from "./write-times.js";

/** Options of {@link dataCenterCache}. */
export interface DataCenterCacheOptions {
  /** How long a read waits for the Cache API before it calls the object. Default: `"200ms"`. 0 disables the timeout. */
  timeout?: Duration;
}

/**
 * Shares a read cache between the isolates of a data center, through the Cache API, and refreshes hot entries before
 * they expire. It copies data outside an object's jurisdiction. Only `openNextCache()` works without `ctx`.
 *
 * @example
 * const db = cacheletClient(env.CACHE, "main", { readCache: { maxStale: "10s", shared: dataCenterCache(ctx) } });
 */
export function dataCenterCache(ctx?: RequestContext, options: DataCenterCacheOptions = {}): DataCenterCache {
  checkOptions("dataCenterCache", options, { timeout: 1 });
  const timeoutMs = timeoutOf(options.timeout ?? "200ms");
  return {
    kind: "data-center",
    open(limits, defaultContext) {
      const context = ctx ?? defaultContext;
      if (typeof context?.waitUntil !== "function")
        throw new TypeError(
          'dataCenterCache() requires the request\'s ctx, or { waitUntil } from "cloudflare:workers"',
        );
      return new DataCenterLevel(new CacheApi(timeoutMs, context), limits, context);
    },
  };
}

/** Makes concurrent tasks finish in the same tick, so that the calls that follow them are still pipelined. */
class TaskGroup {
  #tasks: Promise<unknown>[] = [];
  #finished: Promise<unknown> | undefined;

  /** Tasks must not reject. */
  async run<T>(task: () => Promise<T>): Promise<T> {
    const result = task();
    this.#tasks.push(result);
    await (this.#finished ??= this.#finish());
    return await result;
  }

  /** The group takes new tasks until its first one has finished. */
  async #finish(): Promise<unknown> {
    await this.#tasks[0];
    this.#finished = undefined;
    return Promise.all(this.#tasks.splice(0));
  }
}

/** An isolate tries to refresh each entry only once. */
const refreshed = new WeakSet<Entry>();

/** False once an entry has been invalidated, evicted or replaced. */
const isStored = (entry: Entry) => entries.get(entry.id) === entry;

/** Whether a reply that another isolate requested at `sent` contains all the writes that this reader must see. */
const containsWrites = (sent: Moment, { keys }: Entry, source: Source) =>
  sent.time > lastWrite(keys) + MAX_CLOCK_SKEW_MS && (source.sync?.accepts(sent) ?? true);

/** False just after a write, when no lookup could succeed. */
const mayFind = (entry: Entry, source: Source) =>
  containsWrites({ time: Date.now(), order: FOREIGN_ORDER }, entry, source);

class DataCenterLevel implements SharedLevel {
  readonly #api: CacheApi;
  readonly #limits: ReadCacheLimits;
  readonly #context: RequestContext;
  readonly #lookups = new TaskGroup();
  readonly #refreshes = new TaskGroup();

  constructor(api: CacheApi, limits: ReadCacheLimits, context: RequestContext) {
    this.#api = api;
    this.#limits = limits;
    this.#context = context;
  }

  async find(pending: Entry, source: Source): Promise<Entry | undefined> {
    entries.add(pending, this.#limits);
    const name = this.#nameOf(source);
    const found = mayFind(pending, source) ? await this.#lookups.run(() => this.#api.get(name)) : undefined;
    // The readers that wait for `pending` have accepted its time. They must judge an older entry for themselves.
    pending.isAbandoned = true;
    if (!found || !this.#isUsable(found, pending, source)) {
      entries.delete(pending);
      return undefined;
    }
    const entry = { ...newEntry(pending.id, pending.keys), ...found };
    if (this.#replace(pending, entry)) {
      this.#afterUse(async () => isStored(entry) || this.#api.delete(name));
      this.refreshIfDue(entry, source);
    }
    return entry;
  }

  publish(entry: Entry, source: Source): void {
    entry.callDuration = Date.now() - entry.sent.time;
    this.#afterUse(async () => {
      const lifetime = this.#deadlineOf(entry) - Date.now();
      if (lifetime > 0 && isStored(entry)) await this.#api.put(this.#nameOf(source), entry, lifetime);
    });
  }

  refreshIfDue(entry: Entry, source: Source): void {
    if (!this.#isDue(entry) || refreshed.has(entry)) return;
    refreshed.add(entry);
    // If the object keeps failing, the first read after the entry's deadline gets the error.
    this.#context.waitUntil(this.#refresh(entry, source).catch(() => {}));
  }

  async #refresh(old: Entry, source: Source): Promise<void> {
    const isCovered = await this.#refreshes.run(() => this.#isRefreshedElsewhere(old, source));
    if (isCovered || !isStored(old)) return;
    const entry = newEntry(old.id, old.keys);
    // A write during the call removes the old entry, and with it the place for the new one.
    if ((await source.load(entry)) && this.#replace(old, entry)) this.publish(entry, source);
  }

  /** Takes over a newer entry if there is one. Otherwise, claims the refresh, unless another isolate has. */
  async #isRefreshedElsewhere(old: Entry, source: Source): Promise<boolean> {
    if (!mayFind(old, source)) return false;
    const name = this.#nameOf(source);
    const found = await this.#api.get(name);
    if (found && this.#isUsable(found, old, source) && found.sent.time > old.sent.time && !this.#isDue(found))
      return this.#replace(old, { ...newEntry(old.id, old.keys), ...found });
    return !(await this.#api.claim(`refresh ${(found ?? old).sent.time} ${name}`));
  }

  /** A refresh starts early enough for a call that takes twice as long as the last, but at most doubles the calls. */
  #isDue({ sent, expiresAt, callDuration = 0 }: SharedEntry): boolean {
    const { maxStale } = this.#limits;
    const staleAt = sent.time + maxStale;
    const lead = Math.min(maxStale / 10 + 2 * callDuration, maxStale / 2);
    return staleAt < expiresAt && Date.now() >= staleAt - lead;
  }

  /** An entry from the future shows that the clocks differ, so its age is unknown. */
  #isUsable(found: SharedEntry, local: Entry, source: Source): boolean {
    const now = Date.now();
    return found.sent.time <= now && now < this.#deadlineOf(found) && containsWrites(found.sent, local, source);
  }

  #deadlineOf({ sent, expiresAt }: SharedEntry): number {
    return Math.min(sent.time + this.#limits.maxStale, expiresAt);
  }

  /** A client with a short `maxStale` must not replace entries that others can use for longer. */
  #nameOf(source: Source): string {
    return `${this.#limits.maxStale} ${source.name}`;
  }

  /** Returns whether `entry` is now in the isolate's cache. */
  #replace(old: Entry, entry: Entry): boolean {
    if (!isStored(old)) return false;
    entries.add(entry, this.#limits);
    entries.grow(entry, sizeOf(entry.replies!), this.#limits);
    return isStored(entry);
  }

  /**
   * Updates the Cache API once the reader has seen its reply. `wrap()` invalidates a miss, a lock or a stale value at
   * once. If that were shared, each new isolate would call the object although the value has long been stored.
   */
  #afterUse(update: () => Promise<unknown>): void {
    this.#context.waitUntil(realSleep(0).then(update));
  }
}
