// What the methods of commands take and answer: the types that the generated map of commands is written with.
import type { Arg } from "../resp/codec.js";

export type { Arg } from "../resp/codec.js";

/** A value or several: what repeats may be given one by one or as an array. */
export type Many = Arg | readonly Arg[];

/** An integer argument. */
export type Integer = number | bigint;

/** A floating point argument; text for what numbers cannot say, such as `(5` or `-inf`. */
export type Double = number | bigint | string;

/**
 * A counter's reply, to calculate with. Beyond 2^53 it comes as a bigint, so that no digit is lost: `BigInt(reply)` is exact for every
 * counter, and arithmetic with numbers throws there instead of being wrong.
 */
export type Int = number;

/** One of several words, in either case. */
export type Word<W extends string> = W | Lowercase<W>;

/** Where a stream is cut: exactly there, or with `~` where it costs least. */
export type Trim<T> = T | readonly [operator: "=" | "~", threshold: T];

/** At most one of these options. */
export type OneOf<T> = { [K in keyof T]: { [P in K]?: T[P] } & { [P in Exclude<keyof T, K>]?: undefined } }[keyof T];

/** One of these options. */
export type ExactlyOne<T> = {
  [K in keyof T]: { [P in K]: T[P] } & { [P in Exclude<keyof T, K>]?: undefined };
}[keyof T];

/** What every command that may wait takes. */
export interface WaitOptions {
  /** Ends the wait: it leaves the queue in the engine, and the promise is rejected with the signal's reason. */
  signal?: AbortSignal;
}
