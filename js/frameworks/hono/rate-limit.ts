// The rate limit middleware.
import type { Context, MiddlewareHandler } from "hono";
import { isWorkers } from "../../database/requests.js";
import { connectingIp, ipKey } from "../../rate-limit/address.js";
import { RateLimiter, type RateLimitResult } from "../../rate-limit/limiter.js";
import { checkAmount, type RateLimiterOptions, settingsOf } from "../../rate-limit/options.js";
import { type Database, editableHeaders, stateOf } from "./context.js";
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
  // Cloudflare sets these headers. On any other platform, the visitor could choose them.
  if (isWorkers) return ipKey(connectingIp(c.req.raw));
  const { incoming, remoteAddr } = (c.env ?? {}) as ServerBindings;
  return ipKey(incoming?.socket?.remoteAddress ?? remoteAddr?.hostname);
}

const refuse = (c: Context, { failure }: RateLimitResult): Response =>
  c.text(failure ? "Service unavailable\n" : "Too many requests\n");

/** The largest integer of a structured field (RFC 9651). A parser rejects the whole header if it has a larger one. */
const MAX_FIELD_INTEGER = 999_999_999_999_999;

/** Returns a quoted name that no policy in the headers has yet, as the IETF's draft 12 requires. */
function policyName(headers: Headers, base: string): string {
  const policies = headers.get("RateLimit-Policy") ?? "";
  let name = `"${base}"`;
  for (let number = 2; policies.includes(name); number++) name = `"${base}-${number}"`;
  return name;
}

/**
 * The RateLimit fields are lists, so several middleware can each append their limits. The IETF's draft 12 renamed `r`
 * and `t` to `a` and `w`. Clients ignore unknown parameters, so both pairs are sent.
 */
function addHeaders(headers: Headers, { allowed, retryAfter, limits }: RateLimitResult): void {
  for (const { limit, window, remaining, refillAfter } of limits) {
    const name = policyName(headers, `${limit}-in-${window}s`);
    const available = Math.min(remaining, MAX_FIELD_INTEGER);
    const seconds = Math.ceil(refillAfter);
    headers.append("RateLimit-Policy", `${name};q=${Math.min(limit, MAX_FIELD_INTEGER)};w=${Math.ceil(window)}`);
    headers.append("RateLimit", `${name};r=${available};t=${seconds};a=${available};w=${seconds}`);
  }
  if (!allowed && retryAfter < Infinity) headers.set("Retry-After", String(Math.ceil(retryAfter)));
}

/**
 * Limits requests, by default per IP address. A refused request gets status 429 and `Retry-After`, and responses get the
 * `RateLimit` and `RateLimit-Policy` headers. A request counts once, even if it matches several of the middleware's paths.
 *
 * @example
 * app.use("/api/*", rateLimit(db, { limit: 100, window: "1m" }));
 */
export function rateLimit(db: Database, options: RateLimitOptions): MiddlewareHandler {
  const { keyGenerator = visitorKey, cost = 1, onRefused = refuse, ...limiterOptions } = { ...options };
  const settings = settingsOf("rateLimit", limiterOptions);
  const clientOf = clientSource("rateLimit", db);
  if (typeof cost !== "function") checkAmount("cost", cost);
  return async function middleware(c, next) {
    const limiter = new RateLimiter(clientOf(c), settings);
    const id = await keyGenerator(c);
    const admissions = (stateOf(c).admissions ??= []);
    const earlier = admissions.filter((admission) => admission.id === String(id));
    if (earlier.some((admission) => admission.middleware === middleware)) return next();

    const amount = typeof cost === "function" ? await cost(c) : cost;
    // Another call of rateLimit() with the same options uses the same counter.
    const charge = [...limiter.scope, amount];
    if (earlier.some((admission) => admission.charge?.every((value, at) => value === charge[at]))) return next();

    const result = await limiter.limit(id, { cost: amount });
    if (result.allowed) {
      admissions.push({ middleware, id: String(id), charge: result.failure ? undefined : charge });
      await next();
    } else {
      c.status(result.failure ? 503 : 429);
      c.res = await onRefused(c, result);
    }
    // An upgrade response cannot be copied, and a missing response is for Hono to report.
    if (c.finalized && c.res.status !== 101) addHeaders(editableHeaders(c), result);
  };
}
