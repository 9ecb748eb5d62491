// Replies as a server sends them, from what a client was given in binary: there a text is a status.
import { isBytes } from "./bytes.js";
import type { Reply } from "./codec.js";
import { encode } from "./text.js";
import { ReplyError } from "../errors/index.js";

const LINE = encode("\r\n");

/** A reply in RESP3, from which the same is read; in RESP2 if it is one of a session that speaks that. */
export function encodeReply(reply: Reply, resp2 = false): Uint8Array[] {
  if (isBytes(reply)) return [encode(`$${reply.length}\r\n`), reply, LINE];
  if (reply instanceof ReplyError) return [encode(`-${reply.message}\r\n`)];
  if (Array.isArray(reply))
    return [encode(`*${reply.length}\r\n`), ...reply.flatMap((item) => encodeReply(item, resp2))];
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

/** What a server says unasked: a push in RESP3, an array in RESP2. */
export function encodePush(items: Reply[], resp2 = false): Uint8Array[] {
  return [encode(`${resp2 ? "*" : ">"}${items.length}\r\n`), ...items.flatMap((item) => encodeReply(item, resp2))];
}
