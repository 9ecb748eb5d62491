import { Instance } from "cachelet";
import type { Arg } from "../../resp/codec.js";
export type Commands = readonly (readonly Arg[])[];
export interface BatchOptions {
    readonly database?: number;
    readonly resp2?: boolean;
    readonly stopsAt?: ((reply: Uint8Array) => boolean) | undefined;
}
export interface BatchResult {
    readonly replies: Uint8Array[];
    readonly hasWritten: boolean;
}
export declare class BatchRunner {
    constructor(instance: Instance);
    run(commands: Commands, { database, resp2, stopsAt }: BatchOptions): BatchResult;
}
