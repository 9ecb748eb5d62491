// Tells a database's objects from anything else in the same place, such as the application's files in a directory.
// src/persist/mod.rs describes the objects.

/** The manifest of a full store that is being erased. Without a `manifest` beside it, the other objects are leftovers. */
export const ERASED_MANIFEST = "manifest.erased";

const PATTERNS = [
  /^manifest(?:\.erased)?$/,
  /^chunk\/\d{12,}\.(?:\d{5,}|patch|manifest)(?:\.\d{5,})?$/,
  /^log\/\d{12,}(?:\.\d{5,})?$/,
  /^ballast\/\d+$/,
  /^value\/\d+-\d+-\d+$/,
];

/** Whether a database may have written an object of this name. It must neither read nor delete any other. */
export const isDatabaseObject = (name: string): boolean => PATTERNS.some((pattern) => pattern.test(name));
