import type { Arg, Many } from "../engine/types.js";
import { type AsyncMulti, type AsyncPipeline, type Promised } from "./chain.js";
import { type Commands, type HscanOptions, type ScanOptions, type SscanOptions, type Waiting, type ZscanOptions } from "../generated/commands.js";
import { Instance } from "cachelet";
import { type Reply } from "../resp/codec.js";
import { type PromisedScript, type ScriptOptions } from "./script.js";
import { type TraceHook } from "./trace.js";
import { type Backend, type ClientTraits, type CommandRunner } from "./backend.js";
import { type Listener, type Sessions, type SubscribeOptions, Subscription } from "./subscription.js";
export interface Executor extends CommandRunner, Sessions {
    arrived?(): Promise<void>;
    wait?(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
    client(): Executor;
}
export declare const executors: WeakMap<Instance, () => Executor>;
export declare class LocalExecutor implements Executor {
    readonly connect: Sessions["connect"];
    readonly whyEnded: Sessions["whyEnded"];
    readonly attend: Sessions["attend"];
    readonly hasOutput: NonNullable<Sessions["hasOutput"]>;
    readonly isForRequests: boolean;
    readonly traits: ClientTraits;
    database: number;
    constructor(instance: Instance);
    run(args: readonly Arg[], binary: boolean): Promise<Reply>;
    durable(): Promise<void>;
    batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    client(): Executor;
    close(): Promise<void>;
}
export interface AsyncClient<B = string> extends Promised<Omit<Commands<B>, keyof Waiting>>, Promised<Waiting<B>> {
}
export declare class AsyncClient<B = string> {
    constructor(executor: Executor | Backend, isBinary?: boolean);
    call(...args: Arg[]): Promise<Reply>;
    trace(hook: TraceHook | undefined): this;
    durable(): Promise<void>;
    binary(): AsyncClient<Uint8Array>;
    client(): AsyncClient<B>;
    script<const K extends number = 0>(source: string, { keys }?: ScriptOptions<K>): PromisedScript<K>;
    pipeline(): AsyncPipeline<B>;
    multi(): AsyncMulti<B>;
    transaction<R>(keys: Many, work: (client: AsyncClient<B>, multi: AsyncMulti<B>) => Promise<{
        exec(): Promise<R>;
    } | undefined | null | void>, { tries }?: {
        tries?: number;
    }): Promise<R | null>;
    subscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>>;
    psubscribe(patterns: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>>;
    ssubscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Promise<Subscription<B>>;
    scanIterator(options?: ScanOptions & {
        withtype?: false;
    }): AsyncGenerator<B, void, undefined>;
    sscanIterator(key: Arg, options?: SscanOptions): AsyncGenerator<B, void, undefined>;
    hscanIterator(key: Arg, options?: HscanOptions & {
        novalues?: false;
    }): AsyncGenerator<[field: B, value: B], void, undefined>;
    zscanIterator(key: Arg, options?: ZscanOptions & {
        noscores?: false;
    }): AsyncGenerator<[member: B, score: number], void, undefined>;
    close(): Promise<void>;
    [Symbol.asyncDispose](): Promise<void>;
}
