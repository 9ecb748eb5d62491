// Passes a command to a session of the engine as RESP. It reuses one buffer, because allocating costs more than a command.
import { type Door, SMALL_REQUEST } from "../engine/door.js";
import { isBytes } from "../resp/bytes.js";
import type { Arg } from "../resp/codec.js";
import { BEYOND_ASCII, encode, writeNumber, writeText } from "../resp/text.js";

const ARRAY = 0x2a;
const BULK = 0x24;

/** Room for the line break after an argument, and the header of the next one. */
const FRAMING_BYTES = 16;

const buffer = /* @__PURE__ */ new Uint8Array(SMALL_REQUEST);

function writeLineBreak(at: number): number {
  buffer[at] = 0x0d;
  buffer[at + 1] = 0x0a;
  return at + 2;
}

function writeHeader(at: number, type: number, length: number): number {
  buffer[at] = type;
  return writeLineBreak(writeNumber(buffer, at + 1, length));
}

export function sendCommand(door: Door, session: number, args: readonly Arg[]): void {
  let at = writeHeader(0, ARRAY, args.length);
  for (const arg of args) {
    let value = isBytes(arg) ? arg : String(arg);
    if (typeof value === "string" && BEYOND_ASCII.test(value)) value = encode(value);
    at = writeHeader(at, BULK, value.length);
    if (at + value.length + FRAMING_BYTES > buffer.length) {
      door.receive(session, buffer.subarray(0, at));
      door.receive(session, typeof value === "string" ? encode(value) : value);
      at = 0;
    } else {
      if (typeof value === "string") writeText(buffer, at, value);
      else buffer.set(value, at);
      at += value.length;
    }
    at = writeLineBreak(at);
  }
  door.receive(session, buffer.subarray(0, at));
}
