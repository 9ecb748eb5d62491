import { type SlotTable } from "./table.js";
export interface MapState {
    readonly table: SlotTable;
    readonly nextMove: number;
    readonly floors: Readonly<Record<number, number>>;
    readonly behind: Readonly<Record<number, number>>;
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
}
export declare class ClusterMap {
    readonly problems: Map<number, string>;
    constructor(host: MapHost);
    table(shards: number): SlotTable;
    get isBusy(): boolean;
    reshard(shards: number): SlotTable;
    fence(move: number, attempt: number): SlotTable;
    round(): Promise<boolean>;
    get shards(): number[];
}
