import type { Context, MiddlewareHandler } from "hono";
import { type Duration } from "../cache/duration.js";
import { Cachelet } from "cachelet";
import { Portable } from "cachelet";
export type Database = Cachelet | Portable | ((c: Context) => Cachelet | Portable);
export interface SessionOptions {
    ttl?: Duration;
    cookie?: string;
    path?: string;
    domain?: string;
    sameSite?: "Strict" | "Lax" | "None";
    secure?: boolean;
    prefix?: string;
}
export interface SessionEnv {
    Variables: {
        session: import("cachelet/hono").Session;
    };
}
export declare class Session {
    isUsed: boolean;
    get id(): string;
    get<T = any>(name: string): T | undefined;
    set(name: string, value: unknown): void;
    delete(name: string): void;
    regenerate(): void;
    destroy(): void;
}
export declare function session(db: Database, options?: SessionOptions): MiddlewareHandler<SessionEnv>;
