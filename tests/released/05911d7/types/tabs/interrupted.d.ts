export declare class InterruptedError extends Error {
    readonly name = "InterruptedError";
    readonly command: string;
    readonly outcome = "unknown";
    constructor(command: string);
}
