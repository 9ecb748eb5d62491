// Splits a stream of RESP bytes into frames, each of which is one complete top-level value.
import { concat } from "./codec.js";

/** First bytes of the RESP types. A number follows those of integers, strings and aggregates. */
const STRINGS = "$=!";
const AGGREGATES = "*~>%";
const LINES = "+-_,#(";

const malformedNumber = () => new Error("invalid RESP reply: malformed number");

/**
 * Finds the end of each frame. It can stop and resume at any byte and buffers nothing, so the time for a frame is
 * linear in its size, however many blocks it arrives in.
 */
export class FrameScanner {
  /** Values that the current frame still lacks. */
  #missing = 1;
  /** Bytes to pass over before the next value. */
  #skip = 0;
  /** The type of the line being read, or "" between lines. */
  #type = "";
  #hasNumber = false;
  /** The digits of the number read so far, or -1 before the first character. */
  #number = -1;
  #isNegative = false;

  /** Returns the position after the current frame, or -1 if it continues beyond `bytes`. Throws if they are not RESP. */
  scan(bytes: Uint8Array, at: number): number {
    for (;;) {
      at += this.#skip;
      this.#skip = Math.max(at - bytes.length, 0);
      if (this.#missing === 0 && this.#skip === 0) {
        this.#missing = 1;
        return at;
      }
      if (at >= bytes.length) return -1;
      if (this.#type === "") this.#beginLine(String.fromCharCode(bytes[at++]!));
      for (let byte; (byte = bytes[at++]) !== 0x0d;) {
        if (byte === undefined) return -1;
        if (!this.#hasNumber) continue;
        if (byte >= 0x30 && byte <= 0x39) this.#number = Math.max(this.#number, 0) * 10 + byte - 0x30;
        else if (byte === 0x2d && this.#number < 0 && !this.#isNegative) this.#isNegative = true;
        else throw malformedNumber();
      }
      this.#endLine();
    }
  }

  #beginLine(type: string): void {
    this.#hasNumber = type === ":" || STRINGS.includes(type) || AGGREGATES.includes(type);
    if (!this.#hasNumber && !LINES.includes(type))
      throw new Error(`invalid RESP reply: unexpected first byte ${JSON.stringify(type)}`);
    this.#type = type;
    this.#number = -1;
    this.#isNegative = false;
  }

  #endLine(): void {
    const type = this.#type;
    this.#type = "";
    this.#missing--;
    this.#skip = 1;
    if (type === ":" && this.#number >= 0) return;
    // RESP2 has two nulls.
    if (!this.#hasNumber || (this.#isNegative && this.#number === 1 && "$*".includes(type))) return;
    if (this.#isNegative || this.#number < 0) throw malformedNumber();
    if (STRINGS.includes(type)) this.#skip += this.#number + 2;
    else this.#missing += type === "%" ? 2 * this.#number : this.#number;
  }
}

/** Receives the frame at `bytes[start..end]`, which is valid only during the call. */
export type OnFrame = (bytes: Uint8Array, start: number, end: number) => void;

/** Reassembles frames from blocks of any size. Only a frame that spans blocks is copied. */
export class FrameReader {
  readonly #scanner = new FrameScanner();
  readonly #onFrame: OnFrame;
  #parts: Uint8Array[] = [];

  constructor(onFrame: OnFrame) {
    this.#onFrame = onFrame;
  }

  write(block: Uint8Array): void {
    // The slice() of Node's Buffer does not copy, and decoders rely on it to.
    const bytes =
      block.constructor === Uint8Array ? block : new Uint8Array(block.buffer, block.byteOffset, block.length);
    for (let start = 0, end; start < bytes.length; start = end) {
      end = this.#scanner.scan(bytes, start);
      if (end < 0) return void this.#parts.push(bytes.slice(start));
      if (this.#parts.length === 0) this.#onFrame(bytes, start, end);
      else {
        const frame = concat([...this.#parts.splice(0), bytes.subarray(0, end)]);
        this.#onFrame(frame, 0, frame.length);
      }
    }
  }
}

/**
 * Passes on the bytes that follow a stream's first frame, such as the reply to a HELLO that the reader did not send.
 * `accepts` receives the first byte of that frame. If it returns false, nothing is passed on.
 */
export function afterFirstFrame(
  onData: (bytes: Uint8Array) => void,
  accepts: (type: number) => boolean = () => true,
): (bytes: Uint8Array) => void {
  let scanner: FrameScanner | undefined = new FrameScanner();
  let isAccepted: boolean | undefined;
  return (bytes) => {
    if (bytes.length === 0 || !(isAccepted ??= accepts(bytes[0]!))) return;
    if (!scanner) return onData(bytes);
    const end = scanner.scan(bytes, 0);
    if (end < 0) return;
    scanner = undefined;
    if (end < bytes.length) onData(bytes.subarray(end));
  };
}
