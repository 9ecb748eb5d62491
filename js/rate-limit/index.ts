// `cachelet/rate-limit`: sliding windows, fixed windows and token buckets, on any client that runs scripts.
import type { AsyncClient, Cachelet } from "../index.js";
import { RateLimiter } from "./limiter.js";
import { type RateLimiterOptions, settingsOf } from "./options.js";

export type { Duration } from "../errors/duration.js";
export { connectingIp, ipKey } from "./address.js";
export type { CostOptions, LimitStatus, RateLimiter, RateLimitResult } from "./limiter.js";
export type { Limit, RateLimiterOptions } from "./options.js";

/**
 * Creates a rate limiter. Limiters with the same prefix and limits share their counters, so a Worker can create one for
 * each request.
 *
 * @example
 * const limiter = rateLimiter(db, { limit: 100, window: "1m" });
 * const { allowed, remaining, retryAfter } = await limiter.limit(userId);
 */
export function rateLimiter(db: Cachelet | AsyncClient, options: RateLimiterOptions): RateLimiter {
  return new RateLimiter(db, settingsOf("rateLimiter", options));
}
