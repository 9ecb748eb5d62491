import { type MapCheckHost } from "./map-check.js";
import { type Layout, type SlotTable } from "./table.js";
export interface ReshardFailure {
    readonly shards: number;
    readonly reason: string;
}
interface Backoff {
    readonly rounds: number;
    readonly until: number;
    readonly problems: readonly (readonly [shard: number, message: string])[];
}
export interface MapState {
    readonly table: SlotTable;
    readonly nextMove: number;
    readonly floors: Readonly<Record<number, number>>;
    readonly behind: Readonly<Record<number, number>>;
    readonly previous?: Layout | undefined;
    readonly refusals?: Readonly<Record<number, number>> | undefined;
    readonly failure?: ReshardFailure | undefined;
    readonly backoff?: Backoff | undefined;
    readonly hasAskedShards?: true;
    readonly hasWitness?: true;
}
export interface Wake {
    readonly shard: number;
    readonly firstAttempt: number;
    readonly confirmedEpoch?: number;
}
export interface ShardCalls {
    take(table: SlotTable, move: number): Promise<number | undefined>;
    learn(table: SlotTable): Promise<boolean>;
}
export interface MapHost extends Pick<MapCheckHost, "reportOf" | "recheck" | "witness"> {
    load(): MapState | undefined;
    save(state: MapState): void;
    shard(index: number): ShardCalls;
    promptly<T>(call: Promise<T>): Promise<T | undefined>;
    wake(): void;
    now(): number;
}
export declare class ClusterMap {
    readonly problems: Map<number, string>;
    constructor(host: MapHost);
    table(shards: number, ratelimitPrefix?: string): SlotTable;
    open(shards: number, ratelimitPrefix?: string): Promise<SlotTable>;
    recover(initial: SlotTable): Promise<void>;
    currentTable(wake?: Wake): Promise<SlotTable>;
    restoreProblem(): Promise<string | undefined>;
    get mayBeRecreated(): boolean;
    get isBusy(): boolean;
    get failure(): ReshardFailure | undefined;
    get nextRoundAt(): number;
    checkBeforeResharding(shards: number): Promise<void>;
    reshard(shards: number): SlotTable;
    fence(move: number, attempt: number): Promise<SlotTable>;
    round(): Promise<boolean>;
    get shards(): number[];
}
export {};
