// @ts-check
// Shows keys and values, which are arbitrary bytes, as readable text.

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Control characters other than whitespace, and characters that reorder the text around them. */
const UNPRINTABLE = /(?![\t\n\r])[\p{Cc}\p{Bidi_Control}\ufeff]/u;
const HEX_ROW_BYTES = 8;

/** @param {number} byte */
const hex = (byte) => byte.toString(16).padStart(2, "0");

/** @param {number} byte */
const isAscii = (byte) => byte >= 32 && byte < 127;

/** Returns the bytes as a string, or `undefined` if they are not printable UTF-8. @param {Uint8Array} bytes */
export function asText(bytes) {
  try {
    const text = decoder.decode(bytes);
    return UNPRINTABLE.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Returns a quoted string that the console accepts as an argument. @param {Uint8Array} bytes */
export function escaped(bytes) {
  let text = "";
  for (const byte of bytes)
    text += isAscii(byte) && byte !== 0x22 && byte !== 0x5c ? String.fromCharCode(byte) : `\\x${hex(byte)}`;
  return `"${text}"`;
}

/** @param {Uint8Array} bytes */
export const readable = (bytes) => (bytes.length === 0 ? '""' : (asText(bytes) ?? escaped(bytes)));

/** Formats rows of offset, hexadecimal bytes and ASCII. @param {Uint8Array} bytes @param {number} offset */
export function hexDump(bytes, offset) {
  const rows = [];
  for (let at = 0; at < bytes.length; at += HEX_ROW_BYTES) {
    const row = [...bytes.subarray(at, at + HEX_ROW_BYTES)];
    const ascii = row.map((byte) => (isAscii(byte) ? String.fromCharCode(byte) : ".")).join("");
    const digits = row.map(hex).join(" ");
    rows.push(`${(offset + at).toString(16).padStart(6, "0")} ${digits.padEnd(HEX_ROW_BYTES * 3)}${ascii}`);
  }
  return rows.join("\n");
}

/** @param {Uint8Array} a @param {Uint8Array} b */
export const isSameBytes = (a, b) => a.length === b.length && a.every((byte, at) => byte === b[at]);
