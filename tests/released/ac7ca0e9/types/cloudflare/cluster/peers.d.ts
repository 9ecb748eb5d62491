import type { Revocation } from "../../http/scoped/revocation.js";
import type { Arg } from "../../resp/codec.js";
import { type RpcReplies, type StubOptions } from "../rpc.js";
import type { ReshardFailure, Wake } from "./map.js";
import type { Report } from "./map-recovery.js";
import type { Region } from "./regions.js";
import type { Position, Update } from "./replica.js";
import type { Batch, Pull } from "./shard.js";
import type { SlotTable } from "./table.js";
import type { WitnessRecord, WitnessUpdate } from "./witness.js";
export declare const CLUSTER_VERSION = 1;
export interface ClusterName {
    readonly name: string;
    readonly shards: number;
    readonly locationHint?: string | undefined;
    readonly jurisdiction?: string | undefined;
    readonly ratelimitPrefix?: string | undefined;
    readonly version?: number | undefined;
}
export interface ObjectId {
    readonly jurisdiction?: string | undefined;
    equals(other: unknown): boolean;
}
export interface ObjectNamespace {
    idFromName(name: string): ObjectId;
    idFromString(id: string): unknown;
    get(id: unknown, options?: StubOptions): unknown;
    jurisdiction(name: string): ObjectNamespace;
}
export interface Run {
    readonly commands: readonly (readonly Arg[])[];
    readonly epoch: number;
    readonly resp2: boolean;
}
export interface Ran {
    readonly replies: RpcReplies;
    readonly table?: SlotTable;
    readonly isPassedOn?: true;
    readonly isUnreplicated?: true;
}
export interface ShardFigures {
    readonly keys: number;
    readonly memory: number;
    readonly usedMemory?: number;
}
export interface Progress {
    readonly isBusy: boolean;
    readonly problems: [shard: number, why: string][];
    readonly failure?: ReshardFailure;
    readonly problem?: string;
}
export interface MemberCalls {
    run(index: number, run: Run, acceptsBare?: true): Promise<Ran | RpcReplies>;
    read(index: number, run: Run, region: Region, maxStale: number): Promise<Ran>;
    update(index: number, region: Region, position: Position): Promise<Update>;
    publish(index: number, epoch: number, messages: Uint8Array): Promise<void>;
    figures(index: number): Promise<ShardFigures & {
        readonly isRestored?: true;
    }>;
    learn(index: number, table: SlotTable): Promise<boolean>;
    take(index: number, table: SlotTable, move: number): Promise<number | undefined>;
    pull(index: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
    table(wake?: Wake): Promise<SlotTable>;
    report(index: number, sealBelow?: number): Promise<Report | undefined>;
    recheck(index: number): Promise<void>;
    revoke(revocation: Revocation): Promise<void>;
    witness(update?: WitnessUpdate): Promise<WitnessRecord | undefined>;
    fence(move: number, attempt: number): Promise<SlotTable>;
    reshard(shards: number): Promise<SlotTable>;
    progress(): Promise<Progress>;
}
export interface MemberStub {
    readonly id: unknown;
    cacheletCluster<M extends keyof MemberCalls>(cluster: ClusterName, call: M, ...args: Parameters<MemberCalls[M]>): ReturnType<MemberCalls[M]>;
    cacheletAttach(cluster: ClusterName, index: number, epoch: number, slots: readonly number[] | undefined, write: (bytes: Uint8Array, table?: SlotTable) => void, ended: () => void): unknown;
    fetch(request: Request): Promise<Response>;
    durable(): Promise<void>;
}
export declare function stubOf(namespace: ObjectNamespace, cluster: ClusterName, which: number | "map" | "witness", { region, isRetry }?: {
    region?: Region | undefined;
    isRetry?: boolean | undefined;
}): MemberStub;
export declare function checkVersion(subject: "the caller" | "this object's stored state", version?: number): void;
export declare function checkRouting({ name, ratelimitPrefix }: ClusterName, table: SlotTable): void;
