// The options of openNextCache(), and the parts of OpenNext's interfaces that it implements.
import type { NextCacheOptions } from "../../frameworks/next/store.js";
import type { ReadCacheOptions } from "../read-cache/options.js";

/** Options of `openNextCache()`. */
export interface OpenNextCacheOptions extends Pick<NextCacheOptions, "timeout" | "onError"> {
  /** The binding of the `NextCacheObject` class. Default: `"NEXT_CACHE"`. */
  binding?: string;
  /** The name of the object. Give each site its own if several share the class. Default: `"next"`. */
  name?: string;
  /** Where the object is created when it is first used, such as `weur`. */
  locationHint?: string;
  /** Caches pages and data in the isolate. Default: no cache. */
  readCache?: ReadCacheOptions;
  /**
   * While the object is unreachable, serves prerendered pages as they were built, with `no-store`, instead of rendering
   * them. That includes pages that were changed or withdrawn since. Default: false.
   */
  fallbackToBuild?: boolean;
}

/** A response, fetched data, or a "use cache" result. */
export type CacheType = "cache" | "fetch" | "composable";

/** A revalidation. `stale` is when it happened, and `expire` is when its entries may no longer be served. */
export type TagWrite = string | { tag: string; stale?: number | undefined; expire?: number | undefined };

export interface CacheResult {
  /** `any`, because OpenNext derives the type from the cache type, and this package does not depend on its types. */
  value: any;
  lastModified: number;
  shouldBypassTagCache: boolean;
}

/** The options of `defineCloudflareConfig()` that Cachelet provides. They only work together. */
export interface OpenNextCache {
  incrementalCache: {
    name: string;
    get(key: string, type?: CacheType): Promise<CacheResult | null>;
    set(key: string, value: object, type?: CacheType): Promise<void>;
    delete(key: string): Promise<void>;
  };
  tagCache: {
    name: string;
    mode: "nextMode";
    getLastRevalidated(tags: string[]): Promise<number>;
    hasBeenRevalidated(tags: string[], lastModified?: number): Promise<boolean>;
    isStale(tags: string[], lastModified?: number): Promise<boolean>;
    writeTags(tags: TagWrite[]): Promise<void>;
  };
}
