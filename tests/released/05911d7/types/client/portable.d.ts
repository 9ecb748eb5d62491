import type { Arg, Many } from "../engine/types.js";
import { type PortableMulti, type PortablePipeline, type Promised } from "./chain.js";
import { type Commands, type HscanOptions, type ScanOptions, type SscanOptions, type Waiting, type ZscanOptions } from "../generated/commands.js";
import { Instance } from "cachelet";
import { type Reply } from "../engine/resp.js";
import { type PromisedScript, type ScriptOptions } from "./script.js";
import { type Listener, type Sessions, type SubscribeOptions, Subscription } from "./subscription.js";
export interface Executor extends Sessions {
    readonly database: number;
    run(args: readonly Arg[], binary: boolean): Promise<Reply>;
    batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    durable(): Promise<void>;
    arrived?(): Promise<void>;
    wait?(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
    client(): Executor;
    close(): Promise<void>;
}
export declare const executors: WeakMap<Instance, () => Executor>;
export declare class LocalExecutor implements Executor {
    readonly connect: Sessions["connect"];
    readonly whyEnded: Sessions["whyEnded"];
    readonly attend: Sessions["attend"];
    readonly isForRequests: boolean;
    database: number;
    constructor(instance: Instance);
    run(args: readonly Arg[], binary: boolean): Promise<Reply>;
    durable(): Promise<void>;
    batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    client(): Executor;
    close(): Promise<void>;
}
export interface Portable<B = string> extends Promised<Omit<Commands<B>, keyof Waiting>>, Promised<Waiting<B>> {
}
export declare class Portable<B = string> {
    constructor(executor: Executor, isBinary?: boolean);
    call(...args: Arg[]): Promise<Reply>;
    durable(): Promise<void>;
    binary(): Portable<Uint8Array>;
    client(): Portable<B>;
    script<const K extends number = 0>(source: string, { keys }?: ScriptOptions<K>): PromisedScript<K>;
    pipeline(): PortablePipeline<B>;
    multi(): PortableMulti<B>;
    transaction<R>(keys: Many, work: (client: Portable<B>, multi: PortableMulti<B>) => Promise<{
        exec(): Promise<R>;
    } | undefined | null | void>, { tries }?: {
        tries?: number;
    }): Promise<R | null>;
    subscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>>;
    psubscribe(patterns: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>>;
    ssubscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>>;
    scanIterator(options?: ScanOptions): AsyncGenerator<B, void, undefined>;
    sscanIterator(key: Arg, options?: SscanOptions): AsyncGenerator<B, void, undefined>;
    hscanIterator(key: Arg, options?: HscanOptions & {
        novalues?: false;
    }): AsyncGenerator<[field: B, value: B], void, undefined>;
    zscanIterator(key: Arg, options?: ZscanOptions): AsyncGenerator<[member: B, score: number], void, undefined>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
