import { Clock } from "./clock.js";
import { Copies, type Reader } from "./copies.js";
import type { Recovered } from "./recovered.js";
import { type Arg, type Reply } from "./resp.js";
import type { Operation, Store } from "../storage/adapter.js";
import { type Door as Engine } from "../wasm/glue.js";
export interface EngineOptions {
    seed?: readonly [number, number];
    now?: () => number;
    databases?: number;
    sentinel?: boolean;
    memoryLimit?: number;
    scriptSteps?: number;
}
export type Short = string | number;
export declare const isShort: (given: unknown) => given is Short;
export declare class Door {
    readonly clock: Clock;
    readonly copies: Copies;
    onLost: (() => void) | undefined;
    constructor(module: WebAssembly.Module, options?: EngineOptions);
    close(): void;
    get closed(): boolean;
    now(): number;
    call(session: number, args: readonly Arg[], binary?: boolean): Reply | undefined;
    find(place: number, name: string): number;
    run(session: number, index: number, now: number, count: number, a: Short, b: Short, c: Short, reads?: boolean): number;
    runAll(session: number, index: number, now: number, wire: readonly Arg[]): number;
    read(session: number, index: number, now: number, key: string, reader: Reader): Reply | undefined;
    reply(code: number, binary: boolean): Reply | undefined;
    late(session: number, binary: boolean): Reply | undefined;
    callRaw(session: number, args: readonly Arg[]): Uint8Array;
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
    sent(session: number, count: number): void;
    isToClose(session: number): boolean;
    tick(): number;
    nextTick(): number;
    get wants(): number;
    storage(): number;
    expectStore(): void;
    beginRecovery(store: Pick<Store, "limits" | "appends" | "logs" | "eventual">, listed: readonly string[], salvage: boolean): void;
    wanted(): string[];
    recover(bytes: Uint8Array | undefined): void;
    endRecovery(): Recovered;
    nextWrite(flushing: number): [operations: Operation[], durable: boolean] | undefined;
    wrote(error: string | undefined): void;
    requestDurable(): number;
    isDurable(goal: number): boolean;
    owes(session: number): boolean;
    logs(): boolean;
    savesAtEnd(): boolean;
    rarely<T>(ask: (engine: Engine) => T): T;
    get memory(): number;
    figures(): Figures;
}
export interface Directive {
    line: number;
    name: string;
    args: Uint8Array[];
}
export interface Figures {
    keys: number;
    commands: number;
    sessions: number;
    hits: number;
    misses: number;
    expired: number;
}
