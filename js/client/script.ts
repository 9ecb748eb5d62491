// Scripts as functions: what is sent is the SHA-1 of their text, and the text where the server does not know it.
import type { Arg } from "../engine/types.js";
import type { Reply } from "../resp/codec.js";

/** How a script is called. */
export interface ScriptOptions<K extends number = number> {
  /** How many of the first arguments are keys, which it finds in `KEYS`; the others are in `ARGV`. 0 by default. */
  keys?: K;
}

/** The arguments of a script: its keys, and any others. */
export type ScriptArgs<K extends number, T extends Arg[] = []> = number extends K
  ? Arg[]
  : T["length"] extends K
    ? [...T, ...Arg[]]
    : ScriptArgs<K, [...T, Arg]>;

/** A script as a function. `R` is what it answers. */
export type Script<K extends number = number> = <R = Reply>(...args: ScriptArgs<K>) => R;

/** The same where replies are promised. */
export type PromisedScript<K extends number = number> = <R = Reply>(...args: ScriptArgs<K>) => Promise<R>;

/** Whether an error says that the server does not know the script, and not one of the script's own. */
export const isUnknown = (error: unknown): boolean =>
  (error as Error).message.startsWith("NOSCRIPT No matching script");
