/// <reference lib="esnext.disposable" preserve="true" />
import { Connection } from "../database/instance.js";
import { Instance } from "cachelet";
import { Transport } from "../database/instance.js";
import { type Reply } from "../engine/resp.js";
import { type Waiter } from "../database/waiters.js";
export interface Message<B = string> {
    channel: string;
    message: B;
    pattern?: string;
}
export type Listener<B = string> = (message: Message<B>) => void;
export interface SubscribeOptions {
    limit?: number;
    signal?: AbortSignal;
    begun?: () => void;
}
export declare class LaggedError extends Error {
    readonly name = "LaggedError";
    constructor(channels: string, limit: number);
}
export declare const textOf: (reply: unknown) => string;
export declare class Inbox implements Transport {
    constructor(binary: boolean, take: (reply: Reply, isPush: boolean, size: number) => void, ended: () => void);
    set binary(isBinary: boolean);
    write(bytes: Uint8Array): boolean;
    close(): void;
}
export interface Sessions {
    connect(transport: Transport): Connection;
    whyEnded(): unknown;
    attend(waiter?: Waiter): () => void;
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
