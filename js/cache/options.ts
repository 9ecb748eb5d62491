// The options of a cache and of its entries.
import type { OptionNames } from "../errors/options.js";
import { type Duration, milliseconds } from "../errors/duration.js";

/** How a value is cached. */
export interface EntryOptions<T = unknown> {
  /** How long the value is fresh, or a function of the value. Default: until it is deleted or evicted. 0 caches nothing. */
  ttl?: Duration | ((value: T) => Duration);
  /** How long after the TTL the value is still returned while it is refreshed in the background. */
  stale?: Duration;
  /** Shortens each TTL by a random fraction up to this one, so that entries written together do not expire together. */
  jitter?: number;
  /** Tags for `deleteByTag()`. */
  tags?: readonly string[];
}

/** Options of a cache. Its entry options are the defaults for each call. */
export interface CacheOptions extends EntryOptions {
  /** Prefix of the cache's keys. Default: `cache:`. */
  prefix?: string;
  /**
   * Names the shape of the values. Change it when a deploy changes that shape. Each version has its own entries, which last 30 days
   * without a `ttl`. `delete()`, `deleteByTag()` and `clear()` apply to all versions.
   */
  version?: string | number;
  /** Converts a value to a string. If only `deserialize` is given, the default is `JSON.stringify`. */
  serialize?: (value: unknown) => string;
  /** Converts the string back. If only `serialize` is given, the default is `JSON.parse`. */
  deserialize?: (text: string) => unknown;
  /** How long a loader's lock lasts. If its process crashes, another caller runs the loader after this time. Default: 10 seconds. */
  lockTtl?: Duration;
  /** How long a load may take, and how long a caller waits for another's load. Default: 30 seconds. */
  loadTimeout?: Duration;
  /** How long to wait for the database. After that, `wrap()` calls the loader. Default: 2 seconds. 0 disables the timeout. */
  timeout?: Duration;
  /** Receives the errors that `wrap()` does not throw: those of the database, the serializer and background refreshes. */
  onError?: (error: unknown, key: string) => void;
  /** Receives background work that must outlive the request. In a Worker, the default is the runtime's `waitUntil()`. */
  waitUntil?: (load: Promise<unknown>) => void;
}

export const ENTRY_OPTIONS: OptionNames<EntryOptions> = { ttl: 1, stale: 1, jitter: 1, tags: 1 };

export const CACHE_OPTIONS: OptionNames<CacheOptions> = {
  ...ENTRY_OPTIONS,
  prefix: 1,
  version: 1,
  serialize: 1,
  deserialize: 1,
  lockTtl: 1,
  loadTimeout: 1,
  timeout: 1,
  onError: 1,
  waitUntil: 1,
};

/** Returns the `version` option as a string. Throws if it is invalid, as an unset build variable can be. */
export function versionOf({ version }: CacheOptions): string | undefined {
  if (version === undefined) return undefined;
  if (Number.isFinite(version) || (typeof version === "string" && version !== "")) return String(version);
  throw new TypeError(`version must be a number or a non-empty string, got ${JSON.stringify(version)}`);
}

/** Throws unless each key or tag is a string or a number. Other values would all have a name such as `[object Object]`. */
export function checkNames(kind: "key" | "tag", names: readonly unknown[]): void {
  for (const name of names) {
    if (typeof name === "string" || typeof name === "number" || typeof name === "bigint") continue;
    const got = Array.isArray(name) ? "an array. Join or spread it" : typeof name;
    throw new TypeError(`a cache ${kind} must be a string, got ${got}`);
  }
}

/** Throws for an invalid entry option. */
export function checkEntryOptions({ ttl, stale, jitter, tags = [] }: EntryOptions): void {
  if (!Array.isArray(tags)) throw new TypeError('tags must be an array, such as ["users"]');
  checkNames("tag", tags);
  if (ttl !== undefined && typeof ttl !== "function") milliseconds(ttl, "ttl");
  if (stale !== undefined && milliseconds(stale, "stale") === Infinity)
    throw new RangeError("stale must be finite. Omit ttl to cache forever");
  if (jitter !== undefined && !(jitter >= 0 && jitter <= 1))
    throw new RangeError(`jitter must be a fraction of ttl between 0 and 1, got ${jitter}`);
}
