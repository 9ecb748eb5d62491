import { type Part, type ReplyStreams } from "../../http/reply-streams.js";
import type { RpcReplies } from "../rpc.js";
type Scalar = string | number | bigint | boolean | null | Uint8Array;
type Nested<T> = Scalar | T[] | {
    [key: string]: T;
};
export type RpcReply = Nested<Nested<Nested<Nested<Scalar>>>>;
export declare const MAX_RESULT_BYTES: number;
export declare function asBytes({ replies, rest }: Part): Promise<Uint8Array>;
export declare function asBytesOrStream(part: Part, streams: ReplyStreams): Uint8Array | ReadableStream<Uint8Array>;
export declare function asRpcReplies(part: Part, streams: ReplyStreams): RpcReplies;
export declare function asValue(replies: readonly Uint8Array[]): RpcReply;
export {};
