import type { RpcReplies } from "../rpc.js";
type Scalar = string | number | bigint | boolean | null | Uint8Array;
type Nested<T> = Scalar | T[] | {
    [key: string]: T;
};
export type RpcReply = Nested<Nested<Nested<Nested<Scalar>>>>;
export declare function asBytes(replies: readonly Uint8Array[]): Uint8Array;
export declare function asBytesOrStream(replies: readonly Uint8Array[]): Uint8Array | ReadableStream<Uint8Array>;
export declare function asRpcReplies(replies: readonly Uint8Array[]): RpcReplies;
export declare function asValue(replies: readonly Uint8Array[]): RpcReply;
export {};
