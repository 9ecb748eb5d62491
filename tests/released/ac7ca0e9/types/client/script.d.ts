import type { Arg } from "../engine/types.js";
import type { Reply } from "../resp/codec.js";
export interface ScriptOptions<K extends number = number> {
    keys?: K;
}
export type ScriptArgs<K extends number, T extends Arg[] = []> = number extends K ? Arg[] : T["length"] extends K ? [...T, ...Arg[]] : ScriptArgs<K, [...T, Arg]>;
export type Script<K extends number = number> = <R = Reply>(...args: ScriptArgs<K>) => R;
export type PromisedScript<K extends number = number> = <R = Reply>(...args: ScriptArgs<K>) => Promise<R>;
export declare const isUnknown: (error: unknown) => boolean;
