import type { MiddlewareHandler } from "hono";
import { type Duration } from "../../errors/duration.js";
import { type Database } from "./context.js";
import { Session } from "./session.js";
export interface SessionOptions {
    ttl?: Duration;
    cookie?: string;
    path?: string;
    domain?: string;
    sameSite?: "Strict" | "Lax" | "None";
    secure?: boolean;
    prefix?: string;
    timeout?: Duration;
}
export interface SessionEnv {
    Variables: {
        session: import("cachelet/hono").Session;
    };
}
export declare function session(db: Database, options?: SessionOptions): MiddlewareHandler<SessionEnv>;
