// Prints replies as redis-cli does, for `cachelet cli` and the console page.
import { concat } from "./codec.js";
import type { Node } from "./nodes.js";

const decoder = new TextDecoder();

/** Commands whose reply is a text for people: redis-cli prints it as it is. */
const TEXTS = /^(?:info|lolwut|client (?:list|info)|cluster (?:info|nodes)|latency (?:graph|doctor)|memory (?:doctor|malloc-stats))\b/i;

/** Whether a command answers such a text. */
export const answersText = (words: readonly (string | Uint8Array)[]): boolean => TEXTS.test(words.slice(0, 2).map((word) => (typeof word === "string" ? word : decoder.decode(word))).join(" "));

/** A reply as redis-cli prints it to a terminal, without the last line's end. */
export function print(node: Node, indent = ""): string {
  switch (node.type) {
    case "string":
      return quote(node.text);
    case "status":
    case "verbatim":
      return decoder.decode(node.text);
    case "error":
      return `(error) ${decoder.decode(node.text)}`;
    case "null":
      return "(nil)";
    case "integer":
      return `(integer) ${node.value}`;
    case "double":
      return `(double) ${node.value}`;
    case "big":
      return node.value;
    case "boolean":
      return `(${node.value})`;
    case "map": {
      if (node.pairs.length === 0) return "(empty hash)";
      return numbered(node.pairs.length, "#", indent, (i, inner) => {
        const [key, value] = node.pairs[i]!;
        return `${print(key, inner)} => ${print(value, inner)}`;
      });
    }
    default: {
      if (node.items.length === 0) return node.type === "set" ? "(empty set)" : node.type === "push" ? "(empty push)" : "(empty array)";
      return numbered(node.items.length, node.type === "set" ? "~" : ")", indent, (i, inner) => print(node.items[i]!, inner));
    }
  }
}

/** A reply as redis-cli prints it where no person reads: the bytes as they are, one item a line, a map's pairs with a blank between. */
export function printRaw(node: Node): Uint8Array {
  switch (node.type) {
    case "string":
    case "status":
    case "verbatim":
    case "error":
      return node.text;
    case "null":
      return new Uint8Array();
    case "boolean":
      return encoder.encode(`(${node.value})`);
    case "map":
      return joined(node.pairs.map(([key, value]) => concat([printRaw(key), BLANK, printRaw(value)])));
    case "array":
    case "set":
    case "push":
      return joined(node.items.map(printRaw));
    default:
      return encoder.encode(node.value);
  }
}

const encoder = new TextEncoder();
const BLANK = Uint8Array.of(0x20);

function joined(lines: Uint8Array[]): Uint8Array {
  const text = new Uint8Array(Math.max(lines.reduce((sum, line) => sum + line.length + 1, -1), 0)).fill(0x0a);
  let at = 0;
  for (const line of lines) {
    text.set(line, at);
    at += line.length + 1;
  }
  return text;
}

/** Lines with numbers in front, aligned; the first goes where the caller stands. */
function numbered(count: number, mark: string, indent: string, line: (index: number, indent: string) => string): string {
  const width = String(count).length;
  const inner = `${indent}${" ".repeat(width + 2)}`;
  return Array.from({ length: count }, (_, i) => `${i === 0 ? "" : indent}${String(i + 1).padStart(width)}${mark} ${line(i, inner)}`).join("\n");
}

/** Bytes as a quoted string with redis-cli's escapes. */
export function quote(bytes: Uint8Array): string {
  if (bytes.every((byte) => byte >= 32 && byte < 127 && byte !== 0x22 && byte !== 0x5c)) return `"${decoder.decode(bytes)}"`;
  let text = '"';
  for (const byte of bytes) {
    if (byte === 0x22 || byte === 0x5c) text += `\\${String.fromCharCode(byte)}`;
    else if (byte === 10) text += "\\n";
    else if (byte === 13) text += "\\r";
    else if (byte === 9) text += "\\t";
    else if (byte === 7) text += "\\a";
    else if (byte === 8) text += "\\b";
    else if (byte >= 32 && byte < 127) text += String.fromCharCode(byte);
    else text += `\\x${byte.toString(16).padStart(2, "0")}`;
  }
  return `${text}"`;
}
