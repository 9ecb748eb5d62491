// Texts from and to bytes. The platforms' encoders cost more for a call than short texts do altogether, and most texts
// here are short: those are read and written by hand.

const encoder = new TextEncoder();

// A byte order mark is an ordinary character here.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Longest text that is written character by character. */
const WRITTEN = 48;

/** Length from which on a text's bytes are counted before it is written. */
export const LONG = 80 << 10;

/** Longest text that is read in one call of fromCharCode. */
const READ = 24;

/** The UTF-8 text at `start..end`. */
export function readText(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > READ) return decoder.decode(bytes.subarray(start, end));
  let all = 0;
  for (let at = start; at < end; at++) all |= bytes[at]!;
  return all > 127 ? decoder.decode(bytes.subarray(start, end)) : readShort(bytes, start, end - start);
}

const char = String.fromCharCode;
const charCodeAt = String.prototype.charCodeAt;

/**
 * `text.charCodeAt(at)` without the lookup of the method, which takes several times as long as the call once V8 has seen more than
 * four kinds of strings, such as literals, concatenations and slices.
 */
const unitAt = (text: string, at: number): number => charCodeAt.call(text, at);

// Names of properties must be text, and tell bytes apart that are none: there a byte that is no part of UTF-8 becomes half a
// surrogate pair, U+DC00 and the byte, which no UTF-8 stands for. Written again it is that byte.
const HALVES = /[\uDC80-\uDCFF]/u;

/** Whether a string has such a half. Searching a string beyond Latin-1 takes ten times as long as encoding it. */
const hasHalves = (text: string): boolean => !text.isWellFormed() && HALVES.test(text);

/** Recent ASCII names. Replies repeat them, and a new string would have to be hashed and interned to become a property name. */
const names: string[] = Array(256).fill("");

/** Their bytes, {@link READ} for each, which compare faster than the characters of a string. */
const nameBytes = new Uint8Array(256 * READ);

/** {@link readText} for a name: different bytes are different names. */
export function readName(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start;
  const slot = (bytes[start]! * 31 + bytes[end - 1]! * 7 + length) & 255;
  const recent = names[slot]!;
  let same = 0;
  if (recent.length === length) while (same < length && nameBytes[slot * READ + same] === bytes[start + same]) same++;
  if (same === length && length > 0) return recent;
  const text = readText(bytes, start, end);
  if (!text.includes("\uFFFD")) {
    if (length !== text.length || length > READ) return text;
    for (let i = 0; i < length; i++) nameBytes[slot * READ + i] = bytes[start + i]!;
    return (names[slot] = text);
  }
  let name = "";
  let from = start;
  for (let at = start; at < end; ) {
    const size = sizeAt(bytes, at, end);
    if (size > 0) {
      at += size;
      continue;
    }
    if (from < at) name += readText(bytes, from, at);
    name += char(0xdc00 + bytes[at]!);
    from = ++at;
  }
  return name + readText(bytes, from, end);
}

/** Bytes of the character at `at`; 0 where there is none. */
function sizeAt(bytes: Uint8Array, at: number, end: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  const size = first < 0xc2 || first > 0xf4 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (size === 0 || at + size > end) return 0;
  // Neither longer than need be, nor a surrogate, nor beyond the last character.
  const second = bytes[at + 1]!;
  const least = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  const most = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  if (second < least || second > most) return 0;
  for (let more = 2; more < size; more++) if (bytes[at + more]! >> 6 !== 2) return 0;
  return size;
}

/** Writes text that holds bytes as {@link readName} names them; the position behind it. */
function writeExact(bytes: Uint8Array, at: number, text: string): number {
  for (const part of text.split(/([\uDC80-\uDCFF])/u)) {
    if (HALVES.test(part)) bytes[at++] = part.charCodeAt(0) & 0xff;
    else at += encoder.encodeInto(part, bytes.subarray(at)).written;
  }
  return at;
}

/**
 * One call for each length: it makes one flat string at once, where pieces put together take twice the time and are
 * flattened by who uses them first.
 */
function readShort(b: Uint8Array, a: number, length: number): string {
  switch (length) {
    case 1: return char(b[a]!);
    case 2: return char(b[a]!, b[a + 1]!);
    case 3: return char(b[a]!, b[a + 1]!, b[a + 2]!);
    case 4: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!);
    case 5: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!);
    case 6: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!);
    case 7: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!);
    case 8: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!);
    case 9: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!);
    case 10: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!);
    case 11: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!);
    case 12: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!);
    case 13: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!);
    case 14: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!);
    case 15: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!);
    case 16: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!);
    case 17: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!);
    case 18: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!);
    case 19: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!, b[a + 18]!);
    case 20: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!, b[a + 18]!, b[a + 19]!);
    case 21: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!, b[a + 18]!, b[a + 19]!, b[a + 20]!);
    case 22: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!, b[a + 18]!, b[a + 19]!, b[a + 20]!, b[a + 21]!);
    case 23: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!, b[a + 18]!, b[a + 19]!, b[a + 20]!, b[a + 21]!, b[a + 22]!);
    case 24: return char(b[a]!, b[a + 1]!, b[a + 2]!, b[a + 3]!, b[a + 4]!, b[a + 5]!, b[a + 6]!, b[a + 7]!, b[a + 8]!, b[a + 9]!, b[a + 10]!, b[a + 11]!, b[a + 12]!, b[a + 13]!, b[a + 14]!, b[a + 15]!, b[a + 16]!, b[a + 17]!, b[a + 18]!, b[a + 19]!, b[a + 20]!, b[a + 21]!, b[a + 22]!, b[a + 23]!);
    default: return "";
  }
}

/** Writes text as UTF-8 at `at`, where room for three bytes a character is; the position behind it. */
export function writeText(bytes: Uint8Array, at: number, text: string): number {
  const length = text.length;
  if (length <= WRITTEN) {
    let i = 0;
    for (; i < length; i++) {
      const code = unitAt(text, i);
      if (code > 127) break;
      bytes[at + i] = code;
    }
    if (i === length) return at + length;
  }
  if (hasHalves(text)) return writeExact(bytes, at, text);
  return at + encoder.encodeInto(text, bytes.subarray(at, at + length * 3)).written;
}

export const BEYOND_ASCII = /[^\0-\x7f]/;

/** Bytes that a text takes at most. Of a long one they are counted: memory for all that it could be may not be there. */
export function roomFor(text: string): number {
  return text.length < LONG ? text.length * 3 : countBytes(text);
}

/** The length of a string in UTF-8, or a little more if it has surrogates. */
export function countBytes(text: string): number {
  const { length } = text;
  if (!BEYOND_ASCII.test(text)) return length;
  let bytes = length;
  for (let at = 0; at < length; at++) {
    const unit = unitAt(text, at);
    if (unit > 0x7f) bytes += unit > 0x7ff ? 2 : 1;
  }
  return bytes;
}

/** Writes a number or bigint in decimal; the position behind it. */
export function writeNumber(bytes: Uint8Array, at: number, number: number | bigint): number {
  if (typeof number !== "number" || (number & 0x7fffffff) !== number) return writeText(bytes, at, String(number));
  let end = at + 1;
  for (let limit = 10; limit <= number; limit *= 10) end++;
  for (let rest = number | 0, digit = end; digit > at; rest = (rest / 10) | 0) bytes[--digit] = 48 + (rest % 10);
  return end;
}

/** UTF-8. */
export function encode(text: string): Uint8Array {
  if (!hasHalves(text)) return encoder.encode(text);
  const bytes = new Uint8Array(text.length * 3);
  return bytes.slice(0, writeExact(bytes, 0, text));
}
