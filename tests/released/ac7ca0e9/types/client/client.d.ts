import type { Arg, Many } from "../engine/types.js";
import { type Multi, type Pipeline, type Sync } from "./chain.js";
import type { Commands, HscanOptions, ScanOptions, SscanOptions, ZscanOptions } from "../generated/commands.js";
import { Instance } from "cachelet";
import type { Recovered } from "../engine/recovered.js";
import { AsyncClient } from "cachelet";
import type { Reply } from "../resp/codec.js";
import { type Script, type ScriptOptions } from "./script.js";
import { type Listener, type SubscribeOptions, Subscription } from "./subscription.js";
export interface Cachelet<B = string> extends Sync<Commands<B>> {
}
export declare class Cachelet<B = string> {
    readonly instance: Instance;
    constructor(instance: Instance, role?: "first" | "further" | Cachelet<unknown>);
    get closed(): boolean;
    call(...args: Arg[]): Reply;
    binary(): Cachelet<Uint8Array>;
    client(): Cachelet<B>;
    asyncClient(): AsyncClient<B>;
    portable(): AsyncClient<B>;
    script<const K extends number = 0>(source: string, { keys }?: ScriptOptions<K>): Script<K>;
    pipeline(): Pipeline<B>;
    multi(): Multi<B>;
    subscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B>;
    psubscribe(patterns: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B>;
    ssubscribe(channels: Many, listener?: Listener<B>, options?: SubscribeOptions): Subscription<B>;
    scanIterator(options?: ScanOptions & {
        withtype?: false;
    }): Generator<B, void, undefined>;
    sscanIterator(key: Arg, options?: SscanOptions): Generator<B, void, undefined>;
    hscanIterator(key: Arg, options?: HscanOptions & {
        novalues?: false;
    }): Generator<[field: B, value: B], void, undefined>;
    zscanIterator(key: Arg, options?: ZscanOptions & {
        noscores?: false;
    }): Generator<[member: B, score: number], void, undefined>;
    lag(): number;
    get recovered(): Recovered | undefined;
    durable(): Promise<void>;
    wipe(): Promise<void>;
    flush(): void;
    close(): Promise<void>;
    [Symbol.dispose](): void;
    [Symbol.asyncDispose](): Promise<void>;
}
