// The options that limit a client-side cache.
import { type Size, toBytes } from "../../errors/options.js";
import type { Limits } from "./reply-store.js";

/** The limits of a client-side cache. */
export interface CacheLimitOptions {
  /** Maximum number of replies in the client-side cache. Default: 10,000. 0 disables the cache. */
  cacheSize?: number;
  /** Approximate maximum size of the client-side cache, in bytes or as a string such as `"16mb"`. Default: 64 MiB. */
  cacheBytes?: Size;
}

/** Checks the options, and applies their defaults. */
export function cacheLimits(cacheSize = 10_000, cacheBytes: Size = "64mb"): Required<Limits> {
  const maxBytes = toBytes("cacheBytes", cacheBytes);
  if (!(cacheSize >= 0)) throw new RangeError(`cacheSize must be 0 or more, got ${cacheSize}`);
  return { maxEntries: cacheSize, maxBytes };
}
