// The argument and result types that the generated command methods use.
import type { Arg } from "../resp/codec.js";

export type { Arg } from "../resp/codec.js";

/** One value, or an array of values. */
export type Many = Arg | readonly Arg[];

/** An integer argument. */
export type Integer = number | bigint;

/** A floating-point argument. Use a string for forms such as `(5` or `-inf`. */
export type Double = number | bigint | string;

/**
 * The reply of a counter. Beyond 2^53 it is a bigint at run time, so that no digit is lost. `BigInt(reply)` is always
 * exact, and arithmetic that mixes such a reply with numbers throws instead of giving a wrong result.
 */
export type Int = number;

/** A keyword, in upper or lower case. */
export type Word<W extends string> = W | Lowercase<W>;

/** The threshold for trimming a stream: exact, or approximate and cheaper with `~`. */
export type Trim<T> = T | readonly [operator: "=" | "~", threshold: T];

/** At most one of these options. */
export type OneOf<T> = { [K in keyof T]: { [P in K]?: T[P] } & { [P in Exclude<keyof T, K>]?: undefined } }[keyof T];

/** Exactly one of these options. */
export type ExactlyOne<T> = {
  [K in keyof T]: { [P in K]: T[P] } & { [P in Exclude<keyof T, K>]?: undefined };
}[keyof T];

/** The options of every blocking command. */
export interface WaitOptions {
  /**
   * Cancels the command, which then rejects with the signal's reason. It still resolves if it had already popped an
   * element, and rejects with an `InterruptedError` if that cannot be determined.
   */
  signal?: AbortSignal;
}
