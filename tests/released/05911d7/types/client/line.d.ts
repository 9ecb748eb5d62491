import { type Arg, type Reply } from "../engine/resp.js";
export interface Line {
    send(bytes: Uint8Array): number;
    close(): void;
}
export interface Session {
    perform(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): {
        number: number;
        done: Promise<Reply[] | null>;
    };
    close(): void;
}
export declare class LineSession implements Session {
    constructor(open: (take: (bytes: Uint8Array) => void, ended: () => void) => Line, ended: () => void);
    perform(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): {
        number: number;
        done: Promise<Reply[] | null>;
    };
    fail(error: unknown): void;
    close(): void;
}
export declare function skipping(replies: number, take: (bytes: Uint8Array) => void): (bytes: Uint8Array) => void;
