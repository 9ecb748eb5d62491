import { type Range, type SlotTable } from "./table.js";
import type { WitnessRecord } from "./witness.js";
export interface Report {
    readonly table: SlotTable;
    readonly confirmedEpoch: number;
    readonly confirmedRanges: readonly Range[];
}
export type ReportOf = (shard: number, sealBelow?: number) => Promise<Report | undefined>;
export declare function rebuiltTable(initial: SlotTable, record: WitnessRecord | undefined, reportOf: ReportOf, firstMove: number): Promise<SlotTable | undefined>;
export declare function removedShards(from: number, reportOf: ReportOf): Promise<number[]>;
