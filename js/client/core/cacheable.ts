// Recognizes the reads that a client can cache, and measures and copies their replies.
import { ReplyError } from "../../errors/index.js";
import { READS } from "../../generated/reads.js";
import type { Reply } from "../../resp/codec.js";
import { membersOf } from "../names.js";
import type { Args } from "./endpoint.js";

/** The approximate size of an object without its contents, in bytes. */
export const OBJECT_SIZE = 64;

/** Whether a command's reply depends only on the key in its first argument. */
export const readsOneKey = membersOf(READS);

/** Whether `String` represents each argument without loss. */
export const isText = (args: Args): boolean => args.every((arg) => typeof arg !== "object");

/** The approximate size of a reply, in bytes. */
export function sizeOf(reply: Reply): number {
  if (typeof reply === "string" || reply instanceof Uint8Array) return OBJECT_SIZE + reply.length;
  if (typeof reply !== "object" || reply === null) return 8;
  const parts = Array.isArray(reply) ? reply : Object.entries(reply).flat();
  return parts.reduce<number>((size, part) => size + sizeOf(part), OBJECT_SIZE);
}

/** Callers may modify a reply, so they never get the cached one. Maps in the copy have `prototype`. */
export function copyOf(reply: Reply, prototype: object | null): Reply {
  if (typeof reply !== "object" || reply === null || reply instanceof ReplyError) return reply;
  if (reply instanceof Uint8Array) return reply.slice();
  if (Array.isArray(reply)) return reply.map((part) => copyOf(part, prototype));
  const fields = Object.entries(reply).map(([name, value]) => [name, copyOf(value, prototype)]);
  return Object.setPrototypeOf(Object.fromEntries(fields), prototype);
}
