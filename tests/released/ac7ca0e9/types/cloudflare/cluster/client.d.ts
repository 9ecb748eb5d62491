import { AsyncClient } from "cachelet";
import { type ReadCacheOptions } from "../read-cache/options.js";
import { type Region } from "./regions.js";
import { type ClusterCost } from "./view.js";
import { type Duration } from "../../errors/duration.js";
export type { ClusterCost } from "./view.js";
export interface ClusterOptions {
    shards: number;
    name?: string;
    locationHint?: string;
    jurisdiction?: string;
    token?: string | null;
    readFrom?: Region | Request;
    maxStale?: Duration;
    commandTimeout?: Duration;
    ratelimitPrefix?: string;
    readCache?: ReadCacheOptions;
}
export interface ClusterStatus {
    epoch: number;
    isBusy: boolean;
    shards: {
        shard: number;
        slots: number;
        keys: number;
        memory: number;
        usedMemory?: number;
    }[];
    moves: {
        from: number;
        to: number;
        slots: number;
        problem?: string;
    }[];
    failure?: {
        shards: number;
        reason: string;
    };
    problem?: string;
}
export declare class Cluster extends AsyncClient {
    fetch(request: Request): Promise<Response>;
    reshard(shards: number): Promise<void>;
    status(): Promise<ClusterStatus>;
    cost(): ClusterCost;
}
export declare function cluster(namespace: unknown, options: ClusterOptions): Cluster;
