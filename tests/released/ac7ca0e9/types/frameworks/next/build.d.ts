import { AsyncClient } from "cachelet";
import { type Entries } from "./entries.js";
import { type Freshness } from "./journal.js";
export interface CacheControl {
    revalidate: number | false;
    expire?: number | undefined;
}
export interface Value {
    kind: string;
    headers?: Record<string, unknown>;
    tags?: string[];
}
export interface Context {
    kind?: string;
    fetchCache?: boolean;
    isFallback?: boolean;
    tags?: string[];
    softTags?: string[];
    cacheControl?: CacheControl;
}
export interface Found {
    lastModified: number;
    value: Value | null;
    cacheControl?: CacheControl | undefined;
}
export interface Site {
    fs?: {
        readFileSync(path: string, encoding: "utf8"): string;
        stat?(path: string): Promise<{
            mtime: Date;
        }>;
    };
    serverDistDir?: string;
    dev?: boolean;
    _requestHeaders?: Record<string, unknown>;
}
export declare const isBuilding: () => boolean;
export declare function buildIdOf({ fs, serverDistDir, dev }: Site): string | undefined;
export declare class Build {
    readonly id: string;
    constructor(id: string, site: Site, entries: Entries);
    ownTag(key: string): string;
    isOldNext(): Promise<boolean>;
    isOnDemand({ _requestHeaders }: Site): Promise<boolean>;
    read(key: string, context: Context): Promise<Found | undefined>;
    writeFetch(key: string, value: Value | null, context: Context): Promise<void>;
    judge(db: AsyncClient, key: string, listed: readonly string[]): Promise<Freshness | "unknown">;
    isOutdated(key: string, tags: readonly string[]): Promise<boolean>;
    markOutdated(key: string): void;
    isReplaced(key: string): boolean;
    register(db: AsyncClient): Promise<void>;
}
