import { type Context, type Found, type Site, type Value } from "./next/build.js";
import { type Durations } from "./next/entries.js";
import { type Database, type NextCacheOptions } from "./next/store.js";
export type { Duration } from "../errors/duration.js";
export type { Database, NextCacheOptions } from "./next/store.js";
export interface ResponseHandler {
    get(key: string, context?: Context): Promise<Found | null>;
    set(key: string, value: Value | null, context?: Context): Promise<void>;
    revalidateTag(tags: string | string[], durations?: Durations): Promise<void>;
    resetRequestCache(): void;
}
interface Entry {
    value: ReadableStream<Uint8Array>;
    tags: string[];
    stale: number;
    timestamp: number;
    expire: number;
    revalidate: number;
}
export declare function cacheHandler(database: Database, options?: NextCacheOptions): new (site?: Site) => ResponseHandler;
export declare function directiveHandler(database: Database, options?: NextCacheOptions): {
    get(key: string, softTags?: string[]): Promise<Entry | undefined>;
    set(key: string, entry: Promise<Entry>): Promise<void>;
    refreshTags(): Promise<void>;
    getExpiration: () => Promise<number>;
    updateTags: (tags: string[], durations?: Durations) => Promise<void>;
};
