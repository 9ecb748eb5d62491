import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { type Duration } from "../errors/duration.js";
import { type CacheOptions, type EntryOptions } from "./options.js";
export type { Duration } from "../errors/duration.js";
export type { CacheOptions, EntryOptions } from "./options.js";
export { betterAuthStorage, type BetterAuthStorage, type BetterAuthStorageOptions } from "./better-auth.js";
export { type LockOptions, withLock } from "./lock.js";
export interface CacheStats {
    hits: number;
    stale: number;
    misses: number;
    loads: number;
    errors: number;
}
export declare class Cache {
    constructor(db: Cachelet | AsyncClient, options: CacheOptions, defaultWaitUntil?: CacheOptions["waitUntil"]);
    get stats(): CacheStats;
    wrap<T>(key: string, load: () => T | Promise<T>, options?: EntryOptions<T> | Duration): Promise<T>;
    get<T = unknown>(key: string): Promise<T | undefined>;
    set<T>(key: string, value: T, options?: EntryOptions<T> | Duration): Promise<void>;
    begin<T>(key: string, options?: EntryOptions<T> | Duration): Promise<(value: T) => Promise<void>>;
    delete(...keys: string[]): Promise<void>;
    deleteByTag(...tags: string[]): Promise<void>;
    clear(): Promise<void>;
}
export declare function createCache(db: Cachelet | AsyncClient, options?: CacheOptions): Cache;
