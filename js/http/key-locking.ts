// Converts a library whose functions have Upstash's flag `allow-key-locking`. The flag has no effect here, and Redis
// refuses a whole file that contains it. So the code that is stored, replicated and exported drops the flag itself.
//
// src/engine/scripts/key_locking.rs makes the same change to the libraries of RDB files.
import { word } from "../client/marks.js";
import { isBytes } from "../resp/bytes.js";
import { type Arg, concat } from "../resp/codec.js";
import { encode } from "../resp/text.js";

/**
 * Defines the replacement of `redis.register_function`. It has no line break, so that errors keep their line numbers.
 * A library that is loading has no `ipairs` or `type`.
 */
const FILTER =
  "local function redis_register_function(f, ...) " +
  "if not ... and f.flags and f.flags[1] then local flags = {} for i = 1, #f.flags do " +
  "if f.flags[i] ~= 'allow-key-locking' then flags[#flags + 1] = f.flags[i] end end f.flags = flags end " +
  "return redis.register_function(f, ...) end ";

const UNDERSCORE = 0x5f;

/** Matches long brackets, comments and strings too, so that their contents are skipped. An unterminated one takes the rest. */
const REGISTER_OR_TEXT =
  /redis\.register_function|(?:--)?\[(=*)\[[^]*?(?:\]\1\]|$)|--[^\n]*|(["'])(?:\\[^]|(?!\2)[^\\])*\2?/g;

/** Returns the code unchanged if it does not name the flag, or has been converted. */
export function withoutKeyLocking(code: Uint8Array): Uint8Array {
  // One character for each byte, because Lua source need not be UTF-8.
  const text = new TextDecoder("latin1").decode(code);
  if (!/["'[]allow-key-locking/.test(text) || text.includes(FILTER)) return code;
  const renamed = new Uint8Array(code);
  const start = text.indexOf("\n") + 1;
  for (const { 0: match, index } of text.slice(start).matchAll(REGISTER_OR_TEXT))
    if (match.startsWith("redis")) renamed[start + index + "redis".length] = UNDERSCORE;
  return concat([renamed.subarray(0, start), encode(FILTER), renamed.subarray(start)]);
}

/** Converts the library if the command is FUNCTION LOAD. */
export function convertLibraryIn(args: readonly Arg[]): readonly Arg[] {
  if (args.length < 3 || word(args[0]) !== "function" || word(args[1]) !== "load") return args;
  const code = args.at(-1)!;
  return [...args.slice(0, -1), withoutKeyLocking(isBytes(code) ? code : encode(String(code)))];
}
