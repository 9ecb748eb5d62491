import type { Revocation } from "../../http/scoped/revocation.js";
import type { Wake } from "./map.js";
import type { Report } from "./map-recovery.js";
import { type Provisional } from "./provisional.js";
import { type Range, type SlotTable } from "./table.js";
interface Hold {
    readonly move: number;
    readonly attempt: number;
}
interface Taking {
    readonly move: number;
    readonly source: string;
    readonly batches: number;
    readonly isPartial?: true;
    readonly attempt?: number;
}
export interface ShardState {
    readonly index: number;
    readonly table: SlotTable;
    readonly provisional?: Provisional;
    readonly taking?: Taking;
    readonly held?: Hold;
    readonly attempt: number;
    readonly isClean?: true;
    readonly sealedBelow?: number;
}
export interface Batch {
    readonly source: string;
    readonly number: number;
    readonly bytes: Uint8Array;
    readonly isNearEnd: boolean;
    readonly isHeld?: boolean;
    readonly attempt?: number;
    readonly functions?: Uint8Array;
    readonly revocations?: readonly Revocation[];
}
export interface Pull {
    readonly move: number;
    readonly source: string;
    readonly batches: number;
    readonly isLast: boolean;
}
export interface Slots {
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
    drop(kept: readonly Range[]): void;
    dropSome(): boolean;
}
export interface ShardHost {
    readonly slots: Slots;
    load(): ShardState | undefined;
    save(state: ShardState): void;
    map: {
        table(wake: Wake, isRetry: boolean): Promise<SlotTable>;
        fence(move: number, attempt: number): Promise<SlotTable>;
    };
    pull(shard: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
    pause(milliseconds: number): Promise<void>;
    random(): string;
    now(): number;
}
export declare class Shard {
    constructor(host: ShardHost, first: {
        index: number;
        table: SlotTable;
    } | undefined);
    get index(): number;
    get table(): SlotTable;
    get isProvisional(): boolean;
    get hasProvisionalSlots(): boolean;
    get hasOthers(): boolean;
    get settled(): Promise<void> | undefined;
    meet(epoch: number): Promise<boolean>;
    checkTable(isRetry?: boolean): Promise<SlotTable>;
    report(sealBelow?: number): Report;
    learn(table: SlotTable): Promise<boolean>;
    give(table: SlotTable, { move: id, source, batches, isLast }: Pull): Batch | undefined;
    take(table: SlotTable, id: number): Promise<number | undefined>;
}
export {};
