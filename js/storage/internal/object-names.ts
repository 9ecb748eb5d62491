// Tells a database's objects from anything else in the same place, such as the application's files in a directory.
// src/persist/mod.rs describes the objects.

/** The manifest of a full store that is being erased. Without a `manifest` beside it, the other objects are leftovers. */
export const ERASED_MANIFEST = "manifest.erased";

const PATTERNS = [
  /^manifest(?:\.erased)?$/,
  /^chunk\/\d{12}\.(?:\d{5,}|patch|manifest)(?:\.\d{5,})?$/,
  /^log\/\d{12}(?:\.\d{5,})?$/,
  /^ballast\/\d+$/,
];

const PACK_NAME = /^value\/([1-9]\d{0,14})-([1-9]\d{0,14})-([1-9]\d{0,14})$/;

/** The numbers in the name of a pack of values, or undefined for any other name. See pack.ts. */
export function packNumbers(name: string): [first: number, last: number, serial: number] | undefined {
  const [first = 0, last = 0, serial = 0] = PACK_NAME.exec(name)?.slice(1).map(Number) ?? [];
  return first > 0 && first <= last && last <= serial ? [first, last, serial] : undefined;
}

/** Whether a database may have written an object of this name. It must neither read nor delete any other. */
export const isDatabaseObject = (name: string): boolean =>
  PATTERNS.some((pattern) => pattern.test(name)) || packNumbers(name) !== undefined;
