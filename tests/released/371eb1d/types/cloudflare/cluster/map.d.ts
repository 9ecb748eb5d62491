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
}
export interface ShardCalls {
    take(table: SlotTable, move: number): Promise<number | undefined>;
    learn(table: SlotTable): Promise<boolean>;
}
export interface MapHost {
    load(): MapState | undefined;
    save(state: MapState): void;
    shard(index: number): ShardCalls;
    wake(): void;
    now(): number;
}
export declare class ClusterMap {
    readonly problems: Map<number, string>;
    constructor(host: MapHost);
    table(shards: number, ratelimitPrefix?: string): SlotTable;
    get isBusy(): boolean;
    get failure(): ReshardFailure | undefined;
    get nextRoundAt(): number;
    reshard(shards: number): SlotTable;
    fence(move: number, attempt: number): SlotTable;
    round(): Promise<boolean>;
    get shards(): number[];
}
export {};
