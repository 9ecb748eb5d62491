// Stores entries in the Cache API. No method rejects: a failure gives a warning, and counts as a miss. So does
// a call beyond the request's quota, without the warning.
import { Breaker } from "../../cache/breaker.js";
import type { RequestContext } from "../../database/requests.js";
import { warnOnce } from "../../errors/options.js";
import { encode } from "../../resp/text.js";
import { admitCall } from "./quota.js";
import { decodeEntry, encodeEntry, FORMAT_VERSION, type SharedEntry } from "./shared-format.js";

/** A named cache is separate from the one that serves visitors and `fetch()`. */
const CACHE_NAME = "cachelet-read-cache";

/** The shortest lifetime that the Cache API supports. */
const CLAIM_MS = 1_000;
const CLAIM_BODY = "claimed";

/** The hash keeps key names private, and is not affected by the normalization or the length limit of URLs. */
async function urlOf(name: string): Promise<string> {
  const hash = new Uint8Array(await crypto.subtle.digest("SHA-256", encode(name) as BufferSource));
  return `https://cachelet.invalid/${FORMAT_VERSION}/${hash.toHex()}`;
}

const responseOf = (body: Uint8Array | string, lifetimeMs: number) =>
  new Response(body as BodyInit, { headers: { "cache-control": `max-age=${Math.ceil(lifetimeMs / 1000)}` } });

/** Messages can contain request IDs, so `warnOnce()` alone would not limit the warnings. */
let hasWarned = false;

function warn(error: unknown): undefined {
  const problem = (error as Error | undefined)?.name === "TimeoutError" ? "timed out" : `failed with ${error}`;
  if (!hasWarned) warnOnce(`the Cache API ${problem}. Reads fall back to the Durable Object`);
  hasWarned = true;
}

async function withCache<T>(name: string, work: (cache: Cache, url: string) => Promise<T>): Promise<T> {
  return work(await caches.open(CACHE_NAME), await urlOf(name));
}

export class CacheApi {
  readonly #breaker: Breaker;
  readonly #context: RequestContext;

  constructor(timeoutMs: number, context: RequestContext) {
    this.#breaker = new Breaker(CacheApi, timeoutMs);
    this.#context = context;
  }

  async get(name: string): Promise<SharedEntry | undefined> {
    if (!admitCall(this.#context, "lookup")) return undefined;
    return this.#withTimeout(name, async (cache, url) => {
      const response = await cache.match(url);
      return response && decodeEntry(new Uint8Array(await response.arrayBuffer()));
    });
  }

  async put(name: string, entry: SharedEntry, lifetimeMs: number): Promise<void> {
    if (!admitCall(this.#context, "update")) return;
    await withCache(name, (cache, url) => cache.put(url, responseOf(encodeEntry(entry), lifetimeMs))).catch(warn);
  }

  async delete(name: string): Promise<void> {
    if (!admitCall(this.#context, "update")) return;
    await withCache(name, (cache, url) => cache.delete(url)).catch(warn);
  }

  /** Returns false if another isolate has just claimed the name. It is not atomic, so several claims can succeed. */
  async claim(name: string): Promise<boolean> {
    if (!admitCall(this.#context, "lookup")) return true;
    const isTaken = await this.#withTimeout(name, async (cache, url) => {
      const response = await cache.match(url);
      if ((await response?.text()) === CLAIM_BODY) return true;
      if (admitCall(this.#context, "update")) await cache.put(url, responseOf(CLAIM_BODY, CLAIM_MS));
      return false;
    });
    return !isTaken;
  }

  #withTimeout<T>(name: string, work: (cache: Cache, url: string) => Promise<T>): Promise<T | undefined> {
    return this.#breaker.run(() => withCache(name, work)).catch(warn);
  }
}
