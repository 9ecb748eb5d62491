import type { RequestContext } from "../../database/requests.js";
import type { Duration } from "../../errors/duration.js";
import type { DataCenterCache } from "./options.js";
export interface DataCenterCacheOptions {
    timeout?: Duration;
}
export declare function dataCenterCache(ctx?: RequestContext, options?: DataCenterCacheOptions): DataCenterCache;
