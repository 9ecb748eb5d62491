import { ReplyError } from "../errors/index.js";
import { readText } from "./text.js";
export type Arg = string | Uint8Array | number | bigint;
export type Reply = string | number | bigint | boolean | null | Uint8Array | ReplyError | Reply[] | {
    [key: string]: Reply;
};
export declare class Decoder {
    bytes: Uint8Array;
    at: number;
    end: number;
    binary: boolean;
    readText: typeof readText;
    reset(bytes: Uint8Array, start?: number, end?: number): this;
    read(depth?: number): Reply;
}
export declare function encodeCommands(commands: readonly (readonly Arg[])[]): Uint8Array;
export declare const encodeCommand: (args: readonly Arg[]) => Uint8Array;
export declare function concat(parts: readonly Uint8Array[]): Uint8Array;
