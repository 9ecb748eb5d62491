import type { Connection, Transport } from "../../database/connection.js";
import { type Executor } from "../../client/portable.js";
import { Portable } from "cachelet";
import type { Reply } from "../../engine/resp.js";
import type { Arg } from "../../engine/types.js";
import { type Region } from "./regions.js";
import { type ClusterCost, View } from "./view.js";
export type { ClusterCost } from "./view.js";
export interface ClusterOptions {
    shards: number;
    name?: string;
    locationHint?: string;
    jurisdiction?: string;
    token?: string | null;
    readFrom?: Region | Request;
    maxStale?: number;
}
export interface ClusterStatus {
    epoch: number;
    isBusy: boolean;
    shards: {
        shard: number;
        slots: number;
        keys: number;
        memory: number;
    }[];
    moves: {
        from: number;
        to: number;
        slots: number;
        problem?: string;
    }[];
}
export declare class ClusterExecutor implements Executor {
    readonly database = 0;
    constructor(view: View, resp2?: boolean);
    run(args: readonly Arg[], binary: boolean): Promise<Reply>;
    batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
    connect(transport: Transport): Connection;
    arrived(): Promise<void>;
    whyEnded(): unknown;
    attend(): () => void;
    durable(): Promise<void>;
    client(): Executor;
    close(): Promise<void>;
}
export declare class Cluster extends Portable {
    fetch(request: Request): Promise<Response>;
    reshard(shards: number): Promise<void>;
    status(): Promise<ClusterStatus>;
    cost(): ClusterCost;
}
export declare function cluster(namespace: unknown, { shards, name, locationHint, jurisdiction, token, readFrom, maxStale }: ClusterOptions): Cluster;
