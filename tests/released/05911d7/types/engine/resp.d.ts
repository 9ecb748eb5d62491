import { ReplyError } from "../errors/index.js";
export type Arg = string | Uint8Array | number | bigint;
export type Reply = string | number | bigint | boolean | null | Uint8Array | ReplyError | Reply[] | {
    [key: string]: Reply;
};
export declare class Decoder {
    bytes: Uint8Array;
    at: number;
    end: number;
    binary: boolean;
    type: number;
    reset(bytes: Uint8Array, start?: number, end?: number): this;
    next(): Reply | undefined;
    read(): Reply;
}
export declare function encodeCommand(args: readonly Arg[]): Uint8Array;
export declare function concat(parts: readonly Uint8Array[]): Uint8Array;
