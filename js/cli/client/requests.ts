// Finds the requests in the input of `cachelet cli --pipe`, so that only complete ones reach the server. Otherwise the
// server would take the next bytes that it receives for the rest of the last request, and store them.
import { encode } from "../../resp/text.js";

const [CR, LF, STAR, DOLLAR, ZERO, NINE] = [0x0d, 0x0a, 0x2a, 0x24, 0x30, 0x39];

/** The longest inline command that Redis waits for. */
const MAX_INLINE_BYTES = 64 << 10;

/** The end of CLIENT REPLY OFF or SKIP, inline or in RESP. */
const MUTES_REPLIES = /reply["']?\s{1,32}(?:\$\d\r\n)?["']?(?:off|skip)/i;

/** The start of JSON after a byte order mark, or of a RESP argument that is JSON in UTF-16. */
// oxlint-disable-next-line no-control-regex -- UTF-16 has zero bytes.
const MISENCODED_JSON = /(?:\xef\xbb\xbf|\xff\xfe|\xfe\xff\0)[[{"]|\r\n\0?[[{"]\0/;

const TAIL_LENGTH = 64;

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Converts the line endings of inline commands to LF, if they are all CR. */
async function* withLineFeeds(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let head: Buffer | undefined = Buffer.alloc(0);
  let converts = false;
  const convert = (bytes: Uint8Array) => (converts ? bytes.map((byte) => (byte === CR ? LF : byte)) : bytes);
  const usesCr = (bytes: Buffer) => !bytes.includes(LF) && bytes.includes(CR) && bytes.indexOf("*") !== 0;
  for await (let part of input) {
    if (head) {
      head = Buffer.concat([head, part]);
      if (!head.includes(LF) && head.length <= MAX_INLINE_BYTES) continue;
      // The LF of a long first line may be in the next part.
      [converts, part, head] = [usesCr(head.subarray(0, -1)) && head.at(-1) !== LF, head, undefined];
    }
    yield convert(part);
  }
  if (!head) return;
  converts = usesCr(head);
  yield convert(head);
}

/** The fast path: returns the end of the RESP command at `at`, or 0 unless it is complete, valid and not empty. */
function endOfCommand(bytes: Uint8Array, at: number): number {
  for (let type = STAR, left = 1; left > 0; type = DOLLAR) {
    if (bytes[at++] !== type) return 0;
    const start = at;
    let number = 0;
    for (; bytes[at]! >= ZERO && bytes[at]! <= NINE; at++) number = number * 10 + bytes[at]! - ZERO;
    if (at === start || bytes[at++] !== CR || bytes[at++] !== LF || (type === STAR && number === 0)) return 0;
    left = type === STAR ? number : left - 1;
    if (type === STAR) continue;
    at += number;
    if (bytes[at++] !== CR || bytes[at++] !== LF) return 0;
  }
  return at;
}

/** Splits RESP commands and inline commands as a server does. */
export class RequestSplitter {
  /** The number of complete requests so far, without blank lines. */
  count = 0;
  /** Why the input was not read to its end. */
  problem: string | undefined;
  /** Whether the input may have turned replies off. A value that only looks like that command counts too. */
  mayMuteReplies = false;
  /** Whether a value looks like JSON with a byte order mark, or in UTF-16. */
  hasMisencodedJson = false;
  /** The end of the previous part, where either of those may have begun. */
  #tail = "";
  /** What the next line is. `end` is the empty line after an argument. */
  #expected: "request" | "length" | "end" = "request";
  #argumentsLeft = 0;
  #bytesLeft = 0;
  /** The part of the current line that has arrived, in Latin-1. */
  #line = "";
  /** The bytes of the incomplete request. */
  #held: Uint8Array[] = [];

  /** Yields the bytes of complete requests, and adds the last line ending if it is missing. Stops at a `problem`. */
  async *split(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const part of withLineFeeds(input)) {
      yield* this.#take(part);
      if (this.problem) return;
    }
    if (this.#held.length === 0) return;
    const isInline = this.#expected === "request" && !this.#line.startsWith("*");
    if (isInline || (this.#expected === "end" && this.#argumentsLeft === 1 && this.#bytesLeft === 0))
      yield* this.#take(encode(this.#line.endsWith("\r") ? "\n" : "\r\n"));
    else if (this.#expected === "request" && /\r./.test(this.#line))
      this.#fail("RESP lines must end with CRLF, not CR");
    else this.#fail("the input ends in the middle of it");
  }

  #take(bytes: Uint8Array): Uint8Array[] {
    const text = bufferOf(bytes).toString("latin1");
    const contains = (pattern: RegExp) => pattern.test(text) || pattern.test(this.#tail + text.slice(0, TAIL_LENGTH));
    this.mayMuteReplies ||= contains(MUTES_REPLIES);
    this.hasMisencodedJson ||= contains(MISENCODED_JSON);
    this.#tail = (this.#tail + text.slice(-TAIL_LENGTH)).slice(-TAIL_LENGTH);
    let completeEnd = 0;
    for (let at = 0; at < text.length && !this.problem;) {
      const commandEnd = this.#expected === "request" && this.#line === "" ? endOfCommand(bytes, at) : 0;
      if (commandEnd > 0) {
        this.count++;
        at = completeEnd = commandEnd;
        continue;
      }
      const skipped = Math.min(this.#bytesLeft, text.length - at);
      this.#bytesLeft -= skipped;
      at += skipped;
      const end = text.indexOf("\n", at) + 1;
      this.#line += text.slice(at, end || text.length);
      if (end === 0) break;
      const line = this.#line;
      this.#line = "";
      at = end;
      if (this.#endsRequest(line)) completeEnd = end;
    }
    const complete = completeEnd > 0 ? [...this.#held.splice(0), bytes.subarray(0, completeEnd)] : [];
    if (completeEnd < bytes.length) this.#held.push(bytes.subarray(completeEnd));
    return complete;
  }

  /** Takes one line with its ending. Returns whether it is the last of a request. */
  #endsRequest(line: string): boolean {
    if (this.#expected === "request" && !line.startsWith("*")) {
      if (/[^ \t-\r]/.test(line)) this.count++;
      return true;
    }
    if (this.#expected === "end") {
      if (line !== "\r\n") return this.#fail("an argument does not have its declared length. Lengths count bytes");
      this.#expected = --this.#argumentsLeft > 0 ? "length" : "request";
      if (this.#argumentsLeft === 0) this.count++;
      return this.#argumentsLeft === 0;
    }
    if (!line.endsWith("\r\n")) return this.#fail("RESP lines must end with CRLF, not LF");
    if (this.#expected === "request") {
      if (!/^\*-?\d+\r\n$/.test(line)) return this.#fail("expected a number after *");
      this.#argumentsLeft = Number(line.slice(1));
      if (this.#argumentsLeft > 0) this.#expected = "length";
      return this.#argumentsLeft <= 0;
    }
    if (!/^\$\d+\r\n$/.test(line)) return this.#fail("expected $ and the length of an argument");
    this.#bytesLeft = Number(line.slice(1));
    this.#expected = "end";
    return false;
  }

  #fail(why: string): false {
    this.problem = `stopped before command ${this.count + 1}: ${why}`;
    return false;
  }
}
