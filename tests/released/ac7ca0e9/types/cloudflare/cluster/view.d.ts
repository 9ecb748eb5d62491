import type { Args, Endpoint } from "../../client/core/endpoint.js";
import type { ReplyError } from "../../errors/index.js";
import { type ClusterName, type MemberCalls, type ObjectNamespace } from "./peers.js";
import type { Region } from "./regions.js";
import { type SlotTable } from "./table.js";
export interface ClusterCost {
    requests: number;
    commands: number;
}
export interface Replicas {
    readonly region: Region;
    readonly maxStale: number;
}
declare class Known {
    table: SlotTable;
    owners: Uint16Array;
    shards: readonly number[];
    changes: number;
    layout: number;
    rewinds: number;
    readonly bypassUntil: Map<number, number>;
    constructor(shards: number);
    learn(table: SlotTable | undefined, assumed?: SlotTable): void;
}
export declare class View {
    readonly namespace: ObjectNamespace;
    readonly cluster: ClusterName;
    readonly commandTimeout: number;
    readonly replicas?: Replicas | undefined;
    readonly cost: ClusterCost;
    readonly known: Known;
    constructor(namespace: ObjectNamespace, cluster: ClusterName, commandTimeout: number, replicas?: Replicas | undefined, cost?: ClusterCost);
    fork(): View;
    writing<T>(shard: number, request: Promise<T>): Promise<T>;
    isAhead(shard: number): boolean;
    isUnreplicated(shard: number): boolean;
    ask<M extends "table" | "reshard" | "progress">(call: M, ...args: Parameters<MemberCalls[M]>): ReturnType<MemberCalls[M]>;
    refresh(): Promise<SlotTable>;
    get isUnconfirmed(): boolean;
    confirmRouting(): Promise<void>;
    isRedirect(error: ReplyError, shard: number, slot: number): Promise<boolean>;
    endpoint(shard: number, options: ShardOptions): Endpoint;
    subscription(args: Args): Endpoint;
}
export interface ShardOptions {
    readonly onReplyBytes?: ((bytes: number) => void) | undefined;
    readonly resp2?: boolean;
    readonly replicas?: Replicas | undefined;
    readonly slots?: readonly number[] | "all";
}
export {};
