import type { Context, MiddlewareHandler } from "hono";
import { type RateLimitResult } from "../../rate-limit/limiter.js";
import { type RateLimiterOptions } from "../../rate-limit/options.js";
import { type Database } from "./context.js";
export type RateLimitOptions = RateLimiterOptions & {
    keyGenerator?: (c: Context) => string | number | Promise<string | number>;
    cost?: number | ((c: Context) => number | Promise<number>);
    onRefused?: (c: Context, result: RateLimitResult) => Response | Promise<Response>;
};
export declare function rateLimit(db: Database, options: RateLimitOptions): MiddlewareHandler;
