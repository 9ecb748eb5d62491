// The response cache middleware.
import type { Context, MiddlewareHandler } from "hono";
import { timeoutOf } from "../../cache/breaker.js";
import { WrongClientError } from "../../client/require-client.js";
import { type Duration, milliseconds } from "../../errors/duration.js";
import { Cache } from "../../cache/index.js";
import { checkOptions, type OptionNames, type Size, toBytes, warnOnce } from "../../errors/options.js";
import { copyBody, isStreaming } from "./body.js";
import { addVary, type Database, editableHeaders, inBackground, replaceResponse, stateOf } from "./context.js";
import { clientSource } from "./database.js";
import { endToEnd, freshnessLifetime, hasDirective, initialAge, listOf } from "./http-caching.js";
import { encodeBody, responseFrom, type StoredResponse } from "./stored-response.js";

/** Options of {@link cache}. */
export interface ResponseCacheOptions {
  /** Lifetime of a response without `s-maxage`, `max-age` or `Expires`. Default: 1 minute. */
  ttl?: Duration;
  /** Request headers to add to the cache key. A response whose `Vary` lists any other header is not cached. */
  vary?: string | readonly string[];
  /** `Cache-Control` for cacheable responses that have none. */
  cacheControl?: string;
  /** Statuses to cache. Default: 200. */
  cacheableStatusCodes?: readonly number[];
  /** Replaces the path and query in the cache key. The scheme and host are always part of the key. */
  keyGenerator?: (c: Context) => string | Promise<string>;
  /** Tags for `createCache(db, { prefix }).deleteByTag()`. */
  tags?: readonly string[] | ((c: Context) => readonly string[]);
  /** Key prefix. Default: `hono:cache:`. */
  prefix?: string;
  /** Maximum size of a cached response, in bytes or as a string such as `"256kb"`. Default: 1 MiB. */
  maxBytes?: Size;
  /** How long to wait for the database before running the handler instead. Default: 2 seconds. 0 disables it. */
  timeout?: Duration;
  /** Receives database errors, which never fail a request. Without it, a warning is printed once. */
  onError?: (error: unknown, key: string) => void;
}

const CACHE_OPTIONS: OptionNames<ResponseCacheOptions> = {
  ttl: 1,
  vary: 1,
  cacheControl: 1,
  cacheableStatusCodes: 1,
  keyGenerator: 1,
  tags: 1,
  prefix: 1,
  maxBytes: 1,
  timeout: 1,
  onError: 1,
};

const SAFE_METHODS = ["GET", "HEAD", "OPTIONS", "TRACE", "QUERY"];

/** Only the handler can evaluate these request headers. */
const HANDLER_HEADERS = ["Range", "If-Match", "If-Unmodified-Since"];

/** Partial responses and the results of preconditions, which mean nothing to another request. */
const NEVER_CACHED = [101, 206, 304, 412, 416];

/** A slower body is not cached, so that an endless stream stops once its client has disconnected. */
const MAX_STREAM_MS = 30_000;

type Writer = (response: StoredResponse) => Promise<void>;

const usesSession = (c: Context): boolean =>
  stateOf(c).sessions.some(({ session }) => session.isUsed) ||
  (c.get("session") as { isUsed?: boolean } | undefined)?.isUsed === true;

/** The settings and steps of one `cache()` middleware. */
class ResponseCache {
  readonly #options: ResponseCacheOptions;
  readonly #ttl: number;
  readonly #maxBytes: number;
  readonly #vary: readonly string[];
  /** With the expected tags, a lookup takes one round trip. */
  readonly #storeOf: (c: Context, tags?: readonly string[]) => Cache;
  #hasWarned = false;

  constructor(db: Database, options: ResponseCacheOptions) {
    const { ttl = "1m", maxBytes = 1 << 20, prefix = "hono:cache:" } = options;
    this.#options = options;
    this.#ttl = milliseconds(ttl, "ttl");
    this.#maxBytes = toBytes("maxBytes", maxBytes);
    this.#vary = listOf(options.vary);
    if (this.#vary.includes("*"))
      throw new RangeError(
        'vary cannot contain "*" because such responses are not cacheable. List request header names instead',
      );
    const timeout = timeoutOf(options.timeout);
    const clientOf = clientSource("cache", db);
    const onError = (error: unknown, key: string) => this.#report(error, key);
    this.#storeOf = (c, tags = []) => new Cache(clientOf(c), { prefix, timeout, tags, onError });
  }

  /** Handles a GET or HEAD request. */
  async serve(c: Context, next: () => Promise<void>): Promise<void> {
    const request = c.req.raw.headers;
    const resource = await this.#resourceOf(c);
    const key = this.#keyOf(c, resource);
    // Reading c.res instead would make Hono prefer these headers to the handler's.
    const outer = c.newResponse(null, { status: 200 }).headers;
    let write: Writer | undefined;
    let expiresAt = 0;
    if (!usesSession(c) && !HANDLER_HEADERS.some((name) => request.has(name))) {
      try {
        const { tags: option } = this.#options;
        const tags = (typeof option === "function" ? option(c) : option) ?? [];
        const store = this.#storeOf(c, [...tags, ...this.#variantTags(resource)]);
        const stored = await store.get<StoredResponse>(key);
        if (stored && this.#isValid(c, stored)) {
          const response = responseFrom(stored, request, outer);
          // Older versions of Hono 4 leave the headers that were set directly on c.res out of `outer`.
          for (const [name, value] of c.res.headers)
            if (!outer.has(name) && name !== "content-type") response.headers.set(name, value);
          return replaceResponse(c, response);
        }
        if (c.req.method === "GET" && !hasDirective(request, "no-store")) {
          const ttl = () => Math.max(expiresAt - Date.now(), 0);
          write = await store.begin<StoredResponse>(key, { ttl }).catch((error: unknown) => {
            // Redis 6 lacks the command options for tags. It can still cache, without invalidating other variants.
            if ((error as { code?: unknown }).code !== "ERR" || tags.length > 0) throw error;
            return store.begin<StoredResponse>(key, { ttl, tags });
          });
        }
      } catch (error) {
        this.#report(error, key);
      }
    }

    const state = stateOf(c);
    const requestedAt = Date.now();
    state.waitingCaches++;
    await next().finally(() => state.waitingCaches--);
    // An upgrade response cannot be copied, and a missing response is for Hono to report.
    if (!c.finalized || c.res.status === 101) return;
    const receivedAt = Date.now();
    addVary(c, this.#vary);

    const headers = await this.#applyCacheControl(c);
    if (write && headers) {
      const at = receivedAt - initialAge(headers, requestedAt, receivedAt);
      const lifetime = freshnessLifetime(headers, receivedAt);
      expiresAt = lifetime === undefined ? receivedAt + this.#ttl : at + lifetime;
      if (expiresAt > receivedAt) {
        // Headers from earlier middleware, such as a request ID or CORS, belong to this request only. So does its quota.
        const own = [...endToEnd(headers)].filter(([name, value]) => outer.get(name) !== value && name !== "ratelimit");
        const storing = this.#store(c, write, { status: c.res.status, headers: own, at, vary: this.#vary });
        inBackground(
          c,
          storing.catch((error: unknown) => this.#report(error, key)),
        );
      }
    }
    if (state.isVaryDeferred && state.waitingCaches === 0) addVary(c, ["Cookie"]);
  }

  /** Removes the responses for the request's URL, as RFC 9111 requires after an unsafe method succeeds. */
  async invalidate(c: Context): Promise<void> {
    let key = c.req.url;
    try {
      const resource = await this.#resourceOf(c);
      key = this.#keyOf(c, resource);
      const store = this.#storeOf(c);
      await Promise.all([store.delete(key), store.deleteByTag(...this.#variantTags(resource))]);
    } catch (error) {
      this.#report(error, key);
    }
  }

  /** A generated key is paired with the origin, so it cannot equal a URL or another origin's key. */
  async #resourceOf(c: Context): Promise<string | string[]> {
    const { keyGenerator } = this.#options;
    if (!keyGenerator) return c.req.url;
    const { protocol, host } = new URL(c.req.url);
    return [`${protocol}//${host}`, await keyGenerator(c)];
  }

  /** An absent header is "" and an empty one is null, which keeps the usual keys the same as in 05911d7. */
  #keyOf(c: Context, resource: unknown): string {
    const values = this.#vary.map((name) => c.req.raw.headers.get(name));
    return JSON.stringify([resource, ...values.map((value) => (value === "" ? null : (value ?? "")))]);
  }

  /** The variants of a resource share a tag, so that they can be invalidated together. */
  #variantTags(resource: unknown): string[] {
    return this.#vary.length > 0 ? [JSON.stringify([resource])] : [];
  }

  #isValid(c: Context, stored: StoredResponse): boolean {
    if (stored.vary) return stored.vary.join() === this.#vary.join();
    // 05911d7 also stored bodies that read the session while streaming. Its entries are safe only if no session can
    // reach the handler: none is open, and no middleware follows. Middleware is a function that also takes `next`.
    // Hono 5 does not list the routes, so there they are all misses.
    const following = c.req.matchedRoutes?.[c.req.routeIndex + 1];
    if (stateOf(c).sessions.length > 0 || !following || following.handler.length > 1) return false;
    const headers = new Headers(stored.headers);
    const age = initialAge(headers, stored.at, stored.at) + Date.now() - stored.at;
    return (
      this.#vary.every((name) => listOf(headers.get("Vary")).includes(name)) &&
      this.#isShareable(stored.status, headers) &&
      age < (freshnessLifetime(headers, stored.at) ?? Infinity)
    );
  }

  /** Whether the status and headers allow the response to be served for other requests with the same key. */
  #isShareable(status: number, headers: Headers): boolean {
    const { cacheableStatusCodes = [200] } = this.#options;
    const varies = [...listOf(headers.get("Vary")), ...(headers.has("Content-Encoding") ? ["accept-encoding"] : [])];
    return (
      cacheableStatusCodes.includes(status) &&
      !NEVER_CACHED.includes(status) &&
      !headers.has("Set-Cookie") &&
      !hasDirective(headers, "private", "no-store", "no-cache") &&
      !/^text\/event-stream/i.test(headers.get("Content-Type") ?? "") &&
      varies.every((name) => this.#vary.includes(name)) &&
      freshnessLifetime(headers, Date.now()) !== 0
    );
  }

  /** Applies the `cacheControl` option. Returns the headers to store, or undefined if the response is not cacheable. */
  async #applyCacheControl(c: Context): Promise<Headers | undefined> {
    const { cacheControl } = this.#options;
    const headers = new Headers(c.res.headers);
    if (c.error || usesSession(c) || !this.#isShareable(c.res.status, headers)) return undefined;
    if (!cacheControl || headers.has("Cache-Control")) return headers;
    headers.set("Cache-Control", cacheControl);
    // A stream may yet use the session, so only its stored copy gets the header.
    const mayUseSession = stateOf(c).sessions.length > 0 && ((await isStreaming(c)) || usesSession(c));
    if (!mayUseSession) editableHeaders(c).set("Cache-Control", cacheControl);
    return this.#isShareable(c.res.status, headers) ? headers : undefined;
  }

  async #store(c: Context, write: Writer, head: Omit<StoredResponse, "body" | "isBytes">): Promise<void> {
    const chunks = await copyBody(c, this.#maxBytes, MAX_STREAM_MS);
    // A streaming handler can use the session until its body ends, and may end it early if the client has left.
    if (!chunks || usesSession(c) || c.req.raw.signal?.aborted) return;
    const body = encodeBody(chunks, new Headers(head.headers));
    if (body) await write({ ...head, ...body });
  }

  #report(error: unknown, key: string): void {
    if (error instanceof WrongClientError) throw error;
    if (this.#options.onError) return void this.#options.onError(error, key);
    if (!this.#hasWarned)
      warnOnce(`the response cache failed: ${error}. Pass onError to cache() to see further errors`);
    this.#hasWarned = true;
  }
}

/**
 * Caches responses to GET requests, as a shared HTTP cache does. A response is not cached if the request has
 * `Authorization` or uses a session, if it sets a cookie, or if it is `private`, `no-store` or `no-cache`.
 *
 * @example
 * app.use("/posts/*", cache(db, { ttl: "5m" }));
 */
export function cache(db: Database, options: ResponseCacheOptions = {}): MiddlewareHandler {
  checkOptions("cache", options, CACHE_OPTIONS);
  const responses = new ResponseCache(db, options);

  return async function cache(c, next) {
    const { method } = c.req;
    if ((method === "GET" || method === "HEAD") && !c.req.raw.headers.has("Authorization"))
      return responses.serve(c, next);
    await next();
    if (!SAFE_METHODS.includes(method) && c.finalized && c.res.status < 400) await responses.invalidate(c);
  };
}
