import { Cache } from "cachelet/cache";
import { Duration } from "../cache/index.js";
import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { type KeyOptions } from "./live/key.js";
import type { LiveState } from "./live/store.js";
import { type WrapOptions } from "./live/wrap.js";
import { type WritableKeyOptions } from "./live/writable.js";
import type { Sessions, SessionState } from "./session/types.js";
export type { KeyOptions, WrapOptions };
export interface UseKeyOptions<D, T> extends KeyOptions<D, T> {
    deps?: readonly unknown[];
}
export interface UseWritableKeyOptions<D, T> extends UseKeyOptions<D, T>, WritableKeyOptions<D, T> {
}
export interface WrapResult<T> extends LiveState<T> {
    readonly refresh: () => Promise<void>;
}
export declare function useKey<D extends Cachelet | AsyncClient, T = string | null>(db: D | null | undefined, key: string, options?: UseKeyOptions<D, T>): Awaited<T> | undefined;
export declare function useWritableKey<D extends Cachelet | AsyncClient, T = string | null>(db: D | null | undefined, key: string, options?: UseWritableKeyOptions<D, T>): [value: Awaited<T> | undefined, setValue: (value: Awaited<T>) => Promise<boolean>];
export declare function useKeyState<D extends Cachelet | AsyncClient, T = string | null>(db: D | null | undefined, key: string, options?: UseKeyOptions<D, T>): LiveState<Awaited<T>>;
export declare function useWrap<T>(cache: Cache | null | undefined, key: string | null | undefined, load: () => T | Promise<T>, options?: WrapOptions<T> | Duration): WrapResult<T>;
export declare function useSession<Data>(sessions: Sessions<Data> | null | undefined): SessionState<Data>;
