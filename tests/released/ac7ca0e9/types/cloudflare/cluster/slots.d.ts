import { Instance } from "cachelet";
import type { Slots } from "./shard.js";
import { type Range, type SlotTable } from "./table.js";
export declare class EngineSlots implements Slots {
    table: SlotTable | undefined;
    constructor(instance: Instance, name: string, onTable: Slots["serve"]);
    serve(table: SlotTable, index: number): void;
    export(ranges: readonly Range[]): void;
    pull(): {
        bytes: Uint8Array;
        left: number;
        wasted: number;
    };
    hold(ranges: readonly Range[]): void;
    release(): void;
    end(): void;
    take(ranges: readonly Range[], bytes: Uint8Array): void;
    durable(): Promise<void>;
    count(ranges: readonly Range[]): number;
    drop(kept: readonly Range[]): void;
    dropSome(): boolean;
}
