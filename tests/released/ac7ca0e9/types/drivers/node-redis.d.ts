import type * as redis from "redis";
import { Cachelet } from "cachelet";
export * from "redis/dist/index.js";
export { type LocalServer, serverAt } from "./server.js";
export declare function connectionTo(db: Cachelet): {
    socket: {
        path: string;
        tls: false;
    };
};
export declare const createClient: typeof redis.createClient;
export declare const createClientPool: typeof redis.createClientPool;
export declare const createCluster: typeof redis.createCluster;
export declare const createSentinel: typeof redis.createSentinel;
declare const _default: typeof redis;
export default _default;
