import { Instance } from "cachelet";
import type { Arg } from "../../resp/codec.js";
import type { CallQueue } from "./call-queue.js";
export type Commands = readonly (readonly Arg[])[];
export interface BatchOptions {
    readonly database?: number;
    readonly resp2?: boolean;
    readonly maxWholeBytes?: number | undefined;
    readonly stopsAt?: ((reply: Uint8Array) => boolean) | undefined;
}
export interface BatchResult {
    readonly replies: Uint8Array[];
    readonly hasWritten: boolean;
    readonly rest?: {
        run(maxBytes: number): BatchResult;
        drop(): void;
    };
}
export declare const beginsWithHello2: ([first]: Commands) => boolean;
export declare const refusedToBlock: (count: number) => Uint8Array[];
export declare class BatchRunner {
    constructor(instance: Instance, queue: CallQueue);
    run(commands: Commands, options: BatchOptions): BatchResult;
}
