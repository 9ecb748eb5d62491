import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { Cache } from "cachelet/cache";
import { type CacheOptions } from "./options.js";
export * from "./index.js";
export declare function createCache(db: Cachelet | AsyncClient, options?: CacheOptions): Cache;
