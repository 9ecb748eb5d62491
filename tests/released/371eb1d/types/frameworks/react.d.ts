import { Cache } from "cachelet/cache";
import { Duration } from "../cache/index.js";
import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { type KeyOptions } from "./live/key.js";
import type { LiveState } from "./live/store.js";
import { type WrapOptions } from "./live/wrap.js";
export type { KeyOptions, WrapOptions };
export interface WrapResult<T> extends LiveState<T> {
    readonly refresh: () => Promise<void>;
}
export declare function useKey<D extends Cachelet | AsyncClient, T = string | null>(db: D | null | undefined, key: string, options?: KeyOptions<D, T>): Awaited<T> | undefined;
export declare function useWrap<T>(cache: Cache | null | undefined, key: string | null | undefined, load: () => T | Promise<T>, options?: WrapOptions<T> | Duration): WrapResult<T>;
