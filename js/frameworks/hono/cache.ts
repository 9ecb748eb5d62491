// The response cache middleware.
import type { Context, MiddlewareHandler } from "hono";
import { timeoutOf } from "../../cache/breaker.js";
import { ReplyStore, type StoredEntry } from "../../client/core/reply-store.js";
import { WrongClientError } from "../../client/require-client.js";
import { type Duration, milliseconds } from "../../errors/duration.js";
import { LOOK_UP, type Lookup } from "../../cache/handle.js";
import { Cache } from "../../cache/index.js";
import { checkEntryOptions } from "../../cache/options.js";
import { checkOptions, type OptionNames, type Size, toBytes, warnOnce } from "../../errors/options.js";
import { beforeBodyEnds, copyBody, isHtml, isStreaming, watchStreamHelpers } from "./body.js";
import { numberCall, restartNumbering } from "./cache-calls.js";
import { callerOf } from "./caller.js";
import { addVary, type Database, editableHeaders, inBackground, replaceResponse, stateOf } from "./context.js";
import { clientSource } from "./database.js";
import { endToEnd, freshnessLifetime, hasDirective, initialAge, listOf } from "./http-caching.js";
import { personalHeader } from "./personal-headers.js";
import { mayKnowCookies, rawRequest, watchRequest } from "./request-watch.js";
import { fingerprintOfHandlers, rememberRoute } from "./routes.js";
import { encodeBody, responseFrom, type StoredResponse } from "./stored-response.js";
import { changedVariable, type Variables, watchVariables } from "./variables.js";

/** Options of {@link cache}. */
export interface ResponseCacheOptions {
  /** Lifetime of a response without `s-maxage`, `max-age` or `Expires`. Default: 1 minute. */
  ttl?: Duration;
  /**
   * Request headers to add to the cache key. Name `Cookie` or `X-API-Key` here to cache a response for each visitor. A
   * response whose `Vary` lists any other header is not cached.
   */
  vary?: string | readonly string[];
  /** `Cache-Control` for cacheable responses that have none. `public` here does not admit personal requests. */
  cacheControl?: string;
  /** Statuses to cache. Default: 200. */
  cacheableStatusCodes?: readonly number[];
  /** Replaces the path and query in the cache key. The scheme, host and forwarded host are always part of the key. */
  keyGenerator?: (c: Context) => string | Promise<string>;
  /** Tags for `createCache(db, { prefix }).deleteByTag()`. A function must know them before the handler runs. */
  tags?: readonly string[] | ((c: Context) => readonly string[]);
  /** Key prefix. Give each mounted application its own, because they see the same URLs. Default: `hono:cache:`. */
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
const HANDLER_HEADERS = ["range", "if-match", "if-unmodified-since"];

/** Partial responses and the results of preconditions, which mean nothing to another request. */
const NEVER_CACHED = [101, 206, 304, 412, 416];

/** A slower body is not cached, so that an endless stream stops once its client has disconnected. */
const MAX_STREAM_MS = 30_000;

/** How long a key stays reserved for the response of a running handler. */
const MAX_RESPONSE_MS = 120_000;

/** The resources whose invalidation has not succeeded yet. An application may be created for each request, so it cannot own them. */
const outdated = /* @__PURE__ */ new ReplyStore<StoredEntry>();
const OUTDATED_LIMITS = { maxBytes: 1 << 20 };

type Writer = (response: StoredResponse, expiresAt: number) => Promise<void>;

/** What the cache knows about a request that it passes to the handler. */
interface Miss {
  key: string;
  /** The headers that earlier middleware has set for this request. */
  outer: Headers;
  /** The fingerprint of the code that produces the response. */
  handlers: string;
  /** Whether the `tags` function now returns a tag that the response would not get. */
  hasNewTags(): boolean;
  /** The name of a request header that may identify the visitor. */
  personal: string | undefined;
  /** Stores the response, or says why the request does not allow that. */
  write: Writer | string;
  /** The variable whose value made a stored response unfit for this request. */
  changed?: string | undefined;
}

const usesSession = (c: Context): boolean =>
  stateOf(c).sessions.some(({ session }) => session.isUsed) ||
  (c.get("session") as { isUsed?: boolean } | undefined)?.isUsed === true;

/** `secureHeaders()` sends a new nonce with each response, so browsers would block the scripts of a stored page. */
const hasNonce = (c: Context): boolean => c.get("secureHeadersNonce") !== undefined && isHtml(c);

/** Adds this cache's entry to `Cache-Status` (RFC 9211). `cause` says why the response is not stored. */
function reportStatus(c: Context, outcome: "hit" | "fwd=miss" | "fwd=bypass", cause?: string): void {
  const detail = cause === undefined ? "" : `; detail=${JSON.stringify(cause)}`;
  editableHeaders(c).append("Cache-Status", `Cachelet; ${outcome}${detail}`);
}

/** An upgrade response cannot be copied, and a missing response is for Hono to report. */
const hasEditableResponse = (c: Context): boolean => c.finalized && c.res.status !== 101;

/** The hosts that proxies report. Behind one, the URL may have the same host for several sites. */
function forwardedHosts(c: Context): string[] {
  const { headers } = rawRequest(c);
  const standard = headers.get("Forwarded")?.match(/(?<=\bhost="?)[^";,]+/gi) ?? [];
  const hosts = [...listOf(headers.get("X-Forwarded-Host")), ...listOf(standard)];
  return hosts.filter((host) => host !== new URL(c.req.url).host);
}

/** All requests without a key would share one response. */
function checkKey(key: unknown): unknown {
  if (typeof key === "string" || typeof key === "number") return key;
  throw new TypeError(`the keyGenerator of cache() must return a string for every request, got ${typeof key}`);
}

/** Whether `public` comes from the handler, rather than from earlier middleware or the `cacheControl` option. */
function handlerSaysPublic(c: Context, outer: Headers): boolean {
  if (stateOf(c).hasDefaultControl || outer.get("Cache-Control") === c.res.headers.get("Cache-Control")) return false;
  return hasDirective(c.res.headers, "public");
}

function respondWith(c: Context, stored: StoredResponse, outer: Headers): void {
  const response = responseFrom(stored, rawRequest(c).headers, outer);
  // Older versions of Hono 4 leave the headers that were set directly on c.res out of `outer`.
  for (const [name, value] of c.res.headers)
    if (!outer.has(name) && name !== "content-type") response.headers.set(name, value);
  if (stored.audience !== "everyone") stateOf(c).hasDefaultControl = true;
  replaceResponse(c, response);
}

/** Says why a request that the cache may answer must not fill it. */
function refusalOf(method: string, request: Headers): string | undefined {
  if (method !== "GET") return `method ${method}`;
  return hasDirective(request, "no-store") ? "request directive no-store" : undefined;
}

/** Reserves the key, so that an invalidation while the handler runs keeps its response out of the cache. */
async function beginWrite({ reserve }: Lookup<StoredResponse>, tags: readonly string[]): Promise<Writer> {
  let deadline = 0;
  const ttl = () => Math.max(deadline - Date.now(), 0);
  const write = await reserve({ ttl }).catch((error: unknown) => {
    // Redis 6 lacks the command options for tags. It can still cache, without invalidating other variants.
    if ((error as { code?: unknown }).code !== "ERR" || tags.length > 0) throw error;
    return reserve({ ttl, tags });
  });
  return (response, expiresAt) => {
    deadline = expiresAt;
    return write(response);
  };
}

/** The settings and steps of one `cache()` middleware. */
class ResponseCache {
  readonly #options: ResponseCacheOptions;
  readonly #ttl: number;
  readonly #maxBytes: number;
  readonly #vary: readonly string[];
  /** With the expected tags, a lookup takes one round trip. */
  readonly #storeOf: (c: Context, tags?: readonly string[]) => Cache;
  readonly #callNumber: number;
  #hasWarned = false;

  constructor(db: Database, options: ResponseCacheOptions, callNumber: number) {
    const { ttl = "1m", maxBytes = 1 << 20, prefix = "hono:cache:" } = options;
    if (typeof options.tags !== "function") checkEntryOptions({ tags: options.tags ?? [] });
    this.#options = options;
    this.#callNumber = callNumber;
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
    this.#storeOf = (c, tags = []) =>
      new Cache(clientOf(c), { prefix, timeout, tags, onError, lockTtl: MAX_RESPONSE_MS });
  }

  /** Handles a GET or HEAD request. */
  async serve(c: Context, next: () => Promise<void>): Promise<void> {
    // Not even `public` or `vary` overrides this header, because a hit would skip the check of the credentials.
    if (rawRequest(c).headers.has("Authorization")) {
      await next();
      if (hasEditableResponse(c)) reportStatus(c, "fwd=bypass", "request header authorization");
      return;
    }
    const miss = await this.#lookUp(c);
    if (!miss) return reportStatus(c, "hit");

    const state = stateOf(c);
    const usedStreamHelper = watchStreamHelpers(c);
    const variables = watchVariables(c);
    const requestedAt = Date.now();
    state.waitingCaches++;
    await next().finally(() => state.waitingCaches--);
    if (!hasEditableResponse(c)) return;
    addVary(c, this.#vary);
    const cause = usedStreamHelper() ? "streaming helper" : await this.#offer(c, miss, variables, requestedAt);
    const isBypassed = cause !== undefined && (miss.personal !== undefined || typeof miss.write === "string");
    reportStatus(
      c,
      isBypassed ? "fwd=bypass" : "fwd=miss",
      cause ?? (miss.changed && `variable ${miss.changed} changed`),
    );
    if (state.isVaryDeferred && state.waitingCaches === 0) addVary(c, ["Cookie"]);
  }

  /** Responds from the cache and returns undefined, or prepares to store the handler's response. */
  async #lookUp(c: Context): Promise<Miss | undefined> {
    const request = watchRequest(c).request.raw.headers;
    const resource = await this.#resourceOf(c);
    const key = this.#keyOf(c, resource);
    // Reading c.res instead would make Hono prefer these headers to the handler's.
    const outer = c.newResponse(null, { status: 200 }).headers;
    const personal = personalHeader(c, this.#vary);
    const handlers = `${this.#callNumber} ${fingerprintOfHandlers(c)}`;
    const tags = this.#tagsOf(c);
    const onOwnRoute = rememberRoute(c);
    const hasNewTags = () => onOwnRoute(() => this.#tagsOf(c)).some((tag) => !tags.includes(tag));
    const miss = (write: Miss["write"]): Miss => ({ key, outer, handlers, hasNewTags, personal, write });
    if (usesSession(c)) return miss("session used");
    const precondition = HANDLER_HEADERS.find((name) => request.has(name));
    if (precondition) return miss(`request header ${precondition}`);
    try {
      if (!outdated.isEmpty && outdated.get(this.#nameOf(resource))) await this.#remove(c, resource);
      const store = this.#storeOf(c, [...tags, ...this.#variantTags(resource)]);
      const refusal = refusalOf(c.req.method, request);
      const entry = refusal === undefined ? await store[LOOK_UP]<StoredResponse>(key) : undefined;
      const stored = entry ? entry.value : await store.get<StoredResponse>(key);
      const isFit = stored?.handlers === handlers && this.#mayServe(stored, personal, request);
      const changed = isFit ? changedVariable(c, stored.variables ?? {}) : undefined;
      if (isFit && changed === undefined) {
        respondWith(c, stored, outer);
        return undefined;
      }
      return { ...miss(entry ? await beginWrite(entry, tags) : refusal!), changed };
    } catch (error) {
      this.#report(error, key);
      return miss("database error");
    }
  }

  /** Starts to store the handler's response, or returns the reason not to. */
  async #offer(c: Context, miss: Miss, read: Variables, requestedAt: number): Promise<string | undefined> {
    const { key, outer, handlers, personal, write } = miss;
    const receivedAt = Date.now();
    const headers = new Headers(c.res.headers);
    const isPublic = handlerSaysPublic(c, outer);
    if (c.error) return "handler threw";
    if (usesSession(c)) return "session used";
    if (hasNonce(c)) return "CSP nonce";
    if (personal && !isPublic) return `request header ${personal}`;
    // Not every way to read a cookie can be watched, so even an unused session must not fill the cache.
    if (this.#hasUnkeyedCookie(c) && !isPublic) return "request header cookie";
    const obstacle = this.#obstacleIn(c.res.status, headers) ?? (await this.#applyCacheControl(c, headers));
    if (obstacle) return obstacle;
    if (typeof write === "string") return write;
    if (miss.hasNewTags()) return "tags changed while the handler ran";

    const at = receivedAt - initialAge(headers, requestedAt, receivedAt);
    const lifetime = freshnessLifetime(headers, receivedAt);
    const expiresAt = lifetime === undefined ? receivedAt + this.#ttl : at + lifetime;
    if (expiresAt <= receivedAt) return "already stale";
    // Headers from earlier middleware, such as a request ID or CORS, belong to this request only. So does its quota.
    const own = [...endToEnd(headers)].filter(([name, value]) => outer.get(name) !== value && name !== "ratelimit");
    const audience = isPublic ? "everyone" : "anonymous";
    // A stream may yet read variables. After any other response, only earlier middleware does.
    const variables = (await isStreaming(c)) ? read : { ...read };
    const head = { status: c.res.status, headers: own, at, vary: this.#vary, handlers, audience, variables } as const;
    inBackground(
      c,
      this.#store(c, write, head, expiresAt).catch((error: unknown) => this.#report(error, key)),
    );
    return undefined;
  }

  /** Handles a request with an unsafe method. If it succeeds, RFC 9111 requires that its URL is invalidated. */
  async change(c: Context, next: () => Promise<void>): Promise<void> {
    const usedStreamHelper = watchStreamHelpers(c);
    const onOwnRoute = rememberRoute(c);
    const invalidate = () => onOwnRoute(() => this.#invalidate(c));
    await next();
    if (!c.finalized || c.res.status >= 400) return;
    await invalidate();
    // A stream's callback may make its change only now.
    if (usedStreamHelper()) beforeBodyEnds(c, invalidate);
  }

  async #invalidate(c: Context): Promise<void> {
    let key = c.req.url;
    try {
      const resource = await this.#resourceOf(c);
      key = this.#keyOf(c, resource);
      await this.#remove(c, resource);
    } catch (error) {
      this.#report(error, key);
    }
  }

  /** Removes all variants of a resource. If that fails, the next lookup of the resource tries again. */
  async #remove(c: Context, resource: unknown): Promise<void> {
    const pending = { id: this.#nameOf(resource), keys: [], size: 0 };
    outdated.add(pending, OUTDATED_LIMITS);
    const store = this.#storeOf(c);
    await Promise.all([store.delete(this.#keyOf(c, resource)), store.deleteByTag(...this.#variantTags(resource))]);
    outdated.delete(pending);
  }

  #nameOf(resource: unknown): string {
    return JSON.stringify([this.#options.prefix, resource]);
  }

  /** A generated key is paired with the origin, so it cannot equal a URL or another origin's key. */
  async #resourceOf(c: Context): Promise<unknown> {
    const { keyGenerator } = this.#options;
    const { protocol, host } = new URL(c.req.url);
    const resource = keyGenerator ? [`${protocol}//${host}`, checkKey(await keyGenerator(c))] : c.req.url;
    const hosts = forwardedHosts(c);
    return hosts.length > 0 ? [hosts, resource] : resource;
  }

  /** An absent header is "" and an empty one is null. Other releases invalidate the same keys during a rollout. */
  #keyOf(c: Context, resource: unknown): string {
    const values = this.#vary.map((name) => rawRequest(c).headers.get(name));
    return JSON.stringify([resource, ...values.map((value) => (value === "" ? null : (value ?? "")))]);
  }

  #tagsOf(c: Context): readonly string[] {
    const { tags: option } = this.#options;
    const tags = (typeof option === "function" ? option(c) : option) ?? [];
    checkEntryOptions({ tags });
    return [...tags];
  }

  /** The variants of a resource share a tag, so that they can be invalidated together. */
  #variantTags(resource: unknown): string[] {
    return this.#vary.length > 0 ? [JSON.stringify([resource])] : [];
  }

  #mayServe({ vary, audience }: StoredResponse, personal: string | undefined, request: Headers): boolean {
    if (!audience || vary.join() !== this.#vary.join()) return false;
    if (audience === "everyone") return true;
    return !personal && (audience === "anonymous" || (audience === "cookieless" && !request.has("Cookie")));
  }

  #hasUnkeyedCookie(c: Context): boolean {
    return rawRequest(c).headers.has("Cookie") && !this.#vary.includes("cookie");
  }

  /** Returns the status or header that forbids serving the response for other requests with the same key, if any. */
  #obstacleIn(status: number, headers: Headers): string | undefined {
    const { cacheableStatusCodes = [200] } = this.#options;
    if (!cacheableStatusCodes.includes(status) || NEVER_CACHED.includes(status)) return `status ${status}`;
    if (headers.has("Set-Cookie")) return "response header set-cookie";
    const directive = ["private", "no-store", "no-cache"].find((name) => hasDirective(headers, name));
    if (directive) return `response directive ${directive}`;
    if (/^text\/event-stream/i.test(headers.get("Content-Type") ?? "")) return "event stream";
    const varies = [...listOf(headers.get("Vary")), ...(headers.has("Content-Encoding") ? ["accept-encoding"] : [])];
    const unkeyed = varies.find((name) => !this.#vary.includes(name));
    if (unkeyed) return `response varies by ${unkeyed}`;
    return freshnessLifetime(headers, Date.now()) === 0 ? "already stale" : undefined;
  }

  /** Applies the `cacheControl` option to the response and the `headers` to store. Returns the obstacle that it adds. */
  async #applyCacheControl(c: Context, headers: Headers): Promise<string | undefined> {
    const { cacheControl } = this.#options;
    if (!cacheControl || headers.has("Cache-Control")) return undefined;
    headers.set("Cache-Control", cacheControl);
    const state = stateOf(c);
    state.hasDefaultControl = true;
    // A stream may yet use the session, so only its stored copy gets the header.
    const mayUseSession = state.sessions.length > 0 && ((await isStreaming(c)) || usesSession(c));
    if (!mayUseSession) editableHeaders(c).set("Cache-Control", cacheControl);
    return this.#obstacleIn(c.res.status, headers);
  }

  async #store(
    c: Context,
    write: Writer,
    head: Omit<StoredResponse, "body" | "isBytes">,
    expiresAt: number,
  ): Promise<void> {
    const chunks = await copyBody(c, this.#maxBytes, MAX_STREAM_MS);
    // A streaming handler can use the session until its body ends, and may end it early if the client has left.
    if (!chunks || usesSession(c) || rawRequest(c).signal?.aborted) return;
    if (head.audience === "anonymous" && mayKnowCookies(c) && !this.#vary.includes("cookie"))
      head = { ...head, audience: "cookieless" };
    const body = encodeBody(chunks, new Headers(head.headers));
    if (body) await write({ ...head, ...body }, expiresAt);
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
 * Caches responses to GET requests, as a shared HTTP cache does. A request that may identify its visitor, by a cookie or
 * a header such as `X-API-Key`, bypasses the cache unless `vary` names that header or the handler responds with
 * `Cache-Control: public`. A response is never cached if the request has `Authorization` or uses a session, if it sets a
 * cookie, or if it is `private`, `no-store` or `no-cache`. The `Cache-Status` header names the cause.
 *
 * A response is served only to requests with the same `language`, and with equal values in the other variables that its
 * handler read. Functions, objects that hold functions, promises, private fields and `requestId` are not compared.
 *
 * @example
 * app.use("/posts/*", cache(db, { ttl: "5m" }));
 */
export function cache(db: Database, options: ResponseCacheOptions = {}): MiddlewareHandler {
  checkOptions("cache", options, CACHE_OPTIONS);
  const responses = new ResponseCache(db, options, numberCall(callerOf(cache)));

  return async function cache(c, next) {
    restartNumbering();
    const { method } = c.req;
    if (method === "GET" || method === "HEAD") return responses.serve(c, next);
    return SAFE_METHODS.includes(method) ? next() : responses.change(c, next);
  };
}
