import type { Context, MiddlewareHandler } from "hono";
import { type Duration } from "../cache/duration.js";
import type { Database } from "./hono-session.js";
export type { Duration } from "../cache/duration.js";
export { type Database, session, type Session, type SessionEnv, type SessionOptions } from "./hono-session.js";
export interface ResponseCacheOptions {
    ttl?: Duration;
    vary?: string | readonly string[];
    cacheControl?: string;
    cacheableStatusCodes?: readonly number[];
    keyGenerator?: (c: Context) => string | Promise<string>;
    tags?: readonly string[] | ((c: Context) => readonly string[]);
    prefix?: string;
    maxBytes?: number;
    onError?: (error: unknown, key: string) => void;
}
export declare function cache(db: Database, options?: ResponseCacheOptions): MiddlewareHandler;
