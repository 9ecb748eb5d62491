import type { Args, Endpoint } from "../client/core/endpoint.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Arg } from "../resp/codec.js";
import type { Duration } from "../errors/duration.js";
export interface CacheletStub {
    execute(commands: readonly (readonly Arg[])[], database: number, streams: true): Promise<Uint8Array | ReadableStream<Uint8Array>>;
    attach(write: (bytes: Uint8Array) => void, ended: () => void): unknown;
    durable(): Promise<void>;
}
export interface ObjectAccess<S extends CacheletStub = CacheletStub> {
    stub(isRetry?: boolean): S;
    readonly renews: boolean;
    closedError?: ClosedError;
    readonly commandTimeout?: Duration | undefined;
    readonly resp2?: boolean;
    readonly onReplyBytes?: ((bytes: number) => void) | undefined;
    onError?(error: ReplyError, stub: S, commands?: readonly Args[]): void;
}
export declare const commandTimeoutOf: (given?: Duration) => number;
export declare function objectEndpoint<S extends CacheletStub>(access: ObjectAccess<S>, sendsHello?: boolean): Endpoint;
interface StubError extends Error {
    retryable?: boolean;
    overloaded?: boolean;
    remote?: boolean;
    durableObjectReset?: boolean;
}
export declare const isTransient: (error: StubError) => boolean | undefined;
export {};
