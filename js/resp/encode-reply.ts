// Encodes replies that were decoded in binary mode, in which bulk strings are bytes and strings are status replies.
import { isBytes } from "./bytes.js";
import type { Reply } from "./codec.js";
import { encode } from "./text.js";
import { typeOf } from "./typed-decoder.js";
import { ReplyError } from "../errors/index.js";

const LINE = encode("\r\n");

function headerOf(bytes: Uint8Array, resp2: boolean): string {
  const type = resp2 ? undefined : typeOf(bytes);
  if (type === "=") return `=${bytes.length + "txt:".length}\r\ntxt:`;
  return type ?? `$${bytes.length}\r\n`;
}

/** Encodes a reply in RESP3, so that decoding restores it. Set `resp2` for a reply from a RESP2 session. */
export function encodeReply(reply: Reply, resp2 = false): Uint8Array[] {
  if (isBytes(reply)) return [encode(headerOf(reply, resp2)), reply, LINE];
  if (reply instanceof ReplyError) return [encode(`-${reply.message}\r\n`)];
  if (Array.isArray(reply))
    return [
      encode(`${(!resp2 && typeOf(reply)) || "*"}${reply.length}\r\n`),
      ...reply.flatMap((item) => encodeReply(item, resp2)),
    ];
  switch (typeof reply) {
    case "string":
      return [encode(`+${reply}\r\n`)];
    case "number":
      return [
        encode(Number.isSafeInteger(reply) ? `:${reply}\r\n` : `,${String(reply).replace("Infinity", "inf")}\r\n`),
      ];
    case "bigint":
      return [encode(`:${reply}\r\n`)];
    case "boolean":
      return [encode(reply ? "#t\r\n" : "#f\r\n")];
  }
  if (reply === null) return [encode(resp2 ? "$-1\r\n" : "_\r\n")];
  const names = Object.keys(reply);
  return [
    encode(`%${names.length}\r\n`),
    ...names.flatMap((name) => [...encodeReply(encode(name), resp2), ...encodeReply(reply[name]!, resp2)]),
  ];
}

/** Encodes a push message, which is an array in RESP2. */
export function encodePush(items: Reply[], resp2 = false): Uint8Array[] {
  return [encode(`${resp2 ? "*" : ">"}${items.length}\r\n`), ...items.flatMap((item) => encodeReply(item, resp2))];
}
