import type { NextCacheOptions } from "../../frameworks/next/store.js";
import type { ReadCacheOptions } from "../read-cache/options.js";
export interface OpenNextCacheOptions extends Pick<NextCacheOptions, "timeout" | "onError"> {
    binding?: string;
    name?: string;
    locationHint?: string;
    readCache?: ReadCacheOptions;
    fallbackToBuild?: boolean;
}
export type CacheType = "cache" | "fetch" | "composable";
export type TagWrite = string | {
    tag: string;
    stale?: number | undefined;
    expire?: number | undefined;
};
export interface CacheResult {
    value: any;
    lastModified: number;
    shouldBypassTagCache: boolean;
}
export interface OpenNextCache {
    incrementalCache: {
        name: string;
        get(key: string, type?: CacheType): Promise<CacheResult | null>;
        set(key: string, value: object, type?: CacheType): Promise<void>;
        delete(key: string): Promise<void>;
    };
    tagCache: {
        name: string;
        mode: "nextMode";
        getLastRevalidated(tags: string[]): Promise<number>;
        hasBeenRevalidated(tags: string[], lastModified?: number): Promise<boolean>;
        isStale(tags: string[], lastModified?: number): Promise<boolean>;
        writeTags(tags: TagWrite[]): Promise<void>;
    };
}
