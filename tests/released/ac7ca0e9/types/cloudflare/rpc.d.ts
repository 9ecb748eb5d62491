import type { Exchange } from "../client/core/endpoint.js";
import { type Arg, type Reply } from "../resp/codec.js";
export declare const RPC_VERSION = 2;
export type RpcReplies = string | Uint8Array | ReadableStream<Uint8Array>;
export interface VersionedStub {
    execute(commands: readonly (readonly Arg[])[], database: number, streams: true, version: number): Promise<RpcReplies>;
    attach(write: (bytes: Uint8Array) => void, ended: () => void, version: number): unknown;
}
export interface StubOptions {
    readonly locationHint?: string;
    readonly retry?: {
        readonly maxRetries: number;
    };
}
export declare const stubOptions: (locationHint: string | undefined, isRetry?: boolean) => StubOptions;
export declare function checkRpcVersion(version: number): void;
export declare function asStartFailure(cause: unknown): unknown;
export declare const isStartFailure: (error: Error) => boolean;
export declare function decodeReplies(body: string | Uint8Array, batch: readonly Exchange[]): Reply[][];
