/// <reference lib="esnext.disposable" preserve="true" />
import { Connection } from "../database/instance.js";
import { Instance } from "cachelet";
import { Transport } from "../database/instance.js";
import { type Reply } from "../resp/codec.js";
import { type Size } from "../errors/options.js";
import { type Waiter } from "../database/waiters.js";
export interface Message<B = string> {
    channel: string;
    message: B;
    pattern?: string;
}
export type Listener<B = string> = (message: Message<B>) => void;
export interface SubscribeOptions {
    limit?: Size;
    signal?: AbortSignal;
    onSubscribe?: () => void;
    begun?: () => void;
}
export declare class LaggedError extends Error {
    readonly name = "LaggedError";
    constructor(channels: string, limit: number);
}
export declare const textOf: (reply: unknown) => string;
export declare function inbox(binary: boolean, take: (reply: Reply, isPush: boolean, size: number) => void, close: () => void): Transport;
export interface Sessions {
    connect(transport: Transport): Connection;
    whyEnded(): unknown;
    attend(waiter?: Waiter): () => void;
    hasOutput?(connection: Connection): boolean;
    readonly isForRequests?: boolean;
}
export declare function sessionsOf(instance: Instance): Sessions;
export declare class Subscription<B = string> implements AsyncIterableIterator<Message<B>> {
    get done(): Promise<void>;
    unsubscribe(): void;
    [Symbol.dispose](): void;
    [Symbol.asyncDispose](): Promise<void>;
    [Symbol.asyncIterator](): this;
    next(): Promise<IteratorResult<Message<B>>>;
    return(): Promise<IteratorResult<Message<B>>>;
}
