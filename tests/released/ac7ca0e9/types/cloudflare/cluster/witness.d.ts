import type { SlotTable } from "./table.js";
export interface WitnessRecord {
    readonly table: SlotTable;
    readonly highestEpoch: number;
    readonly extent: number;
    readonly revision: number;
}
export interface WitnessUpdate {
    readonly table: SlotTable;
    readonly extent: number;
    readonly replaces?: number;
}
export declare function updatedRecord(record: WitnessRecord | undefined, { table, extent, replaces }: WitnessUpdate): WitnessRecord;
export declare function forbidRestore(storage: object, cluster: string): void;
