import type { OpenNextCache, OpenNextCacheOptions } from "./types.js";
export declare function openNextCache(options?: OpenNextCacheOptions): OpenNextCache;
export declare function createOverrides(identity: string, options: OpenNextCacheOptions): OpenNextCache;
