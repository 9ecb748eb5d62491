export { cacheletClient, type CacheletStub, type ObjectClientOptions } from "./client.js";
export { cluster, type Cluster, type ClusterCost, type ClusterOptions, type ClusterStatus } from "./cluster/client.js";
export type { Region } from "./cluster/regions.js";
export type { ReadCacheOptions } from "./read-cache/options.js";
export { ClosedError, InterruptedError, ReplyError } from "../errors/index.js";
