import { type Duration } from "../cache/duration.js";
import { Cachelet } from "cachelet";
import { Portable } from "cachelet";
export type { Duration } from "../cache/duration.js";
export type Database = Cachelet | Portable | (() => Cachelet | Portable | Promise<Cachelet | Portable>);
export interface NextCacheOptions {
    prefix?: string;
    ttl?: Duration;
    timeout?: Duration;
    onError?: (error: unknown) => void;
}
interface CacheControl {
    revalidate: number | false;
    expire?: number | undefined;
}
interface Value {
    kind: string;
    headers?: Record<string, unknown>;
    tags?: string[];
}
interface About {
    kind?: string;
    fetchCache?: boolean;
    tags?: string[];
    softTags?: string[];
    cacheControl?: CacheControl;
}
interface Found {
    lastModified: number;
    value: Value | null;
    cacheControl?: CacheControl | undefined;
}
interface Site {
    fs?: {
        readFileSync(path: string, encoding: "utf8"): string;
    };
    serverDistDir?: string;
}
interface Entry {
    value: ReadableStream<Uint8Array>;
    tags: string[];
    stale: number;
    timestamp: number;
    expire: number;
    revalidate: number;
}
interface Durations {
    expire?: number;
}
export interface ResponseHandler {
    get(key: string, about?: About): Promise<Found | null>;
    set(key: string, value: Value | null, about?: About): Promise<void>;
    revalidateTag(tags: string | string[], durations?: Durations): Promise<void>;
    resetRequestCache(): void;
}
export declare function cacheHandler(database: Database, options?: NextCacheOptions): new (site?: Site) => ResponseHandler;
export declare function directiveHandler(database: Database, options?: NextCacheOptions): {
    get(key: string, softTags?: string[]): Promise<Entry | undefined>;
    set(key: string, entry: Promise<Entry>): Promise<void>;
    refreshTags(): Promise<void>;
    getExpiration: () => Promise<number>;
    updateTags: (tags: string[], durations?: Durations) => Promise<void>;
};
