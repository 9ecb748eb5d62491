import type { Awaitable } from "./backend.js";
export interface Part {
    readonly replies: Uint8Array[];
    readonly rest?: Remainder | undefined;
}
export interface Remainder {
    run(maxBytes: number): Awaitable<Part>;
    drop(): void;
}
export declare const MAX_BUFFERED_BYTES: number;
export declare const CHUNK_BYTES: number;
export declare const sizeOf: (replies: readonly Uint8Array[]) => number;
export interface StreamHost {
    committed(): Promise<void>;
    isContended?(): boolean;
    ended?(): void;
}
export declare class ReplyStreams {
    constructor(host: StreamHost);
    get count(): number;
    get hasTail(): boolean;
    get allowance(): number;
    open(first: Part): ReadableStream<Uint8Array>;
}
