import type { Arg } from "../../engine/types.js";
import type { CacheletStub } from "../durable-object-client.js";
import { type ClusterName, type MemberCalls, type ObjectNamespace } from "./member.js";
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
    constructor(shards: number);
    learn(table: SlotTable | undefined): void;
}
export declare class View {
    readonly namespace: ObjectNamespace;
    readonly cluster: ClusterName;
    readonly replicas?: Replicas | undefined;
    readonly cost: ClusterCost;
    readonly known: Known;
    constructor(namespace: ObjectNamespace, cluster: ClusterName, replicas?: Replicas | undefined);
    writing<T>(shard: number, request: Promise<T>): Promise<T>;
    isAhead(shard: number): boolean;
    ask<M extends "table" | "reshard" | "progress">(call: M, ...args: Parameters<MemberCalls[M]>): ReturnType<MemberCalls[M]>;
    refresh(): Promise<void>;
}
export declare class ShardStub implements CacheletStub {
    readonly view: View;
    readonly index: number;
    readonly resp2: boolean;
    readonly replicas?: Replicas | undefined;
    constructor(view: View, index: number, resp2: boolean, replicas?: Replicas | undefined);
    execute(commands: readonly (readonly Arg[])[]): Promise<Uint8Array | ReadableStream<Uint8Array>>;
    attach(write: (bytes: Uint8Array) => void, ended: () => void): unknown;
    listen(slots: readonly number[] | undefined, write: (bytes: Uint8Array) => void, ended: () => void): unknown;
    durable(): Promise<void>;
}
export {};
