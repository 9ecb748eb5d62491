// Helpers for byte arrays. They may come from another realm, such as an iframe or a test runner's DOM environment.

const tag = (value: unknown): string => Object.prototype.toString.call(value);

/** Whether a value is a Uint8Array of any realm. That includes Node's Buffer. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && tag(value) === "[object Uint8Array]");

/** Node and Deno have Buffer, but Workers may not. */
type WithBuffer = {
  Buffer?: { from(buffer: ArrayBufferLike, start: number, length: number): { toString(encoding: "base64"): string } };
};

export function toBase64(bytes: Uint8Array): string {
  // Read from globalThis, because Parcel demands a polyfill for the bare name.
  const { Buffer } = globalThis as WithBuffer;
  if (Buffer) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
  let text = "";
  for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(text);
}
