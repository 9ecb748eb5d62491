// What counts as bytes: a Uint8Array, also one of another realm, as iframes and the test runners with a DOM of their own hand them in.

const tag = (value: unknown): string => Object.prototype.toString.call(value);

/** Whether a value is a Uint8Array, of whichever realm; Node's Buffer is one. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && tag(value) === "[object Uint8Array]");

/** What Node and Deno have and Workers may lack. */
type WithBuffer = {
  Buffer?: { from(buffer: ArrayBufferLike, start: number, length: number): { toString(encoding: "base64"): string } };
};

/** Bytes as base64. */
export function toBase64(bytes: Uint8Array): string {
  // Not by its bare name, for which Parcel wants a polyfill.
  const { Buffer } = globalThis as WithBuffer;
  if (Buffer) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
  let text = "";
  for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(text);
}
