// Moves strings between Node and the engine as UTF-16 or Latin-1, which the engine converts. src/wasm/text.rs explains why.
import { Buffer } from "node:buffer";
import { LONG, readText, type TextCodec, writeText } from "../resp/text.js";
import type { InitOutput } from "../wasm/glue.js";
import { SMALL_REQUEST } from "./short.js";

/** The methods behind Buffer's `write()` and `toString()`, which skip the parsing of their arguments. */
interface RawBuffer {
  latin1Slice(start: number, end: number): string;
  ucs2Slice(start: number, end: number): string;
  ucs2Write(text: string, at: number, length: number): number;
}

/** Shorter strings are decoded in JavaScript, which is faster than a call to Node. */
const MIN_READ_BYTES = 25;

/** The bytes that are decoded at once. As UTF-16, and aligned, they fit the smallest request buffer. */
const PIECE_BYTES = SMALL_REQUEST / 2 - 1;

/** How far `text_to_latin1` reads beyond its input. */
const BLOCK_BYTES = 32;

const isContinuation = (byte: number): boolean => byte >> 6 === 2;

/**
 * Creates the codec for one engine, unless the engine was built without the conversions.
 * @param scratch returns the address of the request buffer, which is unused while a reply is read
 */
export function nodeTextCodec(exports: InitOutput, scratch: () => number): TextCodec | undefined {
  const { text_is_ascii: isAscii, text_to_latin1: toLatin1, text_to_utf16: toUtf16, text_to_utf8: toUtf8 } = exports;
  if (!toUtf8) return undefined;
  let wrapped: Uint8Array | undefined;
  let buffer: RawBuffer;
  const bufferOf = (bytes: Uint8Array): RawBuffer => {
    if (bytes !== wrapped) {
      wrapped = bytes;
      buffer = Buffer.from(bytes.buffer) as unknown as RawBuffer;
    }
    return buffer;
  };
  return {
    write(bytes, at, text) {
      const { length } = text;
      if (length >= LONG) return writeText(bytes, at, text);
      // The last two thirds of the string's room, at an even address.
      const units = at + length - ((at + length) % 2);
      bufferOf(bytes).ucs2Write(text, units, 2 * length);
      return toUtf8(units, length, at) >>> 0;
    },
    read(bytes, start, end) {
      if (end - start < MIN_READ_BYTES) return readText(bytes, start, end);
      if (isAscii(start, end - start)) return bufferOf(bytes).latin1Slice(start, end);
      const units = scratch() + (scratch() % 2);
      let text = "";
      let mayBeLatin1 = end + BLOCK_BYTES <= bytes.length;
      for (let from = start, to; from < end; from = to) {
        to = Math.min(from + PIECE_BYTES, end);
        for (let back = 0; back < 3 && to < end && isContinuation(bytes[to]!); back++) to--;
        const latin1End: number = mayBeLatin1 ? toLatin1(from, to - from, units) >>> 0 : 0;
        mayBeLatin1 = latin1End !== 0;
        if (mayBeLatin1) {
          text += bufferOf(bytes).latin1Slice(units, latin1End);
          continue;
        }
        const unitsEnd = toUtf16(from, to - from, units) >>> 0;
        // TextDecoder replaces invalid sequences as the standard requires.
        if (unitsEnd === 0) return readText(bytes, start, end);
        text += bufferOf(bytes).ucs2Slice(units, unitsEnd);
      }
      return text;
    },
  };
}
