export declare const SLOTS = 16384;
export declare const MAX_SHARDS = 1024;
export type Range = readonly [first: number, last: number];
export interface Move {
    readonly id: number;
    readonly from: number;
    readonly to: number;
    readonly ranges: readonly Range[];
}
export interface SlotTable {
    readonly epoch: number;
    readonly shards: number;
    readonly runs: readonly (readonly [shard: number, length: number])[];
    readonly moves: readonly Move[];
    readonly ratelimitPrefix?: string;
}
export type Layout = Pick<SlotTable, "shards" | "runs">;
export declare function checkShards(shards: unknown): number;
export declare function initialTable(shards: number, ratelimitPrefix?: string): SlotTable;
export declare function ownersOf(table: Layout): Uint16Array;
export declare function ownerOf(table: SlotTable, slot: number): number;
export declare function rangesOf(table: SlotTable, shard: number): Range[];
export declare function isWithin(ranges: readonly Range[], others: readonly Range[]): boolean;
export declare function shardsOf(table: SlotTable): number[];
export declare function committed(table: SlotTable, move: Move): SlotTable;
export declare function planned(table: SlotTable, shards: number, firstMove: number): SlotTable;
export declare function restored(table: SlotTable, layout: Layout, firstMove: number): SlotTable;
