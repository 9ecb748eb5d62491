import type { Door } from "../engine/door.js";
export interface PartialImport {
    keys: number;
    functions: number;
    unconfirmed: number;
}
export declare class ImportError extends Error {
    readonly name = "ImportError";
    imported: PartialImport;
}
export declare class UnknownCommandError extends ImportError {
}
export interface Log {
    commands: number;
    functions: number;
    cut: {
        at: number;
        bytes: number;
    } | undefined;
}
export declare class LogReader {
    readonly door: Door;
    readonly session: number;
    constructor(door: Door, session: number, offset: number, skipped?: Map<string, number>);
    feed(bytes: Uint8Array): void;
    end(): Log;
}
