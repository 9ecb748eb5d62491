// The encoding of the typed view. It preserves every value, and other clients can read and write the common ones.
//
//   a string                            as it is, or as JSON if it could be mistaken for another value
//   a number, boolean, null, plain data JSON, so that INCR works on an integer
//   anything else                       see marked.ts
import { serialize } from "./index.js";
import { fromMarked, isMarked, toMarked } from "./marked.js";

/** Spares most ordinary strings the cost of a failing JSON.parse(). */
const MAY_BE_JSON = /^(?:["[{]|(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]\d+)?)$)/;

/** UTF-8 cannot represent these, but JSON escapes them. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Counters have 64 bits, so their digits may not fit in a number. */
const isLargeInteger = (text: string): boolean => /^-?\d{16,21}$/.test(text) && !Number.isSafeInteger(Number(text));

/** Throws a TypeError for a value that cannot be restored. */
export function encodeValue(value: unknown): string {
  if (typeof value === "string")
    return MAY_BE_JSON.test(value) || isMarked(value) || LONE_SURROGATE.test(value) ? JSON.stringify(value) : value;
  const serialized = serialize(value);
  return serialized.format === "json" && !isLargeInteger(serialized.text) ? serialized.text : toMarked(serialized);
}

/** Throws if a marked value is corrupt. */
export function decodeValue(text: string): unknown {
  if (isMarked(text)) return fromMarked(text);
  if (!MAY_BE_JSON.test(text)) return text;
  if (isLargeInteger(text)) return BigInt(text);
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "number" && !Number.isFinite(value) ? text : value;
  } catch {
    // Another client wrote a string such as "[info] started".
    return text;
  }
}
