// The access to a cache entry that a live store and the response cache need beyond the cache's public methods.
import type { AsyncClient } from "../index.js";
import type { Duration } from "../errors/duration.js";
import type { EntryOptions } from "./options.js";

/** A registered symbol, because an application may load both the ES module and the CommonJS copy of the package. */
export const OPEN_ENTRY: unique symbol = Symbol.for("cachelet.openEntry");

/** Only the response cache uses this method, on a cache that it has created itself. */
export const LOOK_UP: unique symbol = Symbol();

/** A cached value, if there is one, and the means to replace it. */
export interface Lookup<T> {
  readonly value: T | undefined;
  /**
   * Call this before loading a value. It returns a function that caches the value, unless the entry was written, deleted
   * or invalidated in between, or `lockTtl` has passed.
   */
  reserve(options: EntryOptions<T>): Promise<(value: T) => Promise<void>>;
}

export interface CachedValue {
  readonly value: unknown;
  readonly isFresh: boolean;
  /** The keys of the entry's tags. The entry is valid while each holds the given stamp. */
  readonly tags: ReadonlyMap<string, string>;
}

export interface EntryHandle {
  readonly client: AsyncClient;
  /** The entry's key in the database. */
  readonly name: string;
  /** Whether the engine has yet to arrive, so that only `wrap()` responds. */
  isStarting?(): boolean;
  /** Until the engine arrives, reports this cache object's changes to the entry. Returns a function that stops. */
  watchEarly?(listener: (cached: { value: unknown } | undefined) => void): () => void;
  /** Reads the entry without writing anything. */
  peek(options: EntryOptions | Duration): Promise<CachedValue | undefined>;
  /** Calls `wrap()`. Unless the value `isUncached`, it is now in the cache or has already been invalidated. */
  wrap(load: () => unknown, options: EntryOptions | Duration): Promise<{ value: unknown; isUncached: boolean }>;
  /** Keeps later calls of `wrap()` from joining the one that is running. */
  detach(): void;
}
