// `cachelet/hono`: middleware for Hono that keeps responses and sessions in a database. It asks nothing of Hono but its types, and runs
// wherever the portable client does.
import type { Context, MiddlewareHandler } from "hono";
import { checkOptions, type OptionNames, type Size, toBytes } from "../errors/options.js";
import { Cache } from "../cache/index.js";
import { type Duration, milliseconds } from "../cache/duration.js";
import { toBase64 } from "../resp/bytes.js";
import type { Cachelet, AsyncClient } from "../index.js";
import type { Database } from "./hono-session.js";

export type { Duration } from "../cache/duration.js";
export { type Database, session, type Session, type SessionEnv, type SessionOptions } from "./hono-session.js";

/** How responses are kept. */
export interface ResponseCacheOptions {
  /** How long a response is good that does not say so itself, by `max-age` or `s-maxage`; a minute by default. */
  ttl?: Duration;
  /** Request headers that responses depend on: there is one response for each of their values. One with another `Vary` is not kept. */
  vary?: string | readonly string[];
  /** Set on responses that have none. */
  cacheControl?: string;
  /** Which responses are kept; those of status 200 by default. */
  cacheableStatusCodes?: readonly number[];
  /** What a response is kept under; its URL by default. */
  keyGenerator?: (c: Context) => string | Promise<string>;
  /** What `createCache(db, { prefix }).deleteByTag()` ends responses by. */
  tags?: readonly string[] | ((c: Context) => readonly string[]);
  /** What the keys begin with; `hono:cache:` by default. */
  prefix?: string;
  /** Maximum size of a cached response, in bytes or as a string such as `"256kb"`. Default: 1 MiB. */
  maxBytes?: Size;
  /** Told of errors of the database, without which every request is answered anew. */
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
  onError: 1,
};

/** A response as it is kept. */
interface Kept {
  status: number;
  headers: [name: string, value: string][];
  /** Its text, or bytes in base64. */
  body: string;
  isBytes: boolean;
  /** When it was made. */
  at: number;
}

/** What is in a header's list of words. */
const words = (value: string | readonly string[] | null | undefined): string[] =>
  (typeof value === "string" ? value.split(",") : (value ?? []))
    .map((word) => word.trim().toLowerCase())
    .filter(Boolean);

/** Has a promise go on behind the response; only Workers have to be told. */
function inBackground(c: Context, work: Promise<unknown>): void {
  try {
    c.executionCtx.waitUntil(work);
  } catch {
    // There is no such context.
  }
}

/** How long a response says that a shared cache may give it out, in milliseconds. */
function lifetime(headers: Headers): number | undefined {
  const control = headers.get("cache-control") ?? "";
  const [, seconds] = /\bs-maxage="?(\d+)/i.exec(control) ?? /\bmax-age="?(\d+)/i.exec(control) ?? [];
  return seconds === undefined ? undefined : Number(seconds) * 1000;
}

/** A body, unless it is too long. */
async function read(response: Response, limit: number): Promise<Uint8Array | undefined> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  const reader = response.body?.getReader();
  for (let part = await reader?.read(); part && !part.done; part = await reader!.read()) {
    size += part.value.length;
    if (size > limit) {
      reader!.cancel().catch(() => {});
      return undefined;
    }
    chunks.push(part.value);
  }
  const whole = new Uint8Array(size);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}

function textOf(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** A kept response, with its age: who keeps it further subtracts that. */
function response({ status, headers, body, isBytes, at }: Kept): Response {
  const content = isBytes ? Uint8Array.from(atob(body), (char) => char.charCodeAt(0)) : body;
  // Some have no body, and may have none.
  const again = new Response(content.length > 0 ? content : null, { status, headers });
  again.headers.set("Age", String(Math.max(Math.floor((Date.now() - at) / 1000), 0)));
  return again;
}

/**
 * Keeps the responses to GET requests, by the rules of Hono's own cache middleware: not those to requests with `Authorization`, that set a
 * cookie, or whose `Cache-Control` has `private`, `no-store` or `no-cache`. Nor those for which a session was looked at.
 *
 * ```js
 * app.get("/posts/*", cache(db, { ttl: "5m" }));
 * ```
 */
export function cache(db: Database, options: ResponseCacheOptions = {}): MiddlewareHandler {
  checkOptions("cache", options, CACHE_OPTIONS);
  const {
    ttl = "1m",
    prefix = "hono:cache:",
    cacheControl,
    cacheableStatusCodes = [200],
    keyGenerator,
    tags,
    onError,
  } = options;
  const maxBytes = toBytes("maxBytes", options.maxBytes === undefined ? 1 << 20 : options.maxBytes);
  milliseconds(ttl, "ttl");
  const vary = words(options.vary);
  if (vary.includes("*"))
    throw new RangeError(
      'vary cannot contain "*" because such responses are not cacheable. List request header names instead',
    );
  const made = (db: Cachelet | AsyncClient) => new Cache(db, { prefix, ...(onError && { onError }) });
  const shared = typeof db === "function" ? undefined : made(db);

  /** Whether the response is the same for all who ask with the same headers. */
  function isForAll(c: Context): boolean {
    const { headers, status } = c.res;
    if (
      !cacheableStatusCodes.includes(status) ||
      headers.has("Set-Cookie") ||
      (c.get("session") as { isUsed?: boolean } | undefined)?.isUsed
    )
      return false;
    if (/(?:^|,)\s*(?:private|no-store|no-cache)\s*(?:[=,]|$)/i.test(headers.get("Cache-Control") ?? "")) return false;
    // Events go on for as long as somebody listens.
    if (/^text\/event-stream/i.test(headers.get("Content-Type") ?? "")) return false;
    const depends = words(headers.get("Vary"));
    if (headers.has("Content-Encoding")) depends.push("accept-encoding");
    return depends.every((name) => vary.includes(name));
  }

  return async function cache(c, next) {
    if (c.req.method !== "GET" || c.req.raw.headers.has("Authorization")) return next();
    const key = JSON.stringify([
      keyGenerator ? await keyGenerator(c) : c.req.url,
      ...vary.map((name) => c.req.raw.headers.get(name) ?? ""),
    ]);
    let keep: ((value: Kept) => Promise<void>) | undefined;
    try {
      const store = shared ?? made((db as (c: Context) => Cachelet | AsyncClient)(c));
      const kept = await store.get<Kept>(key);
      if (kept) return response(kept);
      const life = ({ headers }: Kept) => lifetime(new Headers(headers)) ?? ttl;
      keep = await store.begin<Kept>(key, { ttl: life, tags: typeof tags === "function" ? tags(c) : (tags ?? []) });
    } catch (error) {
      onError?.(error, key);
    }
    await next();
    if (cacheControl && !c.res.headers.has("Cache-Control")) c.header("Cache-Control", cacheControl);
    const others = vary.filter((name) => !words(c.res.headers.get("Vary")).includes(name));
    if (others.length > 0) c.header("Vary", others.join(", "), { append: true });
    if (!keep || !isForAll(c) || lifetime(c.res.headers) === 0) return;
    const { status } = c.res;
    const headers = [...c.res.headers];
    const at = Date.now();
    const copy = c.res.clone();
    const keeping = async () => {
      const bytes = await read(copy, maxBytes);
      if (!bytes) return;
      const text = textOf(bytes);
      await keep({ status, headers, body: text ?? toBase64(bytes), isBytes: text === undefined, at });
    };
    inBackground(
      c,
      keeping().catch((error: unknown) => onError?.(error, key)),
    );
  };
}
