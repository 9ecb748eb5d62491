import type { Arg } from "../resp/codec.js";
export type JsonPath = `$${string}`;
export type JsonType = "object" | "array" | "string" | "integer" | "number" | "boolean" | "null";
interface Client {
    call(...args: Arg[]): unknown;
}
type Value = NonNullable<unknown> | null;
type Result<T, IsAsync extends boolean> = IsAsync extends true ? Promise<T> : T;
type Each<T, IsAsync extends boolean> = Result<(T | null)[], IsAsync>;
export interface JsonView<IsAsync extends boolean> {
    get<T = unknown>(key: Arg): Result<T | undefined, IsAsync>;
    get<T = unknown>(key: Arg, path: JsonPath): Result<T[] | undefined, IsAsync>;
    mget<T = unknown>(keys: readonly Arg[], path: JsonPath): Result<(T[] | undefined)[], IsAsync>;
    set(key: Arg, path: JsonPath, value: Value, options?: {
        nx?: boolean;
        xx?: boolean;
    }): Result<"OK" | null, IsAsync>;
    mset(writes: readonly {
        key: Arg;
        path: JsonPath;
        value: Value;
    }[]): Result<"OK", IsAsync>;
    merge(key: Arg, path: JsonPath, patch: Value): Result<"OK" | null, IsAsync>;
    del(key: Arg, path?: JsonPath): Result<number, IsAsync>;
    clear(key: Arg, path?: JsonPath): Result<number, IsAsync>;
    type(key: Arg, path: JsonPath): Result<JsonType[] | undefined, IsAsync>;
    toggle(key: Arg, path: JsonPath): Each<boolean, IsAsync>;
    numincrby(key: Arg, path: JsonPath, amount: number): Each<number, IsAsync>;
    nummultby(key: Arg, path: JsonPath, factor: number): Each<number, IsAsync>;
    strappend(key: Arg, path: JsonPath, text: string): Each<number, IsAsync>;
    strlen(key: Arg, path: JsonPath): Each<number, IsAsync>;
    arrappend(key: Arg, path: JsonPath, ...values: Value[]): Each<number, IsAsync>;
    arrinsert(key: Arg, path: JsonPath, index: number, ...values: Value[]): Each<number, IsAsync>;
    arrindex(key: Arg, path: JsonPath, value: Value, start?: number, stop?: number): Each<number, IsAsync>;
    arrlen(key: Arg, path: JsonPath): Each<number, IsAsync>;
    arrpop<T = unknown>(key: Arg, path: JsonPath, index?: number): Result<(T | undefined)[], IsAsync>;
    arrtrim(key: Arg, path: JsonPath, start: number, stop: number): Each<number, IsAsync>;
    objkeys(key: Arg, path: JsonPath): Each<string[], IsAsync>;
    objlen(key: Arg, path: JsonPath): Each<number, IsAsync>;
}
export type TypedJson = JsonView<false>;
export type AsyncTypedJson = JsonView<true>;
export declare function typedJson<D extends Client>(db: D): D extends {
    portable: unknown;
} ? TypedJson : AsyncTypedJson;
export {};
