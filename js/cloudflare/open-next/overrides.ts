// The `incrementalCache` and `tagCache` of @opennextjs/cloudflare. OpenNext also loads this module in Node, to build.
import { checkOptions, type OptionNames } from "../../errors/options.js";
import { SharedResults } from "../../frameworks/next/shared-results.js";
import { readCacheLimits } from "../read-cache/options.js";
import { Answers, type Dated } from "./answers.js";
import { attachToBuild } from "./build.js";
import { Connection } from "./connection.js";
import type { Answer } from "./protocol.js";
import { RequestCache } from "./request-cache.js";
import { ASSETS_CACHE_NAME, currentContext } from "./runtime.js";
import type { OpenNextCache, OpenNextCacheOptions } from "./types.js";

const OPTIONS: OptionNames<OpenNextCacheOptions> = {
  binding: 1,
  name: 1,
  locationHint: 1,
  readCache: 1,
  fallbackToBuild: 1,
  timeout: 1,
  onError: 1,
};

/**
 * Caches the pages, data and tags of a Next.js site in a `NextCacheObject`.
 *
 * @example
 * // open-next.config.ts
 * export default defineCloudflareConfig({ ...openNextCache(), queue: memoryQueue });
 */
export function openNextCache(options: OpenNextCacheOptions = {}): OpenNextCache {
  checkOptions("openNextCache", options, OPTIONS);
  attachToBuild();
  // OpenNext bundles its configuration once for routing and once for the server. Both must use the same read cache.
  const identity = `cachelet.openNext ${JSON.stringify(options)}`;
  return ((globalThis as Record<symbol, OpenNextCache>)[Symbol.for(identity)] ??= createOverrides(identity, options));
}

export function createOverrides(identity: string, options: OpenNextCacheOptions): OpenNextCache {
  const connection = new Connection(options);
  const answers = new Answers(identity, readCacheLimits(options.readCache), connection);
  const shared = new SharedResults<Dated<Answer>>();
  const requests = new WeakMap<object, RequestCache>();
  const { report } = connection;

  function request(): RequestCache {
    const context = currentContext();
    if (!requests.has(context)) requests.set(context, new RequestCache(connection, answers, shared));
    return requests.get(context)!;
  }

  return {
    incrementalCache: {
      name: ASSETS_CACHE_NAME,
      get: async (key, type = "cache") =>
        request()
          .get(key, type, options.fallbackToBuild === true)
          .catch((error) => (report(error), null)),
      set: async (key, value, type = "cache") => request().set(key, value, type).catch(report),
      delete: async (key) => request().set(key, undefined, "cache").catch(report),
    },
    tagCache: {
      name: "cachelet",
      mode: "nextMode",
      getLastRevalidated: async (tags) => request().lastRevalidated(tags),
      hasBeenRevalidated: async (tags, lastModified) => (await request().freshness(tags, lastModified)) === "expired",
      isStale: async (tags, lastModified) => (await request().freshness(tags, lastModified)) === "stale",
      async writeTags(tags) {
        try {
          await request().revalidate(tags);
        } catch (cause) {
          const names = tags.map((tag) => (typeof tag === "string" ? tag : tag.tag));
          const error = new Error(`Cachelet could not revalidate ${names.join(", ")}, and will try again: ${cause}`, {
            cause,
          });
          // OpenNext does not always log a rejection, and a single warning is not enough for a lost revalidation.
          (options.onError ? report : console.error)(error);
        }
      },
    },
  };
}
