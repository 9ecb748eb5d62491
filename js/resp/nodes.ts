// Replies with their RESP types, for programs that print or copy them. JavaScript values would blur the types.
import { Decoder } from "./codec.js";
import { FrameReader } from "./frames.js";
import { readText } from "./text.js";

/** A reply with its RESP type. */
export type Node =
  | { type: "string" | "status" | "error" | "verbatim"; text: Uint8Array }
  | { type: "integer" | "double" | "big" | "boolean"; value: string }
  | { type: "null" }
  | { type: "array" | "set" | "push"; items: Node[] }
  | { type: "map"; pairs: [Node, Node][] };

const NUMBERS = { ":": "integer", ",": "double", "(": "big" } as const;
const LISTS = { "*": "array", "~": "set", ">": "push" } as const;

class NodeDecoder extends Decoder {
  /** Reads one complete value. */
  node(): Node {
    const type = String.fromCharCode(this.bytes[this.at]!);
    switch (type) {
      case "$":
      case "=": {
        const text = this.read() as Uint8Array | null;
        return text ? { type: type === "$" ? "string" : "verbatim", text } : { type: "null" };
      }
      case "!": {
        const length = Number(this.#textLine());
        const text = this.bytes.slice(this.at, this.at + length);
        this.at += length + 2;
        return { type: "error", text };
      }
      case "+":
      case "-":
        return { type: type === "+" ? "status" : "error", text: this.#rawLine().slice() };
      case ":":
      case ",":
      case "(":
        return { type: NUMBERS[type], value: this.#textLine() };
      case "#":
        return { type: "boolean", value: String(this.read()) };
      case "*":
      case "~":
      case ">": {
        const length = Number(this.#textLine());
        return length < 0 ? { type: "null" } : { type: LISTS[type], items: Array.from({ length }, () => this.node()) };
      }
      case "%": {
        const length = Number(this.#textLine());
        return { type: "map", pairs: Array.from({ length }, () => [this.node(), this.node()]) };
      }
      default:
        this.read();
        return { type: "null" };
    }
  }

  /** Reads the rest of the line after its type byte. */
  #rawLine(): Uint8Array {
    const start = this.at + 1;
    const end = this.bytes.indexOf(0x0d, start);
    this.at = end + 2;
    return this.bytes.subarray(start, end);
  }

  #textLine(): string {
    const line = this.#rawLine();
    return readText(line, 0, line.length);
  }
}

/** Creates a reader that calls `onNode` for each complete reply in the bytes written to it. */
export function nodeReader(onNode: (node: Node) => void): FrameReader {
  const decoder = new NodeDecoder();
  decoder.binary = true;
  return new FrameReader((bytes, start, end) => onNode(decoder.reset(bytes, start, end).node()));
}
