import { type Size } from "../errors/options.js";
import { Clock } from "./clock.js";
import { Copies, type Reader } from "./copies.js";
import type { Recovered } from "./recovered.js";
import { type Short } from "./short.js";
import { type StoreRequest } from "./store-request.js";
import { type Arg, type Reply } from "../resp/codec.js";
import type { Store } from "../storage/adapter.js";
import { type TextCodec } from "../resp/text.js";
import { type Door as Engine, type InitOutput } from "../wasm/glue.js";
export interface EngineOptions {
    seed?: readonly [number, number];
    now?: () => number;
    databases?: number;
    sentinel?: boolean;
    memoryLimit?: Size;
    scriptSteps?: number;
}
export declare class Door {
    static textCodec: ((exports: InitOutput, scratch: () => number) => TextCodec | undefined) | undefined;
    readonly clock: Clock;
    readonly copies: Copies;
    onLost: (() => void) | undefined;
    beforeRecovery: (() => void) | undefined;
    onGrowth: (() => void) | undefined;
    constructor(module: WebAssembly.Module, options?: EngineOptions);
    close(): void;
    get closed(): boolean;
    now(): number;
    call(session: number, args: readonly Arg[], binary?: boolean, now?: number): Reply | undefined;
    find(place: number, name: string): number;
    run(session: number, index: number, now: number, count: number, a: Short, b: Short, c: Short, reads?: boolean, d?: number): number;
    runAll(session: number, index: number, now: number, wire: readonly Arg[], binary: boolean): Reply | undefined;
    read(session: number, index: number, now: number, key: string, reader: Reader): Reply | undefined;
    reply(code: number, binary: boolean): Reply | undefined;
    late(session: number, binary: boolean): Reply | undefined;
    callRaw(session: number, args: readonly Arg[], mayShare?: boolean, replace?: (length: number) => Uint8Array | undefined): Uint8Array;
    receive(session: number, input: Uint8Array): void;
    file(step: number, input?: Uint8Array, least?: number): Uint8Array;
    open(internal: boolean): number;
    clientId(session: number): number;
    setAddress(session: number, address: string, local: string): void;
    dial(session: number): {
        host: string;
        port: number;
        isSecured: boolean;
    } | undefined;
    configure(name: string, args: readonly Arg[]): void;
    get needsNoPassword(): boolean;
    trust(session: number): void;
    setFiles(files: (what: string, text: Uint8Array) => Uint8Array | string | undefined): void;
    setHostParameter(name: string, value: string): void;
    readDirectives(text: Uint8Array): Directive[];
    end(session: number): void;
    next(): number;
    output(session: number, limit: number): Uint8Array;
    viewOutput(session: number, limit: number): Uint8Array;
    copyOutput(view: Uint8Array, first: number): Uint8Array;
    sent(session: number, count: number): boolean;
    isToClose(session: number): boolean;
    tick(): number;
    nextTick(): number;
    get needsStore(): boolean;
    get lastStoreAction(): number | undefined;
    storeAction(isReplying: boolean): number;
    replies(): number;
    expectStore(): void;
    beginRecovery(store: Pick<Store, "limits" | "appends" | "logs" | "eventual" | "hold"> & {
        synchronous?: boolean;
    }, listed: readonly string[], salvage: boolean, evict?: boolean, inBrowser?: boolean): void;
    wanted(prefetch?: boolean): string[];
    wantedOffset(): number;
    recover(bytes: Uint8Array | undefined, start?: number, isEnd?: boolean): void;
    endRecovery(): Recovered;
    nextRequest(flushing: number, acceptsViews?: boolean): StoreRequest | undefined;
    wrote(error: string | undefined, isOverQuota: boolean): void;
    requestDurable(erasing: number): number;
    isDurable(goal: number): boolean;
    owes(session: number): boolean;
    logs(): boolean;
    savesAtEnd(): boolean;
    rarely<T>(ask: (engine: Engine) => T): T;
    get memory(): number;
    figures(): Stats;
}
export interface Directive {
    line: number;
    name: string;
    args: Uint8Array[];
}
export interface Stats {
    keys: number;
    commands: number;
    sessions: number;
    hits: number;
    misses: number;
    expired: number;
    usedMemory: number;
}
