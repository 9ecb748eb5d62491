import { Instance } from "cachelet";
export type SlotRange = readonly [first: number, last: number];
export interface SlotMap {
    epoch: number;
    nodes: readonly {
        name: string;
        slots: readonly SlotRange[];
    }[];
}
export interface Delivery {
    readonly channel: Uint8Array;
    readonly message: Uint8Array;
    readonly nextReceiver: number;
}
export interface SlotExport {
    readonly left: number;
    next(arrived: number, bytes?: number): Uint8Array;
    end(): void;
}
export interface SlotImport {
    apply(batch: Uint8Array): void;
    end(): void;
}
export declare class Slots {
    constructor(instance: Instance);
    set({ epoch, nodes }: SlotMap): void;
    export(slots: readonly SlotRange[]): SlotExport;
    import(slots: readonly SlotRange[]): SlotImport;
    hold(slots: readonly SlotRange[]): void;
    release(slots: readonly SlotRange[]): void;
    drop(slots: readonly SlotRange[]): void;
    get isDropping(): boolean;
    forwardMessages(forward: (channel: Uint8Array, message: Uint8Array) => string | undefined): void;
    deliver(pending: Delivery[], maxBytes: number): void;
    count(slots: readonly SlotRange[]): number;
}
