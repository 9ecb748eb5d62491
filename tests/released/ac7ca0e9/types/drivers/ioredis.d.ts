import type { Cluster as ClusterClient, Redis as Client, RedisOptions } from "ioredis";
import { Cachelet } from "cachelet";
import { type Connector } from "./ioredis-connector.js";
import type { MockOptions } from "./ioredis-mock.js";
export * from "ioredis/built/index.js";
export { type LocalServer, serverAt } from "./server.js";
export declare function connectionTo(db: Cachelet): {
    Connector: Connector;
};
type WithMockOptions = RedisOptions & MockOptions & ({
    data: object;
} | {
    notifyKeyspaceEvents: string;
});
interface MockConstructor {
    new (options: WithMockOptions): Client;
    new (address: string | number, options: WithMockOptions): Client;
    new (port: number, host: string, options: WithMockOptions): Client;
}
export declare const Redis: MockConstructor & typeof Client;
export type Redis = Client;
export default Redis;
export declare const Cluster: typeof ClusterClient;
export type Cluster = ClusterClient;
