// Converts a large RESP2 reply to the REST API's JSON, one chunk at a time. Decoded or as JSON, the whole reply could take
// several times its size.
import { concat, Decoder } from "../resp/codec.js";
import { encode, readText } from "../resp/text.js";
import { itemOf, jsonOf } from "./json.js";
import { CHUNK_BYTES } from "./reply-streams.js";
import { sizeWithTail, type Tail, takeTail } from "./reply-tail.js";

const ARRAY = 0x2a;
const BULK = 0x24;
const ERROR = 0x2d;
const CR = 0x0d;

/** Longer strings are converted in pieces of this size. It is a multiple of 3, so that Base64 needs no padding. */
const PIECE_BYTES = 48 << 10;

export class JsonTail implements Tail {
  size: number;
  readonly #source: Tail | undefined;
  readonly #decoder = new Decoder();
  readonly #isBase64: boolean;
  readonly #texts: Generator<string, void>;

  /** @param isList whether each element is an item, as in the reply to EXEC */
  constructor(reply: Uint8Array, isBase64: boolean, isList: boolean) {
    this.size = sizeWithTail(reply);
    this.#source = takeTail(reply);
    this.#decoder.reset(reply).binary = isBase64;
    this.#isBase64 = isBase64;
    this.#texts = this.#convert(isList ? 1 : 0);
  }

  read(): Uint8Array {
    let text = "";
    while (text.length < CHUNK_BYTES && this.size > 0) {
      const next = this.#texts.next();
      if (next.done) this.size = 0;
      else text += next.value;
    }
    return encode(text);
  }

  drop(): void {
    this.#source?.drop();
  }

  /** It does not recurse, because a script chooses the depth of its reply. */
  *#convert(itemDepth: number): Generator<string, void> {
    const decoder = this.#decoder;
    const arrays: { remaining: number; end: string }[] = [];
    do {
      const isItem = arrays.length === itemDepth;
      const bytes = this.#peek();
      const type = bytes[0];
      const lineEnd = bytes.indexOf(CR);
      const length = type === ARRAY || type === BULK ? Number(readText(bytes, 1, lineEnd)) : 0;
      const start = type === ERROR ? '{"error":' : isItem ? '{"result":' : "";
      const end = start && "}";
      if (type === ARRAY && length > 0) {
        decoder.at += lineEnd + 2;
        arrays.push({ remaining: length, end: `]${end}` });
        yield `${start}[`;
        continue;
      }
      if (lineEnd >= 0 && lineEnd + length < PIECE_BYTES) {
        yield (isItem ? itemOf : jsonOf)(decoder.read(), this.#isBase64);
      } else {
        decoder.at += type === BULK ? lineEnd + 2 : 1;
        yield `${start}"`;
        yield* this.#longString(type === BULK ? length : Infinity, this.#isBase64 && type !== ERROR);
        yield `"${end}`;
      }
      while (arrays.length > 0 && --arrays.at(-1)!.remaining === 0) yield arrays.pop()!.end;
      if (arrays.length > 0) yield ",";
    } while (arrays.length > 0);
  }

  /** A `length` of Infinity means the rest of the line. */
  *#longString(length: number, isBase64: boolean): Generator<string, void> {
    const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
    do {
      const bytes = this.#peek();
      if (length === Infinity && bytes.includes(CR)) length = bytes.indexOf(CR);
      const piece = bytes.subarray(0, length);
      length -= piece.length;
      this.#decoder.at += piece.length;
      yield isBase64 ? piece.toBase64() : JSON.stringify(utf8.decode(piece, { stream: length > 0 })).slice(1, -1);
    } while (length > 0);
    this.#decoder.at += 2;
  }

  /** Returns the next piece. The decoder also has the line breaks of a value that ends in it. */
  #peek(): Uint8Array {
    const decoder = this.#decoder;
    while (decoder.end - decoder.at < 2 * PIECE_BYTES && this.#source?.size)
      decoder.reset(concat([decoder.bytes.subarray(decoder.at), this.#source.read()]));
    if (decoder.at >= decoder.end) throw new Error("invalid RESP reply: it is truncated");
    return decoder.bytes.subarray(decoder.at, decoder.at + PIECE_BYTES);
  }
}
