// `cachelet/cache`: caches expensive results, with stampede protection, stale-while-revalidate and tags.
import { traitsOf } from "../client/backend.js";
import type { EndpointTraits } from "../client/core/endpoint.js";
import { requireClient } from "../client/require-client.js";
import { hookOf, traced, type TraceHook } from "../client/trace.js";
import { border } from "../database/requests.js";
import { checkOptions } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { timeoutException, withTimeout } from "../timing/timeouts.js";
import { MAX_TIMER_MS } from "../timing/timers.js";
import { acquire, type Acquired, type Hit } from "./acquire.js";
import { asyncClientOf, scopeOf } from "./below.js";
import { timeoutOf, wasSkipped } from "./breaker.js";
import { decodeValue, type Encoded, encodeValue } from "./codec.js";
import { type Duration, milliseconds } from "../errors/duration.js";
import { type EntryHandle, LOOK_UP, type Lookup, OPEN_ENTRY } from "./handle.js";
import { Keys, VERSION_TTL_MS } from "./keys.js";
import {
  CACHE_OPTIONS,
  type CacheOptions,
  checkEntryOptions,
  checkNames,
  ENTRY_OPTIONS,
  type EntryOptions,
  versionOf,
} from "./options.js";
import { encodeOutcome, type Outcome } from "./outcome.js";
import { encode, type Stamps } from "./record.js";
import { Startup } from "./startup.js";
import { type Contents, type Entry, type Extras, type Hints, type Lease, Store, type Tagging } from "./store.js";

export type { Duration } from "../errors/duration.js";
export type { CacheOptions, EntryOptions } from "./options.js";
export { betterAuthStorage, type BetterAuthStorage, type BetterAuthStorageOptions } from "./better-auth.js";
export { type LockOptions, withLock } from "./lock.js";

/** Counts of what happened in the calls of `wrap()`. */
export interface CacheStats {
  /** Calls that found a fresh value. */
  hits: number;
  /** Calls that returned a stale value. */
  stale: number;
  /** Calls that had to wait for a load. */
  misses: number;
  /** Calls of a loader. */
  loads: number;
  /** Errors that were not thrown to a caller. See `onError`. */
  errors: number;
}

/** A value for one caller. Others restore their own copies from `encoded`. */
interface Copy {
  readonly value: unknown;
  /** Absent if the value is undefined or cannot be serialized. */
  readonly encoded?: Encoded;
}

/** The result of a loader. A `ttl` function receives the `original`. */
interface Loaded extends Copy {
  readonly original: unknown;
}

/** `isUncached` means that no attempt was made to store the value, or that the attempt failed with an error. */
type Result = [copy: Copy, kind: "hits" | "stale" | "misses", isUncached?: boolean];

const OUTCOMES = { hits: "hit", stale: "stale", misses: "miss" } as const;

/** A running call of `wrap()`. In a Worker, only calls of the same request can join it. */
interface Call {
  result: Promise<Result>;
  isHere: () => boolean;
  /** How often the database had been wiped or deleted when the call began. Its result may be another user's. */
  clears: number | undefined;
}

/** A lease with the ID of its lock. */
type Load = Lease & { id: string };

/** For each database, the prefixes of the caches that have warned about a failure. */
const warned = new WeakMap<object, Set<string>>();

/** A cache in a database. */
export class Cache {
  readonly #client: AsyncClient;
  readonly #keys: Keys;
  readonly #store: Store;
  readonly #startup: Startup;
  readonly #options: CacheOptions;
  readonly #prefix: string;
  readonly #defaultWaitUntil: CacheOptions["waitUntil"];
  readonly #lockTtl: number;
  readonly #loadTimeout: number;
  readonly #clears: EndpointTraits["clears"];
  readonly #scope: AbortSignal | undefined;
  readonly #calls = new Map<string, Call>();
  readonly #stats: CacheStats = { hits: 0, stale: 0, misses: 0, loads: 0, errors: 0 };

  /** Use {@link createCache}. */
  constructor(db: Cachelet | AsyncClient, options: CacheOptions, defaultWaitUntil?: CacheOptions["waitUntil"]) {
    this.#client = asyncClientOf(requireClient("createCache", db));
    this.#clears = (traitsOf(this.#client) as EndpointTraits).clears;
    this.#scope = scopeOf(this.#client);
    this.#options = options;
    this.#defaultWaitUntil = defaultWaitUntil;
    this.#prefix = options.prefix ?? "cache:";
    this.#lockTtl = Math.min(milliseconds(options.lockTtl ?? "10s", "lockTtl"), MAX_TIMER_MS);
    this.#loadTimeout = Math.min(milliseconds(options.loadTimeout ?? "30s", "loadTimeout"), MAX_TIMER_MS);
    this.#keys = new Keys(this.#prefix, versionOf(options));
    this.#store = new Store(this.#client, this.#keys, this.#lockTtl, timeoutOf(options.timeout));
    checkEntryOptions(options);
    this.#startup = new Startup(this.#client, this.#store, this.#keys, (key) => this.#calls.delete(key));
  }

  /** The counts of this cache object so far. */
  get stats(): CacheStats {
    return { ...this.#stats };
  }

  /**
   * Returns the cached value, or calls `load` and caches its result. Concurrent callers share one load, also across
   * processes that use the same database, and each gets its own restored copy of the result. Errors and `undefined` are
   * shared but not cached. If the database fails, `load` is called and nothing is cached. A result that cannot be
   * serialized is returned as it is, and is neither cached nor shared.
   */
  wrap<T>(key: string, load: () => T | Promise<T>, options: EntryOptions<T> | Duration = {}): Promise<T> {
    const hook = hookOf(this.#client);
    const given = options as EntryOptions | Duration;
    return (hook ? this.#joinTraced(hook, key, load, given) : this.#join(key, load, given)) as Promise<T>;
  }

  /** Returns the cached value, even if it is stale, or `undefined`. */
  async get<T = unknown>(key: string): Promise<T | undefined> {
    checkNames("key", [key]);
    const [hit] = await this.#get(key);
    return hit?.value as T | undefined;
  }

  /** Caches a value. A load that is running for the key is not cached. */
  async set<T>(key: string, value: T, options: EntryOptions<T> | Duration = {}): Promise<void> {
    const given = resolveTtl(this.#merge("set", key, options as EntryOptions | Duration), value);
    const encoded = encodeValue(value, this.#options);
    const tagging = this.#tagging(given);
    if (this.#startup.isActive) return this.#startup.write(key, this.#toEntry(encoded, given, {}), tagging);
    const stamps = tagging.tags.length > 0 ? await this.#store.stamp(tagging, true) : {};
    this.#startup.announceWrite(key);
    await this.#store.write(key, this.#toEntry(encoded, given, stamps));
    this.#calls.delete(key);
  }

  /**
   * Call this before loading a value yourself. It returns a function that caches the value, unless one of its tags was
   * invalidated in between.
   */
  async begin<T>(key: string, options: EntryOptions<T> | Duration = {}): Promise<(value: T) => Promise<void>> {
    const given = this.#merge("begin", key, options as EntryOptions | Duration);
    const stamps = await this.#store.stamp(this.#tagging(given));
    return async (value) => {
      const known = resolveTtl(given, value);
      this.#startup.announceWrite(key);
      await this.#store.write(
        key,
        this.#toEntry(encodeValue(value, this.#options), known, stamps),
        known === given ? undefined : this.#tagging(known),
      );
      this.#calls.delete(key);
    };
  }

  /** Deletes entries. Loads that are running for them are not cached. */
  async delete(...keys: string[]): Promise<void> {
    checkNames("key", keys);
    if (keys.length === 0) return;
    await this.#startup.invalidate({ keys: this.#keys.toDelete(keys) }, () => this.#store.delete(keys));
    for (const key of keys) this.#calls.delete(key);
  }

  /** Invalidates the entries and running loads that have one of these tags, in constant time. */
  async deleteByTag(...tags: string[]): Promise<void> {
    checkNames("tag", tags);
    if (tags.length === 0) return;
    await this.#startup.invalidate({ keys: this.#keys.tags(tags) }, () => this.#store.deleteTags(tags));
    this.#calls.clear();
  }

  /** Deletes all entries of this cache. It scans the whole database. */
  async clear(...args: []): Promise<void> {
    if (typeof args.at(0) === "string") throw new TypeError("clear() takes no prefix. Use tags and deleteByTag()");
    await this.#startup.invalidate({ keys: [], pattern: this.#keys.pattern }, () => this.#store.clear());
    this.#calls.clear();
  }

  /**
   * Reads an entry for a caller that loads a missing value itself. An empty key gets a lock, which every write or deletion
   * revokes. Concurrent callers share that lock instead of waiting, and the first to write wins.
   * @internal
   */
  async [LOOK_UP]<T>(key: string): Promise<Lookup<T>> {
    const store = this.#store;
    const claim = () => ({ lock: this.#newLease(key).lock, expected: null });
    const readsFirst = store.readsFirst(key, this.#options);
    const [hit, found] = await this.#get(key, readsFirst ? undefined : { claim: claim() });
    const reserve: Lookup<T>["reserve"] = async (options) => {
      const given = this.#merge("reserve", key, options as EntryOptions);
      const tagging = this.#tagging(given);
      const isReserved = !readsFirst && tagging.tags.length === 0;
      const {
        text,
        refusal,
        stamps = {},
      } = isReserved ? found : await this.#read(key, given, { claim: claim(), tagging });
      if (refusal) throw refusal;
      return async (value) => {
        // Another client has deleted the key between two commands of the read.
        if (text === null) return;
        const known = resolveTtl(given, value);
        const entry = this.#toEntry(encodeValue(value, this.#options), known, stamps);
        await store.commit({ key, lock: text }, entry, this.#tagging(known));
      };
    };
    return { value: hit?.value as T | undefined, reserve };
  }

  /** @internal */
  [OPEN_ENTRY](key: string): EntryHandle {
    const store = this.#store;
    return {
      client: this.#client,
      name: store.keysOf(key).entry,
      isStarting: () => this.#startup.isActive,
      watchEarly: (listener) => this.#startup.watch(key, (found) => listener(found && this.#toHit(key, found))),
      peek: async (options) => {
        const contents = await this.#read(key, this.#merge("wrap", key, options));
        const hit = this.#toHit(key, contents);
        return hit && { value: hit.value, isFresh: hit.isFresh, tags: store.keysOf(key, contents.record!.stamps).tags };
      },
      wrap: async (load, options) => {
        // wrap() registers its call before it returns.
        const [value, result] = await Promise.all([this.wrap(key, load, options), this.#calls.get(key)?.result]);
        return { value, isUncached: result?.[2] ?? false };
      },
      detach: () => void this.#calls.delete(key),
    };
  }

  /** Reads an entry whatever its age, and traces that as a call of `get()`. */
  #get(key: string, extras?: Extras): Promise<[Hit | undefined, Contents]> {
    const hints = this.#keys.withKeyTag(key, { tags: this.#options.tags, ignoresAge: true });
    const read = async (): Promise<[Hit | undefined, Contents]> => {
      const contents = await this.#read(key, hints, extras);
      return [this.#toHit(key, contents), contents];
    };
    const hook = hookOf(this.#client);
    if (!hook) return read();
    return traced(hook, { kind: "cache", command: "get", prefix: this.#prefix }, read, (found) => ({
      outcome: found?.[0] ? "hit" : "miss",
    }));
  }

  #read(key: string, hints: Hints, extras?: Extras): Promise<Contents> {
    const read = () => this.#store.read(key, hints, extras);
    const readWhenStored = () => this.#startup.whenStored(key)?.then(read) ?? read();
    // A queued read would miss the loads and writes that follow it before the engine arrives.
    return this.#startup.isActive ? this.#client.ping().then(readWhenStored) : readWhenStored();
  }

  /** Combines the options of a call, which may be a bare TTL, with those of the cache. */
  #merge(caller: string, key: string, options: EntryOptions | Duration): EntryOptions {
    const own = typeof options === "object" ? options : { ttl: options };
    checkNames("key", [key]);
    checkOptions(caller, own, ENTRY_OPTIONS);
    const given = { ...this.#options, ...own };
    if (own.ttl === undefined && this.#options.ttl !== undefined) given.ttl = this.#options.ttl;
    checkEntryOptions(given);
    return this.#keys.withKeyTag(key, given);
  }

  /** Joins the running call for the key, or starts one. `onCounted` receives the result that `stats` counts. */
  async #join(
    key: string,
    load: () => unknown,
    options: EntryOptions | Duration,
    onCounted?: (result: Result) => void,
  ): Promise<unknown> {
    let call = this.#calls.get(key);
    const clears = this.#clears?.count;
    const joins = call?.isHere() && call.clears === clears;
    if (!joins) {
      const own: Call = { result: this.#wrap(key, load, this.#merge("wrap", key, options)), isHere: border(), clears };
      const end = () => void (this.#calls.get(key) === own && this.#calls.delete(key));
      own.result.then(end, end);
      this.#calls.set(key, (call = own));
    }
    try {
      const result = await call!.result;
      const { value } = joins ? await this.#copyOf(result[0], key, load) : result[0];
      this.#scope?.throwIfAborted();
      this.#stats[result[1]]++;
      onCounted?.(result);
      return value;
    } catch (error) {
      this.#stats.misses++;
      onCounted?.([{ value: undefined }, "misses", true]);
      throw error;
    }
  }

  /** The value for a caller that has joined another's call. It loads its own if the result cannot be copied. */
  #copyOf(shared: Copy, key: string, load: () => unknown): Copy | Promise<Copy> {
    if (shared.encoded) return { value: decodeValue(shared.encoded, this.#options) };
    return shared.value === undefined ? shared : this.#load(key, load);
  }

  #joinTraced(hook: TraceHook, key: string, load: () => unknown, options: EntryOptions | Duration): Promise<unknown> {
    let counted: Result | undefined;
    let loaded = false;
    const ownLoad = () => {
      loaded = true;
      return load();
    };
    return traced(
      hook,
      { kind: "cache", command: "wrap", prefix: this.#prefix },
      () => this.#join(key, ownLoad, options, (result) => (counted = result)),
      () => {
        if (!counted) return undefined;
        const [, kind, uncached = false] = counted;
        return { outcome: OUTCOMES[kind], ...(kind === "misses" && { loaded, uncached }) };
      },
    );
  }

  async #wrap(key: string, load: () => unknown, options: EntryOptions): Promise<Result> {
    const startup = this.#startup;
    if (startup.expectsHit) await startup.waitForEngine(timeoutOf(this.#options.timeout));
    if (startup.isActive) return this.#wrapEarly(key, load, options);
    const storing = startup.whenStored(key);
    if (storing) await storing;
    const store = this.#store;
    let lease: Load | undefined;
    let found: Acquired | undefined;
    try {
      const previous = store.readsFirst(key, options) ? await store.read(key, options) : undefined;
      found = previous && this.#toHit(key, previous);
      if (!found) {
        lease = this.#newLease(key);
        found = await acquire(store, {
          lease,
          hints: options,
          tagging: this.#tagging(options),
          loadTimeout: this.#loadTimeout,
          previous,
          toHit: (contents) => this.#toHit(key, contents),
        });
      }
    } catch (error) {
      if (lease) await this.#giveUp(lease, error);
      else this.#report(error, key);
    }
    switch (found?.kind) {
      case "hit":
        if (found.hasWaited) return [found, "misses"];
        if (!found.isFresh) this.#inBackground(this.#refresh(this.#newLease(key, found.text), load, options));
        return [found, found.isFresh ? "hits" : "stale"];
      case "locked": {
        const loading = this.#loadAndStore(lease!, load, options, found.stamps);
        // Workers cancel a request whose visitor has left. Other callers would then wait for the lock to expire.
        this.#defaultWaitUntil?.(Promise.allSettled([loading]));
        return loading;
      }
      case "failed":
        throw found.error;
      case "undefined":
        return [{ value: undefined }, "misses", true];
      default:
        return [await this.#load(key, load), "misses", true];
    }
  }

  /** Loads a value before the engine has arrived, and stores it afterwards. */
  async #wrapEarly(key: string, load: () => unknown, options: EntryOptions): Promise<Result> {
    const startup = this.#startup;
    const pending = startup.find(key);
    const hit = pending && this.#toHit(key, pending);
    if (hit) return [hit, "hits"];
    const { isCold } = startup;
    const report = (error: unknown) => void this.#report(error, key);
    const finish = startup.begin(this.#newLease(key), this.#tagging(options), report);
    let loaded: Loaded;
    try {
      loaded = await this.#load(key, load);
    } catch (error) {
      void finish().catch(report);
      // An earlier visit may have stored the value.
      const contents = isCold ? undefined : await this.#readInTime(key, options).catch(report);
      const stored = contents && this.#toHit(key, contents);
      if (!stored) throw error;
      report(error);
      return [stored, "misses"];
    }
    try {
      const known = resolveTtl(options, loaded.original);
      const entry = this.#toEntry(loaded.encoded, known, {});
      const storing = finish(entry, this.#tagging(known)).catch(report);
      if (!startup.isActive) await storing;
      return [loaded, "misses", !entry];
    } catch (error) {
      void finish().catch(report);
      report(error);
      return [loaded, "misses", true];
    }
  }

  #readInTime(key: string, options: EntryOptions): Promise<Contents> {
    const timeout = timeoutOf(this.#options.timeout);
    const late = () => timeoutException(`the engine did not arrive within ${timeout} ms`);
    return withTimeout(this.#store.read(key, options), timeout, late);
  }

  #newLease(key: string, stale?: string): Load {
    const id = crypto.randomUUID();
    return { key, id, stale, lock: encode({ kind: "lock", body: String(this.#loadTimeout), id }) };
  }

  /** Reloads a stale value, unless another caller does. */
  async #refresh(lease: Load, load: () => unknown, options: EntryOptions): Promise<void> {
    const stamps = await this.#store
      .beginRefresh(lease, this.#tagging(options))
      .catch((error: unknown) => this.#giveUp(lease, error));
    if (!stamps) return;
    const hook = hookOf(this.#client);
    const reload = () => this.#loadAndStore(lease, load, options, stamps);
    const describe = (result: Result | undefined) => ({ uncached: result?.[2] ?? true });
    const reloading = hook
      ? traced(hook, { kind: "cache", command: "refresh", prefix: this.#prefix }, reload, describe)
      : reload();
    await reloading.catch((error: unknown) => this.#report(error, lease.key));
  }

  /** Runs the loader while holding its lock. Rejects only with the loader's error. */
  async #loadAndStore(lease: Load, load: () => unknown, options: EntryOptions, stamps: Stamps): Promise<Result> {
    const release = (outcome: Outcome) =>
      this.#store
        .release(lease, encodeOutcome(outcome, lease.id, stamps))
        .catch((error: unknown) => this.#report(error, lease.key));
    let loaded: Loaded;
    try {
      const stopHolding = this.#store.hold(lease);
      loaded = await this.#load(lease.key, load).finally(stopHolding);
    } catch (error) {
      await release({ kind: "failed", error });
      throw error;
    }
    const outcome: Outcome = { kind: loaded.value === undefined ? "undefined" : "uncacheable" };
    try {
      const known = resolveTtl(options, loaded.original);
      const entry = this.#toEntry(loaded.encoded, known, stamps);
      // A stale value is deleted if nothing replaces it.
      if (!entry && lease.stale === undefined) await release(outcome);
      else await this.#store.commit(lease, entry, entry && known !== options ? this.#tagging(known) : undefined);
      return [loaded, "misses", !entry];
    } catch (error) {
      await this.#giveUp(lease, error, encodeOutcome(outcome, lease.id, stamps));
      return [loaded, "misses", true];
    }
  }

  /** Runs the loader, and restores its result as a hit would. Rejects only with the loader's error. */
  async #load(key: string, load: () => unknown): Promise<Loaded> {
    this.#scope?.throwIfAborted();
    this.#stats.loads++;
    const original = await withTimeout(Promise.resolve(load()), this.#loadTimeout, () =>
      timeoutException(`loading ${JSON.stringify(key)} exceeded loadTimeout (${this.#loadTimeout} ms)`),
    );
    try {
      const encoded = encodeValue(original, this.#options);
      if (encoded) return { original, encoded, value: decodeValue(encoded, this.#options) };
    } catch (error) {
      this.#report(error, key);
    }
    return { original, value: original };
  }

  /**
   * Reports an error, and releases the lock so that others need not wait for it to expire. Before there is an
   * `outcome`, it is not known whether the lock was taken.
   */
  async #giveUp(lease: Lease, error: unknown, outcome?: string): Promise<undefined> {
    // A request that timed out may still take the lock, but waiting for the release would double the delay.
    if ((error as Error | undefined)?.name !== "TimeoutError")
      await this.#store.release(lease, outcome).catch(() => {});
    else if (outcome !== undefined || !wasSkipped(error)) this.#inBackground(this.#store.abandon(lease));
    this.#report(error, lease.key);
  }

  #inBackground(work: Promise<void>): void {
    if (this.#options.waitUntil) this.#options.waitUntil(work);
    else this.#defaultWaitUntil?.(work);
  }

  /** An entry that cannot be read counts as a miss. */
  #toHit(key: string, { text, record, isFresh, corruption }: Contents): Hit | undefined {
    try {
      if (corruption) throw corruption;
      if (!record || record.kind === "lock" || record.kind === "outcome") return undefined;
      const encoded = record as Encoded;
      return { kind: "hit", value: decodeValue(encoded, this.#options), encoded, isFresh: isFresh!, text: text! };
    } catch (error) {
      this.#report(error, key);
      return undefined;
    }
  }

  /** Returns undefined for a value that is not to be cached. */
  #toEntry(encoded: Encoded | undefined, { ttl, stale = 0, jitter = 0 }: Resolved, stamps: Stamps): Entry | undefined {
    const fresh = this.#freshMs(ttl);
    if (!encoded || fresh === 0) return undefined;
    const extra = fresh === Infinity ? 0 : milliseconds(stale, "stale");
    // A refresh replaces the entry only if it is unchanged, so an equal value that was set meanwhile must differ.
    const id = extra > 0 ? Math.random().toString(36).slice(2, 10) : undefined;
    return {
      text: encode({ ...encoded, stale: extra, stamps, id }),
      px: finite(Math.max(Math.round(fresh * (1 - jitter * Math.random())), 1) + extra),
    };
  }

  #freshMs(ttl: Duration | undefined): number {
    const ms = milliseconds(ttl ?? Infinity, "ttl");
    return this.#keys.isVersioned && finite(ms) === undefined ? VERSION_TTL_MS : ms;
  }

  /** Tags outlast their entries. While the TTL depends on an unknown value, they outlast the load. */
  #tagging({ tags = [], ttl, stale = 0 }: EntryOptions | Resolved): Tagging {
    const fresh = typeof ttl === "function" ? this.#loadTimeout : this.#freshMs(ttl);
    return { tags, px: finite(fresh + milliseconds(stale, "stale") + 2 * this.#lockTtl) };
  }

  #report(error: unknown, key: string): void {
    // A sign-out is meant to discard the writes that it interrupts.
    if (((error as Error | undefined)?.cause as Error | undefined)?.name === "ClearedError") return;
    if (this.#scope?.aborted) return;
    this.#stats.errors++;
    if (this.#options.onError) return void this.#options.onError(error, key);
    const { identity = this.#client } = traitsOf(this.#client);
    // Durable Objects are identified by strings, and there may be one for each user.
    const database = typeof identity === "object" ? identity : Cache;
    const prefixes = warned.get(database) ?? new Set();
    if (prefixes.has(this.#prefix)) return;
    warned.set(database, prefixes.add(this.#prefix));
    const reason = error instanceof Error ? error.message : String(error);
    console.warn(`cachelet: the cache "${this.#prefix}" failed: ${reason}. Pass onError to see further errors`);
  }
}

/** Options whose TTL is a duration. */
type Resolved = Omit<EntryOptions, "ttl"> & { ttl?: Duration | undefined };

/** Returns the same object unless the TTL is a function. */
function resolveTtl(options: EntryOptions, value: unknown): Resolved {
  if (typeof options.ttl !== "function") return options as Resolved;
  const ttl: Duration | undefined = options.ttl(value);
  if (ttl === undefined || ttl === null) throw new TypeError("a ttl function must return a duration, or Infinity");
  return { ...options, ttl };
}

/** Returns undefined for a time to live that is too long to matter. */
const finite = (ms: number): number | undefined => (ms < Number.MAX_SAFE_INTEGER / 4 ? ms : undefined);

/**
 * Creates a cache on any client. Caches with the same database and prefix share their entries.
 *
 * @example
 * const cache = createCache(db, { ttl: "5m", stale: "1h" });
 * const user = await cache.wrap(`user:${id}`, () => fetchUser(id), { tags: ["users"] });
 */
export function createCache(db: Cachelet | AsyncClient, options: CacheOptions = {}): Cache {
  checkOptions("createCache", options, CACHE_OPTIONS);
  return new Cache(db, options);
}
