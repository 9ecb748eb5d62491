import { type Range, type SlotTable } from "./table.js";
export interface Provisional {
    readonly epoch: number;
    readonly ranges: readonly Range[];
    readonly since: number;
}
export declare const RECHECK_MS = 1000;
export declare const CONFIRM_AFTER_MS = 3600000;
export declare const changesSlots: ({ ranges }: Provisional, table: SlotTable, index: number) => boolean;
export declare const mayReturnTo: (provisional: Provisional, table: SlotTable, index: number) => boolean;
