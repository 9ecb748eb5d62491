import type { Arg } from "../resp/codec.js";
export type { Arg } from "../resp/codec.js";
export type Many = Arg | readonly Arg[];
export type Integer = number | bigint;
export type Double = number | bigint | string;
export type Int = number;
export type Word<W extends string> = W | Lowercase<W>;
export type Trim<T> = T | readonly [operator: "=" | "~", threshold: T];
export type OneOf<T> = {
    [K in keyof T]: {
        [P in K]?: T[P];
    } & {
        [P in Exclude<keyof T, K>]?: undefined;
    };
}[keyof T];
export type ExactlyOne<T> = {
    [K in keyof T]: {
        [P in K]: T[P];
    } & {
        [P in Exclude<keyof T, K>]?: undefined;
    };
}[keyof T];
export interface WaitOptions {
    signal?: AbortSignal;
}
