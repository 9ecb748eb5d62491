// `cachelet/durable-object/client`: the clients of Durable Objects, for a Worker that does not contain the engine.
export { cacheletClient, type CacheletStub, type ObjectClientOptions } from "./client.js";
export { cluster, type Cluster, type ClusterCost, type ClusterOptions, type ClusterStatus } from "./cluster/client.js";
export type { Region } from "./cluster/regions.js";
export { openNextCache } from "./open-next/overrides.js";
export type { OpenNextCache, OpenNextCacheOptions } from "./open-next/types.js";
export type { DataCenterCache, ReadCacheOptions } from "./read-cache/options.js";
export { dataCenterCache, type DataCenterCacheOptions } from "./read-cache/shared-level.js";
export { regionalClient } from "./regional-client.js";
export { stripPrefix } from "./strip-prefix.js";
export { type SyncedClient, withSyncToken } from "./synced-client.js";
export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
