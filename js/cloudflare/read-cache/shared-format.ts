// The body of an entry in the Cache API. Byte strings follow the JSON, so that large ones need no conversion.
//
//   [sentAt, expiresAt | null, callDuration, replies] "\n" bytes bytes ...
//
// In `replies`, each value that JSON cannot represent is an object with one field, which names its type.
import { concat, type Reply } from "../../resp/codec.js";
import { encode, readText } from "../../resp/text.js";
import { FOREIGN_ORDER } from "../sync-token.js";
import type { Entry } from "./entries.js";

/** Part of each URL. Raise it when the format changes, because two releases run at once during a deploy. */
export const FORMAT_VERSION = 1;

export type SharedEntry = Pick<Entry, "sent" | "expiresAt" | "callDuration" | "replies">;

type Tagged = { bytes: number } | { number: string } | { bigint: string } | { map: [string, Json][] };
type Json = string | number | boolean | null | Json[] | Tagged;

const NEWLINE = 0x0a;

export function encodeEntry({ sent, expiresAt, callDuration, replies }: SharedEntry): Uint8Array {
  const parts: Uint8Array[] = [];
  function toJson(reply: Reply): Json {
    if (typeof reply === "bigint") return { bigint: String(reply) };
    if (Object.is(reply, -0)) return { number: "-0" };
    if (typeof reply === "number" && !Number.isFinite(reply)) return { number: String(reply) };
    if (typeof reply !== "object" || reply === null) return reply;
    if (Array.isArray(reply)) return reply.map(toJson);
    if (reply instanceof Uint8Array) {
      parts.push(reply);
      return { bytes: reply.length };
    }
    return { map: Object.entries(reply).map(([name, value]) => [name, toJson(value)]) };
  }
  const header = JSON.stringify([sent.time, expiresAt, callDuration, toJson(replies!)]);
  return concat([encode(`${header}\n`), ...parts]);
}

/** Throws if the body is truncated or is not an entry. */
export function decodeEntry(body: Uint8Array): SharedEntry {
  let at = body.indexOf(NEWLINE) + 1;
  function fromJson(json: Json): Reply {
    if (typeof json !== "object" || json === null) return json;
    if (Array.isArray(json)) return json.map(fromJson);
    if ("bytes" in json) return body.slice(at, (at += json.bytes));
    if ("number" in json) return Number(json.number);
    if ("bigint" in json) return BigInt(json.bigint);
    return Object.fromEntries(json.map.map(([name, value]) => [name, fromJson(value)]));
  }
  const [time, expiresAt, callDuration, json] = JSON.parse(readText(body, 0, at));
  const replies = fromJson(json);
  if (!Array.isArray(replies) || at !== body.length) throw new Error("an entry is corrupt");
  return { sent: { time, order: FOREIGN_ORDER }, expiresAt: expiresAt ?? Infinity, callDuration, replies };
}
