import type { Args } from "../client/core/endpoint.js";
import { type OpenOptions } from "../client/open.js";
import { type SlotMap } from "../database/slots.js";
import type { Door } from "../engine/door.js";
import { type Reply } from "../resp/codec.js";
export interface ReplicaOptions extends Pick<OpenOptions, "config" | "databases" | "memoryLimit" | "scriptSteps" | "seed"> {
    readonly module: WebAssembly.Module;
    readonly now: () => number;
    readonly slots?: SlotMap | undefined;
}
export declare const isSweeping: (args: Args) => boolean;
export declare const slotsOf: (args: Args) => number[];
export declare class Effects {
    readonly bytes: Uint8Array;
    constructor(effects: readonly {
        db: number;
        words: Uint8Array[];
    }[]);
    affects(args: Args): boolean;
}
export declare class Replica {
    readonly door: Door;
    uncommitted: Effects | undefined;
    hasRemovalsLeft: boolean;
    constructor({ module, slots, ...options }: ReplicaOptions);
    load(snapshot: AsyncIterable<Uint8Array>): Promise<void>;
    apply(effects: Uint8Array): void;
    read(database: number, commands: readonly Args[], binary: boolean): Reply[] | undefined;
    draft(run: () => void, mayExpire: boolean): boolean;
    accept(): void;
    rollBack(): boolean;
    measure(): number;
    get nextWaitDue(): number;
    beginSnapshot(): () => Uint8Array | undefined;
    endSnapshot(): void;
    close(): void;
}
