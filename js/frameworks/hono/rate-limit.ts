// The rate limit middleware.
import type { Context, MiddlewareHandler } from "hono";
import { isWorkers } from "../../database/requests.js";
import { connectingIp, ipKey } from "../../rate-limit/address.js";
import { nameOf } from "../../rate-limit/identity.js";
import { RateLimiter, type RateLimitResult } from "../../rate-limit/limiter.js";
import { checkAmount, type RateLimiterOptions, settingsOf } from "../../rate-limit/options.js";
import { callerOf } from "./caller.js";
import { type Database, editableHeaders, stateOf } from "./context.js";
import { clientSource } from "./database.js";
import { claimCounter, endRegistration, registerCall } from "./rate-limit-calls.js";
import { rawEnv, rawRequest } from "./request-watch.js";

/** Options of {@link rateLimit}, which include those of `rateLimiter()`. */
export type RateLimitOptions = RateLimiterOptions & {
  /** Returns the identifier. Default: `ipKey()` of the visitor's address. It is required behind a reverse proxy. */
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

/** The results of `ipKey()` for loopback and private addresses. */
const PRIVATE_NETWORK = /^(?:10\.|127\.|192\.168\.|172\.(?:1[6-9]|2\d|3[01])\.|::\/|f[cd][\da-f]{2}:)/;

const PROXY_HEADERS = ["X-Forwarded-For", "X-Real-IP", "Forwarded"];

function visitorKey(c: Context): string {
  const { incoming, remoteAddr } = (rawEnv(c) ?? {}) as ServerBindings;
  // Cloudflare sets its headers. On any other platform, the visitor could choose them.
  const address = isWorkers ? connectingIp(rawRequest(c)) : (incoming?.socket?.remoteAddress ?? remoteAddr?.hostname);
  // A call of `app.request()` has no visitor.
  if (!address && c.req.url.startsWith("http://localhost/")) return "unknown";
  const key = ipKey(address);
  if (!isWorkers && PRIVATE_NETWORK.test(key) && PROXY_HEADERS.some((name) => c.req.header(name)))
    throw new TypeError(
      'rateLimit() is behind a reverse proxy, so all visitors would share one limit. Read a header that the proxy overwrites, as in keyGenerator: (c) => ipKey(c.req.header("X-Real-IP"))',
    );
  return key;
}

/** Whether a request was refused without a count, by `fallback: "refuse"`. */
const isUncounted = ({ limits }: RateLimitResult): boolean => limits.length === 0;

const refuse = (c: Context, result: RateLimitResult): Response =>
  c.text(isUncounted(result) ? "Service unavailable\n" : "Too many requests\n");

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
 * Two calls with equal limits each need a `prefix`, and throw without one.
 *
 * @example
 * app.use("/api/*", rateLimit(db, { limit: 100, window: "1m" }));
 */
export function rateLimit(db: Database, options: RateLimitOptions): MiddlewareHandler {
  const { keyGenerator = visitorKey, cost = 1, onRefused = refuse, ...limiterOptions } = { ...options };
  const settings = settingsOf("rateLimit", limiterOptions);
  const clientOf = clientSource("rateLimit", db);
  if (typeof cost !== "function") checkAmount("cost", cost);
  // Each call has its own function objects, so functions are compared by their source. The keyGenerator is left out,
  // because two of them can return the same identifier, such as 7 for a user and for an organization.
  const signature = nameOf(typeof db === "function" ? String(db) : db, settings.rules.join());
  const call = limiterOptions.prefix === undefined ? registerCall(callerOf(rateLimit), signature) : undefined;
  return async function middleware(c, next) {
    endRegistration();
    const limiter = new RateLimiter(clientOf(c), settings);
    const id = await keyGenerator(c);
    const admissions = (stateOf(c).admissions ??= []);
    const earlier = admissions.filter((admission) => admission.id === String(id));
    if (earlier.some((admission) => admission.middleware === middleware)) return next();

    const amount = typeof cost === "function" ? await cost(c) : cost;
    // Another call of rateLimit() may have charged the same counter. A fallback decides only for calls that have chosen it.
    const charge = [...limiter.scope, amount, settings.fallback];
    if (earlier.some((admission) => admission.charge.every((value, at) => value === charge[at]))) return next();

    if (call) claimCounter(call, limiter.counterName(id), c);
    const result = await limiter.limit(id, { cost: amount });
    if (result.allowed) {
      admissions.push({ middleware, id: String(id), charge: result.failure ? charge : charge.slice(0, -1) });
      await next();
    } else {
      c.status(isUncounted(result) ? 503 : 429);
      const response: Response | undefined = await onRefused(c, result);
      if (!response) throw new TypeError('onRefused must return a Response, as in (c) => c.text("Slow down")');
      c.res = response;
    }
    // An upgrade response cannot be copied, and a missing response is for Hono to report.
    if (c.finalized && c.res.status !== 101) addHeaders(editableHeaders(c), result);
  };
}
