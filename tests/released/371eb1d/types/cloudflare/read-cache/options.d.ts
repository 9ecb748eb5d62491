import { type Size } from "../../errors/options.js";
export interface ReadCacheOptions {
    maxStale: number;
    maxBytes?: Size;
}
export interface ReadCacheLimits {
    readonly maxStale: number;
    readonly maxBytes: number;
}
export declare function readCacheLimits(options: ReadCacheOptions | undefined): ReadCacheLimits | undefined;
