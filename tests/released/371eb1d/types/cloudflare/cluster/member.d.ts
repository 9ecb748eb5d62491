import { Connection } from "../../database/instance.js";
import { Instance } from "cachelet";
import type { Arg } from "../../engine/types.js";
import type { ObjectStorage } from "../../storage/durable-object.js";
import { type MapState } from "./map.js";
import { type ClusterName, type MemberCalls, type Progress, type ShardFigures } from "./peers.js";
import type { Region } from "./regions.js";
import { type Position, type Update } from "./replica.js";
import { type Batch, type Pull, type ShardState } from "./shard.js";
import { type SlotTable } from "./table.js";
export type { ClusterName, MemberCalls, ObjectNamespace } from "./peers.js";
export interface MemberHost {
    readonly storage: ObjectStorage;
    readonly env: unknown;
    readonly exports?: unknown;
    readonly id: unknown;
    readonly instance: Instance;
    openInMemory(): Instance;
    run(commands: readonly (readonly Arg[])[], resp2: boolean, stopsAt?: (reply: Uint8Array) => boolean): Promise<Uint8Array[]>;
    answer(replies: readonly Uint8Array[]): Uint8Array | ReadableStream<Uint8Array>;
    ringBy(at: number): void;
}
export interface Membership {
    readonly version?: number;
    readonly cluster: ClusterName;
    readonly map?: MapState;
    readonly shard?: ShardState;
}
export declare function membershipOf({ sql }: ObjectStorage): Membership | undefined;
export declare class Member implements Omit<MemberCalls, "run" | "read"> {
    constructor(host: MemberHost, kept: Membership);
    call(caller: ClusterName, name: keyof MemberCalls, args: unknown[]): Promise<unknown>;
    update(index: number, region: Region, position: Position): Promise<Update>;
    attach(index: number, epoch: number, slots: readonly number[] | undefined, end: () => void, caller: ClusterName): Promise<() => void>;
    pausedByHolds(session: Connection): Connection;
    tableUpdates(): () => SlotTable | undefined;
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
