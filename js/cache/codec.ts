// Converts a cache's values to the bodies of its entries and back, with the built-in serializer or the application's.
import { deserialize, serialize } from "../serializer/index.js";
import type { CacheOptions } from "./options.js";

/** A serialized value. A custom serializer writes the kind `plain`. */
export interface Encoded {
  readonly kind: "plain" | "json" | "devalue";
  readonly body: string;
}

/** Returns undefined for `undefined`, or if a custom serializer does. Throws if the value cannot be serialized. */
export function encodeValue(value: unknown, options: CacheOptions): Encoded | undefined {
  if (value === undefined) return undefined;
  const custom = options.serialize ?? (options.deserialize && JSON.stringify);
  if (!custom) {
    const { format, text } = serialize(value);
    return { kind: format, body: text };
  }
  const body = custom(value) as string | undefined;
  return body === undefined ? undefined : { kind: "plain", body };
}

/** Returns a new copy of the value. Throws if it is corrupt. */
export function decodeValue({ kind, body }: Encoded, options: CacheOptions): unknown {
  const custom = kind === "devalue" ? undefined : options.deserialize;
  return custom ? custom(body) : deserialize(kind === "plain" ? "json" : kind, body);
}
