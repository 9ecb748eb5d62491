// The keys and channels that a token grants: exact names and prefixes.
import { keySlot } from "../../client/scatter.js";
import { concat } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";

/**
 * A key or a channel. A string is an exact name, unless it ends with a separator and `*`, as in `"user:7:*"`. No other
 * character is special. Use an object if the name ends with text that a user has chosen.
 */
export type ScopeEntry = string | { exact: string } | { prefix: string };

/** A name, and 1 if it is a prefix. */
export type Grant = readonly [name: string, isPrefix: 0 | 1];

/** The slot of a scope whose names do not share one. */
export const NO_SLOT = -1;

/** Whether an entry could name another user's keys, as `user:ada:orders:*` does if its ID is `ada:orders`. */
const overlapsOtherUsers = (entry: string, user: string): boolean =>
  [":", "/", "}"].some((separator) => user.includes(separator) && entry.includes(user + separator));

function grantOf(option: string, entry: ScopeEntry, user: string | undefined): Grant {
  if (typeof entry !== "string") {
    const { exact, prefix } = Object(entry) as { exact?: unknown; prefix?: unknown };
    if (typeof exact === "string" && prefix === undefined) return [exact, 0];
    if (typeof prefix === "string" && exact === undefined) return [prefix, 1];
    throw new TypeError(`each entry of ${option} must be a string, { exact: string } or { prefix: string }`);
  }
  if (user !== undefined && overlapsOtherUsers(entry, user)) {
    throw new TypeError(
      `${JSON.stringify(entry)} in ${option} is ambiguous, because the user's ID contains the separator that follows it. ` +
        "Encode IDs in names with encodeURIComponent(), or use { exact } or { prefix }",
    );
  }
  if (!entry.endsWith("*")) return [entry, 0];
  // In `cart:${id}`, a final `*` may be part of the ID.
  if (!/[:/}]\*$/.test(entry) || (user !== undefined && entry.endsWith(user))) {
    throw new TypeError(
      `${JSON.stringify(entry)} in ${option} is ambiguous, because its "*" may be part of an ID. Use { exact } or { prefix }`,
    );
  }
  return [entry.slice(0, -1), 1];
}

/** Checks the `read` or `subscribe` option. */
export function grantsOf(option: string, entries: readonly ScopeEntry[], user: string | undefined): Grant[] {
  if (!Array.isArray(entries)) throw new TypeError(`${option} must be an array`);
  const grants = entries.map((entry) => grantOf(option, entry, user));
  // All lone surrogates have the same encoding, so different IDs would name the same keys.
  if (grants.some(([name]) => /\p{Surrogate}/u.test(name))) throw new TypeError(`${option} contains invalid Unicode`);
  return grants;
}

/** The hash slot of every name that the grants match, or {@link NO_SLOT}. */
export function slotOf(grants: readonly Grant[]): number {
  const slots = grants.map(([name, isPrefix]) => (isPrefix && !/^[^{]*\{[^}]+\}/.test(name) ? NO_SLOT : keySlot(name)));
  return new Set(slots).size === 1 ? slots[0]! : NO_SLOT;
}

/** Encodes a scope for src/engine/acl/scope.rs. */
export function encodeScope(keys: readonly Grant[], channels: readonly Grant[]): Uint8Array {
  const entriesOf = (grants: readonly Grant[], flags: number): Uint8Array[] =>
    grants.flatMap(([name, isPrefix]) => {
      const bytes = encode(name);
      return [Uint8Array.of(flags | isPrefix, bytes.length, bytes.length >> 8), bytes];
    });
  return concat([...entriesOf(keys, 0), ...entriesOf(channels, 2)]);
}
