import type { OptionNames } from "../errors/options.js";
import { type Duration } from "../errors/duration.js";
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
    timeout?: Duration;
    onError?: (error: unknown, key: string) => void;
    waitUntil?: (load: Promise<unknown>) => void;
}
export declare const ENTRY_OPTIONS: OptionNames<EntryOptions>;
export declare const CACHE_OPTIONS: OptionNames<CacheOptions>;
export declare function checkEntryOptions({ ttl, stale, jitter }: EntryOptions): void;
