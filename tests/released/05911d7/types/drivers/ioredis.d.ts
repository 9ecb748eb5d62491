import { Cluster as ClusterClient, Redis as Client } from "ioredis";
import { Cachelet } from "cachelet";
export * from "ioredis";
export { type LocalServer, serverAt } from "./server.js";
type Connector = new (options: unknown) => never;
export declare function connectionTo(db: Cachelet): {
    Connector: Connector;
};
export declare const Redis: typeof Client;
export type Redis = Client;
export default Redis;
export declare const Cluster: typeof ClusterClient;
export type Cluster = ClusterClient;
