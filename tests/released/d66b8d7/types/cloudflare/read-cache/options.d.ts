import { type Size } from "../../errors/options.js";
import { type Duration } from "../../errors/duration.js";
export interface ReadCacheOptions {
    maxStale: Duration;
    maxBytes?: Size;
}
export interface ReadCacheLimits {
    readonly maxStale: number;
    readonly maxBytes: number;
}
export declare function readCacheLimits(options: ReadCacheOptions | undefined): ReadCacheLimits | undefined;
