// The types of `script()`, which turns a Lua script into a function. It sends the SHA-1 digest, and the source only if
// the server lacks the script.
import type { Arg } from "../engine/types.js";
import { checkOptions } from "../errors/options.js";
import type { Reply } from "../resp/codec.js";

/** Options of `script()`. */
export interface ScriptOptions<K extends number = number> {
  /** How many leading arguments are keys, passed in `KEYS`. The rest are passed in `ARGV`. Default: 0. */
  keys?: K;
}

/** Checks the options of `script()`, and returns the number of keys. */
export function keyCountOf(options: ScriptOptions): number {
  checkOptions("script", options, { keys: 1 });
  return options.keys ?? 0;
}

/** The arguments of a script: `K` keys, followed by any others. */
export type ScriptArgs<K extends number, T extends Arg[] = []> = number extends K
  ? Arg[]
  : T["length"] extends K
    ? [...T, ...Arg[]]
    : ScriptArgs<K, [...T, Arg]>;

/** A script as a function. `R` is the type of its reply. */
export type Script<K extends number = number> = <R = Reply>(...args: ScriptArgs<K>) => R;

/** A script as a function of an async client. */
export type PromisedScript<K extends number = number> = <R = Reply>(...args: ScriptArgs<K>) => Promise<R>;

/** Whether an error is the server's NOSCRIPT, rather than an error from the script. */
export const isUnknown = (error: unknown): boolean =>
  (error as Error).message.startsWith("NOSCRIPT No matching script");
