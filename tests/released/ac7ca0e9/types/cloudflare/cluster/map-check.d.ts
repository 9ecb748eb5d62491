import { type Report, type ReportOf } from "./map-recovery.js";
import { type SlotTable } from "./table.js";
import type { WitnessRecord, WitnessUpdate } from "./witness.js";
export interface MapCheckHost {
    table(): SlotTable;
    predatesWitness(): boolean;
    readonly reportOf: ReportOf;
    recheck(shard: number): Promise<void>;
    witness(update?: WitnessUpdate): Promise<WitnessRecord | undefined>;
}
export interface Audit {
    readonly reports: ReadonlyMap<number, Report>;
    readonly mismatched: readonly number[];
    readonly silent: readonly number[];
}
export declare class MapCheck {
    constructor(host: MapCheckHost);
    get hasRecord(): boolean;
    get unrestored(): readonly number[];
    read(): Promise<WitnessRecord | undefined>;
    rebuilt(): void;
    withUnusedEpoch(table: SlotTable): SlotTable;
    tableDuringRestore(): Promise<SlotTable | undefined>;
    publishedTable(): Promise<SlotTable>;
    audit(count?: number): Promise<Audit>;
}
