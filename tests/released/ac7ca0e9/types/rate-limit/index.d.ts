import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { RateLimiter } from "./limiter.js";
import { type RateLimiterOptions } from "./options.js";
export type { Duration } from "../errors/duration.js";
export { ipKey } from "./address.js";
export type { CostOptions, LimitStatus, RateLimiter, RateLimitResult } from "./limiter.js";
export type { Limit, RateLimiterOptions } from "./options.js";
export declare function rateLimiter(db: Cachelet | AsyncClient, options: RateLimiterOptions): RateLimiter;
