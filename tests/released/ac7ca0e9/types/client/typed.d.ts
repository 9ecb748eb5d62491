import type { Many, OneOf } from "../engine/types.js";
import type { GetexOptions } from "../generated/commands.js";
import type { Arg } from "../resp/codec.js";
import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
export { type AsyncTypedJson, type JsonPath, type JsonType, type TypedJson, typedJson } from "./typed-json.js";
export type Storable = NonNullable<unknown> | null;
type Expiry = Record<"ex" | "px" | "exat" | "pxat", number | bigint> & {
    keepttl: boolean;
};
export type TypedSetOptions = {
    get?: boolean;
} & OneOf<Expiry> & OneOf<{
    nx: boolean;
    xx: boolean;
    ifeq: Storable;
    ifne: Storable;
}>;
type Result<T, IsAsync extends boolean> = IsAsync extends true ? Promise<T> : T;
export interface TypedView<IsAsync extends boolean> {
    get<T = unknown>(key: Arg): Result<T | undefined, IsAsync>;
    getdel<T = unknown>(key: Arg): Result<T | undefined, IsAsync>;
    getex<T = unknown>(key: Arg, options?: GetexOptions): Result<T | undefined, IsAsync>;
    mget<T = unknown>(...keys: Many[]): Result<(T | undefined)[], IsAsync>;
    set<T extends Storable>(key: Arg, value: T, options: TypedSetOptions & {
        get: true;
    }): Result<T | undefined, IsAsync>;
    set<T extends Storable>(key: Arg, value: T, options?: TypedSetOptions & {
        get?: false;
    }): Result<"OK" | null, IsAsync>;
    mset<T extends Record<keyof T, Storable>>(values: T & object): Result<"OK", IsAsync>;
    del(...keys: Many[]): Result<number, IsAsync>;
    hget<T = unknown>(key: Arg, field: Arg): Result<T | undefined, IsAsync>;
    hmget<T = unknown>(key: Arg, ...fields: Many[]): Result<(T | undefined)[], IsAsync>;
    hgetall<T extends object = Record<string, unknown>>(key: Arg): Result<Partial<T>, IsAsync>;
    hset<T extends Record<keyof T, Storable>>(key: Arg, fields: T & object): Result<number, IsAsync>;
    hset<T extends Storable>(key: Arg, field: Arg, value: T): Result<number, IsAsync>;
}
export type Typed = TypedView<false>;
export type AsyncTyped = TypedView<true>;
export declare function typed<D extends Cachelet | AsyncClient>(db: D): D extends {
    portable: unknown;
} ? Typed : AsyncTyped;
