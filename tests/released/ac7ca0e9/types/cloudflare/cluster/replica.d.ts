import { Instance } from "cachelet";
import type { Arg } from "../../engine/types.js";
import type { Region } from "./regions.js";
import { type SlotTable } from "./table.js";
export interface Position {
    readonly source: string;
    readonly batches: number;
}
export interface Update extends Position {
    readonly bytes: Uint8Array;
    readonly isWhole: boolean;
    readonly left?: number;
    readonly table: SlotTable;
}
export declare class Feeds {
    constructor(instance: Instance);
    next(region: Region, { source, batches }: Position, table: SlotTable, index: number): Update;
    prune(): void;
}
export declare class ReadReplica {
    constructor(instance: Instance, cluster: string, index: number, pull: (position: Position) => Promise<Update>);
    get isRefused(): boolean;
    read(commands: readonly (readonly Arg[])[], epoch: number, resp2: boolean, maxStale: number): {
        replies: Uint8Array[];
        table: SlotTable;
    } | undefined;
}
