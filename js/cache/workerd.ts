// `cachelet/cache` in Workers, which cancel a request's background work unless it is passed to `waitUntil()`.
import { waitUntil } from "../engine/wait-until-workerd.js";
import { checkOptions } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { Cache } from "./index.js";
import { withLock as withLockInRequest } from "./lock.js";
import { CACHE_OPTIONS, type CacheOptions } from "./options.js";

export * from "./index.js";

/** Creates a cache whose background work outlives the request. Its types are those of index.ts. */
export function createCache(db: Cachelet | AsyncClient, options: CacheOptions = {}): Cache {
  checkOptions("createCache", options, CACHE_OPTIONS);
  return new Cache(db, options, waitUntil);
}

/** Keeps the request alive if its visitor disconnects, so that the function finishes and the lock is released. */
export const withLock: typeof withLockInRequest = (...args) => {
  const result = withLockInRequest(...args);
  waitUntil(Promise.allSettled([result]));
  return result;
};
