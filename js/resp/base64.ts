// Base64 for code that pages load, where `Uint8Array`'s own methods are not widely available yet (Chrome 140, Safari 18.2).
// Code that runs only on Node, Deno and Workers calls those methods instead.

/** Engines limit the number of arguments in one call. */
const CHUNK_BYTES = 8192;

/** Encodes with the standard alphabet and padding. */
export function toBase64(bytes: Uint8Array): string {
  let binary = "";
  // Spreading the bytes would use their iterator, which takes several times as long.
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES)
    binary += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + CHUNK_BYTES));
  return btoa(binary);
}

/** Decodes the standard alphabet. Padding is optional, whitespace is ignored, and any other character throws. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Encodes with the URL-safe alphabet, without padding. */
export const toBase64Url = (bytes: Uint8Array): string =>
  toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

/** Decodes the URL-safe or the standard alphabet. Padding is optional. */
export const fromBase64Url = (text: string): Uint8Array<ArrayBuffer> =>
  fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
