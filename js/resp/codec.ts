// RESP from and to JavaScript values. Decoding reads straight out of the bytes it is given, which may be the
// engine's own memory: nothing it returns refers to them.
import { isBytes } from "./bytes.js";
import { ReplyError } from "../errors/index.js";
import { BEYOND_ASCII, encode, readName, readText } from "./text.js";

/** What an argument may be. Numbers and bigints are sent as decimal text. */
export type Arg = string | Uint8Array | number | bigint;

/** A decoded reply. Maps become plain objects without prototype, sets and pushes arrays; integers beyond 2^53 stay exact as bigint. */
export type Reply = string | number | bigint | boolean | null | Uint8Array | ReplyError | Reply[] | { [key: string]: Reply };

const truncated = () => new Error("invalid RESP reply: it is truncated");

/** Deeper replies become an error, because decoding or serializing them could overflow the stack. */
const MAX_DEPTH = 1024;

/**
 * Decodes complete replies. `FrameReader` finds where they end in a stream.
 *
 * `binary` makes bulk strings `Uint8Array` copies instead of text; keys of maps stay text, in which bytes that are none stay apart.
 */
export class Decoder {
  bytes: Uint8Array = new Uint8Array();
  at = 0;
  end = 0;
  binary = false;
  /** Elements below `MAX_DEPTH` that have yet to be skipped. */
  #excess = 0;

  /** Read from `bytes[start..end]` from now on. */
  reset(bytes: Uint8Array, start = 0, end = bytes.length): this {
    this.bytes = bytes;
    this.at = start;
    this.end = end;
    return this;
  }

  /** The next reply, which must be whole. */
  read(depth = 0): Reply {
    if (this.at >= this.end) throw truncated();
    const type = this.bytes[this.at++]!;
    switch (type) {
      case 0x24: { // $
        const length = this.#length();
        if (length < 0) return null;
        const start = this.at;
        if (start + length + 2 > this.end) throw truncated();
        this.at = start + length + 2;
        return this.binary ? this.bytes.slice(start, start + length) : readText(this.bytes, start, start + length);
      }
      case 0x3a: // :
        return this.#integer();
      case 0x2b: // +
        return this.#line();
      case 0x5f: // _
        this.#line();
        return null;
      case 0x2d: // -
        return new ReplyError(this.#line());
      case 0x2a: // *
      case 0x7e: // ~
      case 0x3e: // >
      case 0x25: // %
        return this.#aggregate(type === 0x25, depth);
      case 0x2c: { // ,
        const text = this.#line();
        return text === "inf" ? Infinity : text === "-inf" ? -Infinity : Number(text);
      }
      case 0x23: // #
        return this.#line() === "t";
      case 0x28: { // (
        // A script can put any text in a big number.
        const text = this.#line();
        return /^[+-]?\d+$/.test(text) ? BigInt(text) : text;
      }
      case 0x3d: { // =
        const length = this.#length();
        const start = this.at;
        if (start + length + 2 > this.end) throw truncated();
        this.at = start + length + 2;
        return this.binary ? this.bytes.slice(start + 4, start + length) : readText(this.bytes, start + 4, start + length);
      }
      case 0x21: { // !
        const length = this.#length();
        const start = this.at;
        if (start + length + 2 > this.end) throw truncated();
        this.at = start + length + 2;
        return new ReplyError(readText(this.bytes, start, start + length));
      }
      default:
        throw new Error(`invalid RESP reply: unexpected first byte ${type}`);
    }
  }

  /** The key of a map. */
  #name(depth: number): string {
    if (this.bytes[this.at] !== 0x24 || this.bytes[this.at + 1] === 0x2d) {
      const start = this.at;
      const key = this.read(depth);
      try {
        return String(key);
      } catch {
        // A script can use a map as a key. It has no toString(), so its encoding serves as the name.
        return readName(this.bytes, start, this.at);
      }
    }
    this.at++;
    const length = this.#length();
    const start = this.at;
    if (start + length + 2 > this.end) throw truncated();
    this.at = start + length + 2;
    return readName(this.bytes, start, start + length);
  }

  #aggregate(isMap: boolean, depth: number): Reply {
    const length = this.#length();
    if (length < 0) return null;
    if (depth === 0) this.#excess = 0;
    const items = isMap ? Object.create(null) : [];
    if (depth === MAX_DEPTH) this.#excess += isMap ? 2 * length : length;
    else if (isMap) for (let i = 0; i < length; i++) items[this.#name(depth + 1)] = this.read(depth + 1);
    else for (let i = 0; i < length; i++) items.push(this.read(depth + 1));
    if (depth > 0 || this.#excess === 0) return items;
    // Consuming the right number of elements, at any level, ends exactly where the next reply starts.
    while (this.#excess-- > 0) this.read(MAX_DEPTH);
    return new ReplyError("ERR the reply is nested too deeply");
  }

  #length(): number {
    const bytes = this.bytes;
    let at = this.at;
    let value = 0;
    let negative = false;
    if (bytes[at] === 0x2d) {
      negative = true;
      at++;
    }
    for (; at < this.end; at++) {
      const byte = bytes[at]!;
      if (byte === 0x0d) {
        if (at + 2 > this.end) throw truncated();
        this.at = at + 2;
        return negative ? -value : value;
      }
      value = value * 10 + (byte - 48);
    }
    throw truncated();
  }

  #integer(): number | bigint {
    const start = this.at;
    const value = this.#length();
    if (Number.isSafeInteger(value)) return value;
    return BigInt(readText(this.bytes, start, this.at - 2));
  }

  #line(): string {
    const bytes = this.bytes;
    let at = this.at;
    while (at < this.end && bytes[at] !== 0x0d) at++;
    if (at + 2 > this.end) throw truncated();
    const text = readText(bytes, this.at, at);
    this.at = at + 2;
    return text;
  }
}

/** Commands are collected in a string, which is encoded when it reaches this length. */
const FLUSH_LENGTH = 1 << 20;

/** Encodes commands as RESP arrays of bulk strings. */
export function encodeCommands(commands: readonly (readonly Arg[])[]): Uint8Array {
  const parts: Uint8Array[] = [];
  let text = "";
  for (const args of commands) {
    text += `*${args.length}\r\n`;
    for (const arg of args) {
      const value = isBytes(arg) ? arg : String(arg);
      if (typeof value === "string" && text.length + value.length < FLUSH_LENGTH && !BEYOND_ASCII.test(value)) {
        text += `$${value.length}\r\n${value}\r\n`;
        continue;
      }
      const bytes = typeof value === "string" ? encode(value) : value;
      parts.push(encode(`${text}$${bytes.length}\r\n`), bytes);
      text = "\r\n";
    }
  }
  return parts.length === 0 ? encode(text) : concat([...parts, encode(text)]);
}

/** Encodes one command. */
export const encodeCommand = (args: readonly Arg[]): Uint8Array => encodeCommands([args]);

/** One array out of several. */
export function concat(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
