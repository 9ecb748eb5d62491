import { Instance } from "cachelet";
import type { Arg } from "../../engine/types.js";
import type { ObjectStorage } from "../../storage/durable-object.js";
import { type MapState } from "./map.js";
import type { Region } from "./regions.js";
import { type Position, type Update } from "./replica.js";
import { type Batch, type Pull, type ShardState } from "./shard.js";
import { type SlotTable } from "./table.js";
export interface ClusterName {
    readonly name: string;
    readonly shards: number;
    readonly locationHint?: string | undefined;
    readonly jurisdiction?: string | undefined;
}
export interface ObjectNamespace {
    idFromName(name: string): {
        equals(other: unknown): boolean;
    };
    idFromString(id: string): unknown;
    get(id: unknown, options?: {
        locationHint?: string;
    }): unknown;
    jurisdiction(name: string): ObjectNamespace;
}
export interface Run {
    readonly commands: readonly (readonly Arg[])[];
    readonly epoch: number;
    readonly resp2: boolean;
}
export interface Ran {
    readonly replies: Uint8Array | ReadableStream<Uint8Array>;
    readonly table?: SlotTable;
    readonly isPassedOn?: true;
}
export interface ShardFigures {
    readonly keys: number;
    readonly memory: number;
}
export interface Progress {
    readonly isBusy: boolean;
    readonly problems: [shard: number, why: string][];
}
export interface MemberCalls {
    run(index: number, run: Run): Promise<Ran>;
    read(index: number, run: Run, region: Region, maxStale: number): Promise<Ran>;
    update(index: number, region: Region, position: Position): Promise<Update>;
    figures(index: number): Promise<ShardFigures>;
    learn(index: number, table: SlotTable): Promise<boolean>;
    take(index: number, table: SlotTable, move: number): Promise<number | undefined>;
    pull(index: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
    table(): Promise<SlotTable>;
    fence(move: number, attempt: number): Promise<SlotTable>;
    reshard(shards: number): Promise<SlotTable>;
    progress(): Promise<Progress>;
}
export interface MemberStub {
    cacheletCluster<M extends keyof MemberCalls>(cluster: ClusterName, call: M, ...args: Parameters<MemberCalls[M]>): ReturnType<MemberCalls[M]>;
    cacheletAttach(cluster: ClusterName, index: number, epoch: number, slots: readonly number[] | undefined, write: (bytes: Uint8Array) => void, ended: () => void): unknown;
    durable(): Promise<void>;
}
export declare function stubOf(namespace: ObjectNamespace, cluster: ClusterName, which: number | "map", region?: Region): MemberStub;
export interface MemberHost {
    readonly storage: ObjectStorage;
    readonly env: unknown;
    readonly id: unknown;
    readonly instance: Instance;
    openInMemory(): Instance;
    run(commands: readonly (readonly Arg[])[], resp2: boolean): Promise<Uint8Array[]>;
    answer(replies: readonly Uint8Array[]): Uint8Array | ReadableStream<Uint8Array>;
    ringBy(at: number): void;
}
export interface Membership {
    readonly cluster: ClusterName;
    readonly map?: MapState;
    readonly shard?: ShardState;
}
export declare function membershipOf({ sql }: ObjectStorage): Membership | undefined;
export declare class Member implements MemberCalls {
    constructor(host: MemberHost, kept: Membership);
    run(index: number, { commands, epoch, resp2 }: Run): Promise<Ran>;
    read(index: number, run: Run, region: Region, maxStale: number): Promise<Ran>;
    update(index: number, region: Region, position: Position): Promise<Update>;
    attach(index: number, epoch: number, slots: readonly number[] | undefined, end: () => void): Promise<() => void>;
    figures(index: number): Promise<ShardFigures>;
    learn(index: number, table: SlotTable): Promise<boolean>;
    take(index: number, table: SlotTable, move: number): Promise<number | undefined>;
    pull(index: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
    table(): Promise<SlotTable>;
    fence(move: number, attempt: number): Promise<SlotTable>;
    reshard(shards: number): Promise<SlotTable>;
    progress(): Promise<Progress>;
    ring(): Promise<void>;
}
