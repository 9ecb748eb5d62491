import { Connection } from "../../database/instance.js";
import { Instance } from "cachelet";
import type { ScopedHub } from "../../http/scoped/hub.js";
import type { Revocation } from "../../http/scoped/revocation.js";
import type { ObjectStorage } from "../../storage/durable-object.js";
import { type MapState, type Wake } from "./map.js";
import type { Report } from "./map-recovery.js";
import { type ClusterName, type MemberCalls, type Progress } from "./peers.js";
import type { Region } from "./regions.js";
import { type Position, type Update } from "./replica.js";
import { type Batch, type Pull, type ShardState } from "./shard.js";
import { type BatchHost } from "./shard-batches.js";
import { type SlotTable } from "./table.js";
import { type WitnessRecord, type WitnessUpdate } from "./witness.js";
export type { ClusterName, MemberCalls, ObjectNamespace } from "./peers.js";
export interface MemberHost extends BatchHost {
    readonly storage: ObjectStorage;
    readonly env: unknown;
    readonly exports?: unknown;
    readonly id: unknown;
    readonly instance: Instance;
    readonly scoped: ScopedHub;
    openInMemory(): Instance;
    ringBy(at: number): void;
}
export interface Membership {
    readonly version?: number;
    readonly cluster: ClusterName;
    readonly map?: MapState;
    readonly shard?: ShardState;
    readonly witness?: WitnessRecord;
}
export declare function membershipOf({ sql }: ObjectStorage): Membership | undefined;
export declare class Member implements Omit<MemberCalls, "run" | "read"> {
    constructor(host: MemberHost, stored: Membership);
    call(caller: ClusterName, name: keyof MemberCalls, args: unknown[]): Promise<unknown>;
    checkTable(epoch?: number): Promise<void> | undefined;
    ownsSlot(slot: number): boolean;
    get hold(): Promise<void> | undefined;
    update(index: number, region: Region, position: Position): Promise<Update>;
    publish(index: number, epoch: number, messages: Uint8Array): Promise<void>;
    attach(index: number, epoch: number, slots: readonly number[] | undefined, end: () => void, caller: ClusterName): Promise<() => void>;
    pausedByHolds(session: Connection, end: () => void): Connection;
    tableUpdates(): () => SlotTable | undefined;
    figures(index: number): ReturnType<MemberCalls["figures"]>;
    learn(index: number, table: SlotTable): Promise<boolean>;
    take(index: number, table: SlotTable, move: number): Promise<number | undefined>;
    pull(index: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
    table(wake?: Wake): Promise<SlotTable>;
    report(_index: number, sealBelow?: number): Promise<Report | undefined>;
    recheck(): Promise<void>;
    revoke(revocation: Revocation): Promise<void>;
    witness(update?: WitnessUpdate): Promise<WitnessRecord | undefined>;
    fence(move: number, attempt: number): Promise<SlotTable>;
    reshard(shards: number): Promise<SlotTable>;
    progress(): Promise<Progress>;
    ring(): Promise<void>;
}
