// Helpers for byte arrays. They may come from another realm, such as an iframe or a test runner's DOM environment.

const tag = (value: unknown): string => Object.prototype.toString.call(value);

/** Whether a value is a Uint8Array of any realm. That includes Node's Buffer. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && tag(value) === "[object Uint8Array]");
