export declare class ReplyError extends Error {
    readonly name = "ReplyError";
    readonly code: string;
    constructor(text: string);
}
export declare class ClosedError extends Error {
    readonly name = "ClosedError";
    constructor(what?: string, cause?: unknown);
}
export declare class InterruptedError extends Error {
    readonly name = "InterruptedError";
    readonly command: string;
    readonly outcome = "unknown";
    constructor(command: string, cause?: unknown);
}
export declare class EngineLostError extends Error {
    readonly name = "EngineLostError";
    constructor(message: string, cause: unknown);
}
export declare class StorageError extends Error {
    readonly name: string;
    constructor(message: string, cause?: unknown);
}
export declare class StorageTakenError extends StorageError {
    readonly name = "StorageTakenError";
}
