import { AsyncClient } from "cachelet";
import { type ReadCacheOptions } from "./read-cache/options.js";
import type { Duration } from "../errors/duration.js";
export type { CacheletStub } from "./endpoint.js";
export interface ObjectClientOptions {
    commandTimeout?: Duration;
    locationHint?: string;
    readCache?: ReadCacheOptions;
}
export declare function cacheletClient(namespace: unknown, name: string | object, options?: ObjectClientOptions): AsyncClient;
export declare function cacheletClient(stub: unknown): AsyncClient;
