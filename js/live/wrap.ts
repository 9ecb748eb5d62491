// The live store of a result that `wrap()` caches.
//
// A load writes its lock to the entry's key, so calling `wrap()` after every change would never end for a loader that
// fails. Instead, a change causes a plain read, and a miss causes a load only if a value is expected to be there.
import type { Duration } from "../errors/duration.js";
import { type CachedValue, type EntryHandle, OPEN_ENTRY } from "../cache/handle.js";
import type { Cache } from "../cache/index.js";
import { checkEntryOptions, ENTRY_OPTIONS, type EntryOptions } from "../cache/options.js";
import { checkOptions } from "../errors/options.js";
import { soon, timer } from "../timing/timers.js";
import { batched, getBatched } from "./batch.js";
import { isTransient } from "../errors/transient.js";
import { BaseStore, type LiveStore } from "./store.js";

/** Options of `liveWrap()` and `useWrap()`: those of `wrap()`, and `initial`. */
export interface WrapOptions<T> extends EntryOptions<T> {
  /** The data while loading and during server rendering. It is not cached. */
  initial?: T;
}

interface Load {
  /** Cancels a load that has not begun. */
  cancel?: () => void;
  /** Whether refresh() is still deleting the entry, so that a read may find the old value. */
  isDeleting?: boolean;
  /** Whether the entry was invalidated during the load, before the engine arrived. */
  isInvalid?: boolean;
  /** Resolves when the load has settled. */
  done?: Promise<void>;
}

/** Limits the loads for an entry that disappears as soon as it is stored, as in a database that is too small. */
const MAX_LOADS_PER_SECOND = 3;

/**
 * After a sign-out, a loader may still hold the old user's credentials. This gives the application time to unsubscribe,
 * or to render with another loader.
 */
const PAUSE_AFTER_RESET_MS = 250;

const peekBatched = batched<Cache, () => Promise<CachedValue | undefined>, CachedValue | undefined>(
  (_, requests) => new Map(Array.from(requests, ([key, peek]) => [key, peek()])),
);

/** Checks the options, which may be a bare TTL. */
export function wrapOptionsOf<T>(caller: string, given: WrapOptions<T> | Duration): WrapOptions<T> {
  const options = typeof given === "object" ? given : { ttl: given };
  checkOptions<WrapOptions<T>>(caller, options, { ...ENTRY_OPTIONS, initial: 1 });
  checkEntryOptions(options as EntryOptions);
  return options;
}

export class WrapStore<T> extends BaseStore<T> {
  /** A component replaces these on each render. */
  loader: () => T | Promise<T>;
  options: WrapOptions<T>;
  readonly #cache: Cache;
  readonly #key: string;
  readonly #entry: EntryHandle;
  /** The tags of the displayed entry, by their keys. */
  readonly #tags = new Map<string, { stamp: string; unfollow: () => void }>();
  /** The load whose result is awaited. Any other is obsolete. */
  #load: Load | undefined;
  /** When the latest loads began. */
  #loadTimes: number[] = [];
  /** False after a load that stored nothing, until a value appears. */
  #loadsOnMiss = true;
  /** Whether a stale value is to be refreshed, as it is once for each call of `wrap()`. */
  #revalidates = true;
  #wasReset = false;
  /** Whether the next load waits for {@link PAUSE_AFTER_RESET_MS}. */
  #pausesLoad = false;
  /** Whether the state's error is that of a read rather than a load. */
  #hasReadError = false;
  #unwatchEarly: (() => void) | undefined;

  constructor(cache: Cache, key: string, load: () => T | Promise<T>, options: WrapOptions<T>) {
    if (typeof cache?.[OPEN_ENTRY] !== "function") throw new TypeError("expected a cache from createCache()");
    const entry = cache[OPEN_ENTRY](key);
    super(entry.client, typeof key === "string" ? entry.name : key, options.initial);
    this.loader = load;
    this.options = options;
    this.#cache = cache;
    this.#key = key;
    this.#entry = entry;
  }

  get #entryOptions(): EntryOptions {
    const { initial: _, ...options } = this.options;
    return options as EntryOptions;
  }

  protected override reset(): void {
    this.#wasReset = true;
  }

  protected override cleared(): void {
    this.stopped();
    this.#pausesLoad = true;
    this.started();
  }

  /** The first read waits for the engine, unlike `wrap()`. */
  protected override started(): void {
    if (!this.#entry.isStarting?.()) return;
    this.#unwatchEarly = this.#entry.watchEarly?.((cached) => this.#changedEarly(cached));
    soon(() => {
      if (!this.feed || this.feed.hasEnded || this.#load) return;
      this.#revalidates = false;
      this.#scheduleLoad();
    });
  }

  #changedEarly(cached: { value: unknown } | undefined): void {
    if (!this.feed || this.feed.hasEnded || this.#load?.isDeleting) return;
    if (cached) this.#hit({ value: cached.value, isFresh: true, tags: new Map() });
    else if (this.#load) this.#load.isInvalid = true;
    else if (this.#loadsOnMiss) this.#scheduleLoad();
  }

  protected override stopped(): void {
    this.#unwatchEarly?.();
    this.#followTags(new Map());
    if (this.#load) this.#entry.detach();
    this.#abandonLoad();
    this.#loadsOnMiss = this.#revalidates = true;
    this.#wasReset = this.#hasReadError = this.#pausesLoad = false;
  }

  protected async read(): Promise<void> {
    const { clears } = this;
    const wasReset = this.#wasReset;
    const load = this.#load?.isDeleting ? undefined : this.#load;
    this.#wasReset = false;
    let cached: CachedValue | undefined;
    try {
      cached = await peekBatched(this.#cache, this.#key, () => this.#entry.peek(this.#entryOptions));
    } catch (error) {
      this.#wasReset ||= wasReset;
      return this.#readFailed(error);
    }
    if (!this.feed || clears !== this.clears) return;
    if (!cached) this.#miss(wasReset);
    // Otherwise, refresh() may have deleted this value since it was read.
    else if (!this.#load || this.#load === load) this.#hit(cached);
  }

  #hit({ value, isFresh, tags }: CachedValue): void {
    this.#abandonLoad();
    this.#loadsOnMiss = true;
    this.#hasReadError = this.#pausesLoad = false;
    this.#followTags(tags);
    if (!isFresh && this.#revalidates) void this.#wrap().catch(() => {});
    this.#revalidates = false;
    this.update({ data: value as T, error: undefined, loading: false });
  }

  #miss(wasReset: boolean): void {
    if (wasReset) {
      // The user may have signed out, so neither the old data nor the result of a running load may be shown.
      this.#abandonLoad();
      this.#entry.detach();
      this.#loadsOnMiss = this.#pausesLoad = true;
      this.update({ data: undefined, error: undefined, loading: true });
    }
    if (this.#load || this.isOutdated || !this.feed) return;
    if (this.#loadsOnMiss) this.#scheduleLoad();
    else if (this.#hasReadError) this.update({ error: undefined });
    this.#hasReadError = false;
  }

  /** Without a database, `wrap()` still returns the loader's result. */
  #readFailed(error: unknown): void {
    if (isTransient(error)) this.retryLater();
    if (this.#load || !this.feed) return;
    if (this.state.loading) return this.#scheduleLoad();
    if (!this.#loadsOnMiss || this.#entry.isStarting?.()) return;
    this.#hasReadError = true;
    this.fail(error);
  }

  /** Every load extends the lifetime of its tags, so a change of a tag's key matters only if the stamp differs. */
  #followTags(stamps: ReadonlyMap<string, string>): void {
    for (const [name, { stamp, unfollow }] of this.#tags) {
      if (stamps.get(name) === stamp) continue;
      unfollow();
      this.#tags.delete(name);
    }
    for (const [name, stamp] of stamps) {
      if (this.#tags.has(name)) continue;
      const compare = async () => {
        const current = await getBatched(this.#entry.client, name).catch(() => undefined);
        if (current !== stamp && this.feed) void this.readAgain();
      };
      this.#tags.set(name, { stamp, unfollow: this.feed!.follow(name, () => void compare()) });
    }
  }

  #abandonLoad(): void {
    this.#load?.cancel?.();
    this.#load = undefined;
  }

  #scheduleLoad(): void {
    const now = Date.now();
    this.#loadTimes = this.#loadTimes.filter((time) => Math.abs(now - time) < 1_000);
    const start = () => {
      this.#pausesLoad = false;
      this.#loadTimes.push(Date.now());
      const load: Load = (this.#load = {});
      load.done = this.#runLoad(load);
    };
    const limited = this.#loadTimes.length < MAX_LOADS_PER_SECOND ? 0 : this.#loadTimes[0]! + 1_000 - now;
    const pause = Math.max(limited, this.#pausesLoad ? PAUSE_AFTER_RESET_MS : 0);
    if (pause === 0) start();
    else this.#load = { cancel: timer(start, pause, !this.#pausesLoad) };
    this.update({ loading: true });
  }

  #wrap(): ReturnType<EntryHandle["wrap"]> {
    return this.#entry.wrap(this.loader, this.#entryOptions);
  }

  async #runLoad(load: Load): Promise<void> {
    try {
      const { value, isUncached } = await this.#wrap();
      if (this.#load !== load) return;
      this.#load = undefined;
      this.#loadsOnMiss = !isUncached;
      // The entry may have been replaced or invalidated during the load. The engine's arrival causes a read anyway.
      if (this.feed && !isUncached && !this.#entry.isStarting?.()) void this.readAgain();
      this.update({ data: value as T, error: undefined, loading: false });
      if (load.isInvalid && this.#entry.isStarting?.()) this.#changedEarly(undefined);
    } catch (error) {
      this.#loadFailed(load, error);
    }
  }

  #loadFailed(load: Load, error: unknown): void {
    if (this.#load !== load) return;
    this.#load = undefined;
    this.#loadsOnMiss = this.#hasReadError = false;
    this.fail(error);
  }

  /** Deleting the entry revokes the loads that are running in any tab, so an older result cannot replace this one. */
  protected async reload(): Promise<void> {
    this.#abandonLoad();
    const load: Load = (this.#load = { isDeleting: true });
    const deleting = this.#cache.delete(this.#key);
    // Before the engine has arrived, the load is queued behind the deletion, and reports a failure of that queue.
    deleting.catch(() => {});
    load.done = (this.#entry.isStarting?.() ? Promise.resolve() : deleting).then(
      () => {
        load.isDeleting = false;
        return this.#load === load ? this.#runLoad(load) : undefined;
      },
      (error: unknown) => this.#loadFailed(load, error),
    );
    this.update({ loading: true });
    // A later load may replace this one.
    for (let awaited: Load | undefined = load; awaited?.done; awaited = this.#load) await awaited.done;
  }
}

/**
 * Creates a store with the result of `cache.wrap()`. It shows values that other clients store, and loads again when
 * the entry is deleted, invalidated or expires.
 *
 * @example
 * const user = liveWrap(cache, "user", () => fetchUser(), { ttl: "5m" });
 * const unsubscribe = user.subscribe(({ data, error, loading }) => render(data, error, loading));
 */
export function liveWrap<T>(
  cache: Cache,
  key: string,
  load: () => T | Promise<T>,
  options: WrapOptions<T> | Duration = {},
): LiveStore<T> {
  return new WrapStore(cache, key, load, wrapOptionsOf("liveWrap", options));
}
