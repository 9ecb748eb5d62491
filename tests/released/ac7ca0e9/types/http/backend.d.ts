import type { RequestContext } from "../database/requests.js";
import { ReplyError } from "../errors/index.js";
import type { Arg, Reply } from "../resp/codec.js";
export interface Access {
    reads: boolean;
    password?: string;
}
export type Step = readonly Arg[] | ReplyError;
export type Awaitable<T> = T | Promise<T>;
export declare const andThen: <T, U>(value: Awaitable<T>, next: (value: T) => Awaitable<U>) => Awaitable<U>;
export type Format = "json" | "base64" | "resp2";
export interface Backend {
    requiresPassword?(context: RequestContext | undefined): Promise<boolean>;
    acceptsPassword?(password: string, context: RequestContext | undefined): Promise<boolean>;
    open(access: Access, context: RequestContext | undefined): Awaitable<BackendRequest>;
}
export interface BackendRequest {
    refuse(args: readonly Arg[]): ReplyError | undefined;
    run(steps: readonly Step[], binary: boolean): Awaitable<Reply[]>;
    runRaw(steps: readonly Step[]): Awaitable<Uint8Array>;
    transact(steps: readonly Step[], binary: boolean): Awaitable<Reply[]>;
    subscribe(command: "subscribe" | "psubscribe", channels: readonly Arg[]): ReadableStream<Uint8Array>;
    metrics?(): Awaitable<string>;
    openSession?(): number;
}
export interface Job {
    readonly request: BackendRequest;
    readonly kind: "command" | "pipeline" | "transaction";
    readonly steps: readonly Step[];
    readonly format: Format;
}
export declare function discarded(reason: ReplyError): ReplyError;
