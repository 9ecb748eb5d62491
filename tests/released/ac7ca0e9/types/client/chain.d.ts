import { Command } from "./arguments.js";
import { ReplyError } from "../errors/index.js";
import { type Commands, type ScriptMethod, type Waiting } from "../generated/commands.js";
import type { Integer, Many } from "../engine/types.js";
import type { Arg, Reply } from "../resp/codec.js";
import type { ScriptArgs, ScriptOptions } from "./script.js";
export type Sync<C> = {
    [K in keyof C]: ForScripts<K, Reply> & Direct<C[K]>;
};
type Direct<F> = F extends readonly [infer First, ...infer Rest] ? Direct<First> & Direct<Rest> : F extends (...args: infer A) => infer R ? WithFields<A, R> & F : unknown;
export type Promised<C> = {
    [K in keyof C]: ForScripts<K, Promise<Reply>> & Promising<C[K]>;
};
type Promising<F> = F extends readonly [infer First, ...infer Rest] ? Promising<First> & Promising<Rest> : F extends (...args: infer A) => infer R ? WithFields<A, Promise<R>> & ((...args: A) => Promise<R>) : unknown;
type ForScripts<Name, R> = Name extends ScriptMethod ? ScriptOverloads<R> : unknown;
interface ScriptOverloads<R> {
    (script: Arg, keys: readonly Arg[], ...args: Many[]): R;
    (script: Arg, keys: Integer, ...args: Many[]): R;
}
type WithFields<A extends unknown[], R> = true extends IsRecord<A[number]> ? <T extends object>(...args: {
    [I in keyof A]: true extends IsRecord<A[I]> ? T & Fields<T> : A[I];
}) => R : unknown;
type IsRecord<P> = P extends unknown ? (string extends keyof P ? true : false) : never;
type Fields<T> = T extends readonly unknown[] | ((...args: never[]) => unknown) ? never : {
    [Name in keyof T]: Arg;
};
export interface ChainKind {
    atomic: boolean;
    promised: boolean;
}
export type Replies<T extends unknown[]> = T extends [] ? Reply[] : T;
export type RepliesOrErrors<T extends unknown[]> = T extends [] ? Reply[] : {
    [I in keyof T]: T[I] | ReplyError;
};
type Outcome<R, K extends ChainKind> = K["promised"] extends true ? Promise<K["atomic"] extends true ? R | null : R> : K["atomic"] extends true ? R | null : R;
type Step<F, B, K extends ChainKind, T extends unknown[]> = F extends readonly [infer First, ...infer Rest] ? Step<First, B, K, T> & Step<Rest, B, K, T> : F extends (...args: infer A) => infer R ? WithFields<A, Chain<B, K, [...T, R]>> & ((...args: A) => Chain<B, K, [...T, R]>) : unknown;
export interface Chain<in out B, in out K extends ChainKind, in out T extends unknown[] = []> extends Steps<B, K, T> {
    readonly length: number;
    call(...args: Arg[]): Chain<B, K, [...T, Reply]>;
    script<const N extends number = 0>(source: string, options?: ScriptOptions<N>): <R = Reply>(...args: ScriptArgs<N>) => Chain<B, K, [...T, R]>;
    clear(): Chain<B, K>;
    exec(options: {
        keepErrors: boolean;
    }): Outcome<RepliesOrErrors<T>, K>;
    exec(): Outcome<Replies<T>, K>;
}
type Steps<B, K extends ChainKind, T extends unknown[]> = {
    [Name in keyof Commands<B> as Exclude<Name, keyof Waiting>]: ForScripts<Name, Chain<B, K, [...T, Reply]>> & Step<Commands<B>[Name], B, K, T>;
} & {
    [Name in keyof Waiting<B>]: K["promised"] extends true ? Step<Waiting<B>[Name], B, K, T> : Name extends keyof Commands<B> ? Step<Commands<B>[Name], B, K, T> : never;
};
export type Pipeline<B = string, T extends unknown[] = []> = Chain<B, {
    atomic: false;
    promised: false;
}, T>;
export type Multi<B = string, T extends unknown[] = []> = Chain<B, {
    atomic: true;
    promised: false;
}, T>;
export type AsyncPipeline<B = string, T extends unknown[] = []> = Chain<B, {
    atomic: false;
    promised: true;
}, T>;
export type AsyncMulti<B = string, T extends unknown[] = []> = Chain<B, {
    atomic: true;
    promised: true;
}, T>;
export type Runner = (commands: readonly (readonly Arg[])[], mayBlock: boolean) => (Reply[] | null) | Promise<Reply[] | null>;
export declare function chain<B, K extends ChainKind>(isBinary: boolean, run: Runner, isAsync?: boolean): Chain<B, K>;
export declare function install(prototype: object, commands: readonly Command[], make: (command: Command, place: number) => (...args: never[]) => unknown): void;
export declare const commands: readonly Command[];
export declare const blockingMethods: readonly Command[];
export declare function skipTransaction<R>(replies: R[], count: number): R[];
export declare function transact(call: (args: readonly Arg[]) => Reply, commands: readonly (readonly Arg[])[]): Reply[] | null;
export {};
