// The encoding of a session's values: that of `typed()`, except that a string is always JSON. So every field is either
// JSON or marked, and no string can be mistaken for a marked value.
import { fromMarked, isMarked } from "../../serializer/marked.js";
import { encodeValue } from "../../serializer/readable.js";

const encode = (value: unknown): string => (typeof value === "string" ? JSON.stringify(value) : encodeValue(value));

export const fromField = (text: string): unknown => (isMarked(text) ? fromMarked(text) : JSON.parse(text));

/** Throws a TypeError for a value that cannot be restored. */
export function toField(value: unknown): string {
  const text = encode(value);
  // Changes are detected by comparing fields, so a value must have the same encoding as its restored copy. That of a
  // class instance differs, and a request that only read it would overwrite a concurrent change.
  return isMarked(text) ? encode(fromMarked(text)) : text;
}
