import type { Duration } from "../../errors/duration.js";
import { Cache } from "cachelet/cache";
import { type EntryOptions } from "../../cache/options.js";
import { BaseStore, type LiveStore } from "./store.js";
export interface WrapOptions<T> extends EntryOptions<T> {
    initial?: T;
}
export declare function wrapOptionsOf<T>(caller: string, given: WrapOptions<T> | Duration): WrapOptions<T>;
export declare class WrapStore<T> extends BaseStore<T> {
    loader: () => T | Promise<T>;
    options: WrapOptions<T>;
    constructor(cache: Cache, key: string, load: () => T | Promise<T>, options: WrapOptions<T>);
    protected reset(): void;
    protected cleared(): void;
    protected started(): void;
    protected stopped(): void;
    protected read(): Promise<void>;
    protected reload(): Promise<void>;
}
export declare function liveWrap<T>(cache: Cache, key: string, load: () => T | Promise<T>, options?: WrapOptions<T> | Duration): LiveStore<T>;
