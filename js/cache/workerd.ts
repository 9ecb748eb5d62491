// `cachelet/cache` in Workers, which cancel a request's background work unless it is passed to `waitUntil()`.
import { checkOptions } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { Cache } from "./index.js";
import { CACHE_OPTIONS, type CacheOptions } from "./options.js";

export * from "./index.js";

let workers: { waitUntil?(work: Promise<unknown>): void } | undefined;

// A static import would break bundlers and test runners that use the `workerd` condition but lack this module.
import(/* webpackIgnore: true */ "cloudflare:workers").then((module) => (workers = module)).catch(() => {});

function waitUntil(work: Promise<unknown>): void {
  try {
    workers?.waitUntil?.(work);
  } catch {
    // Global scope has no request to extend.
  }
}

/** Creates a cache whose background work outlives the request. Its types are those of index.ts. */
export function createCache(db: Cachelet | AsyncClient, options: CacheOptions = {}): Cache {
  checkOptions("createCache", options, CACHE_OPTIONS);
  return new Cache(db, options, waitUntil);
}
