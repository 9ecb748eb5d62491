// The key of an identifier's counters:
//
//   rate:{s/10/1000,s/1000/86400000:ada}
//
// It names the rules, so that limiters with other limits never read its state. The identifier's braces are escaped, so
// the last "{" always ends the prefix, and no identifier can bring a hash tag of its own.
import { encode } from "../resp/text.js";
import type { Settings } from "./options.js";

/** Longer identifiers are hashed, which bounds the size of a key and of a remembered refusal. */
const MAX_ID_LENGTH = 128;

/** "#" marks a hash. UTF-8 would turn every lone surrogate into the same character. */
const RESERVED = /[%#{}\p{Cs}]/gu;

const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, "0");

/** Returns a promise only for a long identifier, so that other decisions are sent in the order of their calls. */
export function keyOf({ prefix, rules }: Settings, id: string | number): string | Promise<string> {
  if (typeof id !== "string" && !Number.isFinite(id))
    throw new TypeError(`a rate limit identifier must be a string or a number, got ${String(id)}`);
  const toKey = (name: string) => `${prefix}{${rules.map((rule) => rule.join("/")).join()}:${name}}`;
  const escaped = String(id).replace(RESERVED, (character) => `%${hex(character.charCodeAt(0), 4)}`);
  return escaped.length <= MAX_ID_LENGTH ? toKey(escaped) : hash(escaped).then(toKey);
}

async function hash(text: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", encode(text) as BufferSource);
  return `#${Array.from(new Uint8Array(digest), (byte) => hex(byte, 2)).join("")}`;
}
