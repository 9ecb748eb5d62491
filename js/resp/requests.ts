// Reads the requests that a client sends to a server written in JavaScript.
import { ReplyError } from "../errors/index.js";
import { concat, Decoder } from "./codec.js";
import { FrameScanner } from "./frames.js";
import { encode } from "./text.js";

const ARRAY = 0x2a;
const NEWLINE = 0x0a;

/** Reassembles requests from blocks of any size. A request is an array of bulk strings, or words on a line. */
export class RequestReader {
  readonly #maxSize: number;
  readonly #splitLine: (line: Uint8Array) => Uint8Array[];
  readonly #scanner = new FrameScanner();
  #parts: Uint8Array[] = [];
  #size = 0;

  constructor(maxSize: number, splitLine = wordsOf) {
    this.#splitLine = splitLine;
    this.#maxSize = maxSize;
  }

  get hasPartialRequest(): boolean {
    return this.#parts.length > 0;
  }

  get partialBytes(): number {
    return this.#size;
  }

  /** The blocks of the request that is not complete yet. */
  get partialRequest(): readonly Uint8Array[] {
    return this.#parts;
  }

  /** Yields the requests that these bytes complete. Throws for invalid input. */
  *take(bytes: Uint8Array): Generator<Uint8Array[]> {
    for (let start = 0, end; start < bytes.length; start = end) {
      const isArray = (this.#parts[0]?.[0] ?? bytes[start]) === ARRAY;
      end = isArray ? this.#scanner.scan(bytes, start) : bytes.indexOf(NEWLINE, start) + 1;
      if (end <= 0) return this.#hold(bytes.slice(start));
      const frame = concat([...this.#parts.splice(0), bytes.subarray(start, end)]);
      this.#size = 0;
      const request = isArray ? argumentsOf(frame) : this.#splitLine(frame);
      if (request.length > 0) yield request;
    }
  }

  #hold(part: Uint8Array): void {
    this.#parts.push(part);
    this.#size += part.length;
    if (this.#size > this.#maxSize) throw new ReplyError("ERR Protocol error: invalid bulk length");
  }
}

function argumentsOf(frame: Uint8Array): Uint8Array[] {
  const decoder = new Decoder().reset(frame);
  decoder.binary = true;
  const request = decoder.read();
  if (!Array.isArray(request) || !request.every((part) => part instanceof Uint8Array))
    throw new ReplyError("ERR Protocol error: expected '$'");
  return request;
}

const wordsOf = (line: Uint8Array): Uint8Array[] =>
  new TextDecoder().decode(line).split(/\s+/).filter(Boolean).map(encode);
