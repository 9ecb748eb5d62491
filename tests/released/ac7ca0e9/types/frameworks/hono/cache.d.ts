import type { Context, MiddlewareHandler } from "hono";
import { type Duration } from "../../errors/duration.js";
import { type Size } from "../../errors/options.js";
import { type Database } from "./context.js";
export interface ResponseCacheOptions {
    ttl?: Duration;
    vary?: string | readonly string[];
    cacheControl?: string;
    cacheableStatusCodes?: readonly number[];
    keyGenerator?: (c: Context) => string | Promise<string>;
    tags?: readonly string[] | ((c: Context) => readonly string[]);
    prefix?: string;
    maxBytes?: Size;
    timeout?: Duration;
    onError?: (error: unknown, key: string) => void;
}
export declare function cache(db: Database, options?: ResponseCacheOptions): MiddlewareHandler;
