// Decodes replies that are to be encoded again, without losing the RESP3 types that JavaScript's values cannot tell apart.
import { Decoder, type Reply } from "./codec.js";
import { readText } from "./text.js";

const DOUBLE = 0x2c;
const BIG_NUMBER = 0x28;
const SET = 0x7e;
const VERBATIM = 0x3d;

/** The first byte of each value's encoding, if that is not the usual one. */
const types = new WeakMap<object, number>();

/** The character that begins the RESP3 encoding of a value from {@link TypedDecoder}, unless it is the usual one. */
export const typeOf = (value: object): string | undefined =>
  types.has(value) ? String.fromCharCode(types.get(value)!) : undefined;

/** In binary mode, doubles and big numbers become the bytes of their text, as they are in RESP2. */
export class TypedDecoder extends Decoder {
  override read(depth = 0): Reply {
    const start = this.at;
    const type = this.bytes[start]!;
    let reply = super.read(depth);
    if (!this.binary) return reply;
    if (type === DOUBLE || type === BIG_NUMBER) {
      const text = this.bytes.slice(start + 1, this.at - 2);
      // A script can use a number as the key of a map.
      reply = Object.assign(text, { toString: () => readText(text, 0, text.length) });
    } else if (type !== SET && type !== VERBATIM) return reply;
    if (typeof reply === "object" && reply !== null) types.set(reply, type);
    return reply;
  }
}
