import { Cachelet } from "cachelet";
import { Portable } from "cachelet";
import { type Duration } from "./duration.js";
export type { Duration } from "./duration.js";
export interface EntryOptions<T = unknown> {
    ttl?: Duration | ((value: T) => Duration);
    stale?: Duration;
    jitter?: number;
    tags?: readonly string[];
}
export interface CacheOptions extends EntryOptions {
    prefix?: string;
    serialize?: (value: unknown) => string;
    deserialize?: (text: string) => unknown;
    lockTtl?: Duration;
    loadTimeout?: Duration;
    onError?: (error: unknown, key: string) => void;
    waitUntil?: (load: Promise<unknown>) => void;
}
export interface CacheStats {
    hits: number;
    stale: number;
    misses: number;
    loads: number;
    errors: number;
}
export declare class Cache {
    constructor(db: Cachelet | Portable, options: CacheOptions);
    get stats(): CacheStats;
    wrap<T>(key: string, load: () => T | Promise<T>, options?: EntryOptions<T> | Duration): Promise<T>;
    get<T = unknown>(key: string): Promise<T | undefined>;
    set<T>(key: string, value: T, options?: EntryOptions<T> | Duration): Promise<void>;
    begin<T>(key: string, options?: EntryOptions<T> | Duration): Promise<(value: T) => Promise<void>>;
    delete(...keys: string[]): Promise<void>;
    deleteByTag(...tags: string[]): Promise<void>;
    clear(): Promise<void>;
}
export declare function createCache(db: Cachelet | Portable, options?: CacheOptions): Cache;
