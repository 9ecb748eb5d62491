// The rate limit middleware.
import type { Context, MiddlewareHandler } from "hono";
import { isWorkers } from "../../database/requests.js";
import { ipKey } from "../../rate-limit/address.js";
import { RateLimiter, type RateLimitResult } from "../../rate-limit/limiter.js";
import { checkAmount, type RateLimiterOptions, settingsOf } from "../../rate-limit/options.js";
import { type Database, editableHeaders } from "./context.js";
import { clientSource } from "./database.js";

/** Options of {@link rateLimit}, which include those of `rateLimiter()`. */
export type RateLimitOptions = RateLimiterOptions & {
  /** Returns the identifier. Default: `ipKey()` of the visitor's address, which behind a reverse proxy is the proxy's. */
  keyGenerator?: (c: Context) => string | number | Promise<string | number>;
  /** How much quota a request takes. Default: 1. */
  cost?: number | ((c: Context) => number | Promise<number>);
  /** Creates the response to a refused request. The middleware sets the default status, and adds its headers. */
  onRefused?: (c: Context, result: RateLimitResult) => Response | Promise<Response>;
};

/** The `c.env` of `@hono/node-server` and of `Deno.serve()`. */
interface ServerBindings {
  incoming?: { socket?: { remoteAddress?: string } };
  remoteAddr?: { hostname?: string };
}

function visitorKey(c: Context): string {
  // Cloudflare sets this header. On any other platform, the visitor could choose it.
  if (isWorkers) return ipKey(c.req.header("CF-Connecting-IP"));
  const { incoming, remoteAddr } = (c.env ?? {}) as ServerBindings;
  return ipKey(incoming?.socket?.remoteAddress ?? remoteAddr?.hostname);
}

const refuse = (c: Context, { failure }: RateLimitResult): Response =>
  c.text(failure ? "Service unavailable\n" : "Too many requests\n");

/** The RateLimit fields are lists, so several middleware can each append their limits. */
function addHeaders(headers: Headers, { allowed, retryAfter, limits }: RateLimitResult): void {
  for (const { limit, window, remaining, refillAfter } of limits) {
    const name = `"${limit}-in-${window}s"`;
    headers.append("RateLimit-Policy", `${name};q=${limit};w=${Math.ceil(window)}`);
    headers.append("RateLimit", `${name};r=${remaining};t=${Math.ceil(refillAfter)}`);
  }
  if (!allowed && retryAfter < Infinity) headers.set("Retry-After", String(Math.ceil(retryAfter)));
}

/**
 * Limits requests, by default per IP address. A refused request gets status 429 and `Retry-After`, and responses get the
 * `RateLimit` and `RateLimit-Policy` headers.
 *
 * @example
 * app.use("/api/*", rateLimit(db, { limit: 100, window: "1m" }));
 */
export function rateLimit(db: Database, options: RateLimitOptions): MiddlewareHandler {
  const { keyGenerator = visitorKey, cost = 1, onRefused = refuse, ...limiterOptions } = { ...options };
  const settings = settingsOf("rateLimit", limiterOptions);
  const clientOf = clientSource("rateLimit", db);
  if (typeof cost !== "function") checkAmount("cost", cost);
  return async (c, next) => {
    const limiter = new RateLimiter(clientOf(c), settings);
    const id = await keyGenerator(c);
    const result = await limiter.limit(id, { cost: typeof cost === "function" ? await cost(c) : cost });
    if (result.allowed) await next();
    else {
      c.status(result.failure ? 503 : 429);
      c.res = await onRefused(c, result);
    }
    // An upgrade response cannot be copied, and a missing response is for Hono to report.
    if (c.finalized && c.res.status !== 101) addHeaders(editableHeaders(c), result);
  };
}
