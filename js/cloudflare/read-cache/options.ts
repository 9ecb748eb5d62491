// The `readCache` option of `cacheletClient()` and `cluster()`. The shared level is passed in as a value, so that only
// the Workers that use it bundle its code.
import type { RequestContext } from "../../database/requests.js";
import { checkOptions, type Size, toBytes } from "../../errors/options.js";
import { type Duration, milliseconds } from "../../errors/duration.js";
import type { SyncState } from "../sync-token.js";
import type { Entry } from "./entries.js";

/**
 * Caches reads in the isolate, for all of its requests. Writes through this isolate's clients are visible at once.
 *
 * @example
 * const client = cacheletClient(env.CACHE, "main", { readCache: { maxStale: "1s" } });
 */
export interface ReadCacheOptions {
  /** How long a reply is served. Writes from other isolates can stay invisible for this long. */
  maxStale: Duration;
  /** Approximate maximum size of the isolate's cache, in bytes or as a string such as `"16mb"`. Default: 8 MiB. */
  maxBytes?: Size;
  /** A second level for all isolates of a data center: `dataCenterCache(ctx)`. `maxStale` covers both levels together. */
  shared?: DataCenterCache | undefined;
}

/** The result of `dataCenterCache()`. */
export interface DataCenterCache {
  readonly kind: "data-center";
  /** @internal */
  open(limits: ReadCacheLimits, defaultContext?: RequestContext): SharedLevel;
}

/** @internal The shared level, for one request. */
export interface SharedLevel {
  /** Copies an entry into the isolate's cache and returns it. Meanwhile, other readers wait for `pending`. */
  find(pending: Entry, source: Source): Promise<Entry | undefined>;
  /** Shares an entry that the object has just filled. */
  publish(entry: Entry, source: Source): void;
  /** Replaces an entry in the background if it will soon be too old. */
  refreshIfDue(entry: Entry, source: Source): void;
}

/** @internal A read, as the shared level sees it. */
export interface Source {
  /** The same in all isolates. It must include an object ID, because all applications on a zone share the Cache API. */
  readonly name: string;
  /** Rejects replies that may lack writes which only this reader must see. */
  readonly sync: Pick<SyncState, "accepts"> | undefined;
  /** Fills an entry from the object. Returns whether it may be cached. */
  load(entry: Entry): Promise<boolean> | false;
}

export interface ReadCacheLimits {
  readonly maxStale: number;
  readonly maxBytes: number;
  readonly shared?: DataCenterCache | undefined;
}

/** Checks the option. Returns undefined if the cache is off. */
export function readCacheLimits(options: ReadCacheOptions | undefined): ReadCacheLimits | undefined {
  if (options === undefined) return undefined;
  checkOptions("readCache", options, { maxStale: 1, maxBytes: 1, shared: 1 });
  const given = options?.maxStale;
  const maxStale = typeof given === "string" ? milliseconds(given, "readCache.maxStale") : given;
  const limits = { maxStale, maxBytes: toBytes("maxBytes", options?.maxBytes ?? "8mb") };
  for (const [name, value] of Object.entries(limits))
    if (!(Number.isFinite(value) && value > 0))
      throw new RangeError(`readCache.${name} must be a positive number, got ${value}`);
  const { shared } = options;
  if (shared !== undefined && !shared?.kind) throw new TypeError("readCache.shared must be dataCenterCache(ctx)");
  return { ...limits, shared };
}
