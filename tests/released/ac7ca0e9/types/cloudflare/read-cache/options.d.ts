import { type Size } from "../../errors/options.js";
import { type Duration } from "../../errors/duration.js";
export interface ReadCacheOptions {
    maxStale: Duration;
    maxBytes?: Size;
    shared?: DataCenterCache | undefined;
}
export interface DataCenterCache {
    readonly kind: "data-center";
}
export interface ReadCacheLimits {
    readonly maxStale: number;
    readonly maxBytes: number;
    readonly shared?: DataCenterCache | undefined;
}
export declare function readCacheLimits(options: ReadCacheOptions | undefined): ReadCacheLimits | undefined;
