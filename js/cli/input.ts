// Converts standard input and configuration files to UTF-8. Notepad and PowerShell write UTF-16, or UTF-8 with a byte
// order mark (BOM).

const encoder = new TextEncoder();

/**
 * Detects the encoding and the length of the BOM from the first bytes. Without a BOM, a zero in the first two bytes
 * means UTF-16, because no command starts that way.
 */
function encodingOf([a, b, c]: Uint8Array): [encoding: "utf-8" | "utf-16le" | "utf-16be", mark: number] {
  if (a === 0xef && b === 0xbb && c === 0xbf) return ["utf-8", 3];
  if (a === 0xff && b === 0xfe) return ["utf-16le", 2];
  if (a === 0xfe && b === 0xff) return ["utf-16be", 2];
  return [b === 0 ? "utf-16le" : a === 0 ? "utf-16be" : "utf-8", 0];
}

/** Removes a file's byte order mark, and converts UTF-16 to UTF-8. Other encodings are unchanged. */
export function toUtf8(file: Uint8Array): Uint8Array {
  const [encoding, mark] = encodingOf(file);
  return encoding === "utf-8" ? file.subarray(mark) : encoder.encode(new TextDecoder(encoding).decode(file));
}

/** Says why a value cannot be parsed as text, if its encoding is the cause. */
export function encodingProblem(value: Uint8Array): string | undefined {
  const [encoding, mark] = encodingOf(value);
  if (encoding === "utf-8") return mark > 0 ? "starts with a byte order mark" : undefined;
  // Binary data, such as the payload of RESTORE, can begin like UTF-16.
  const isText = !/[^\P{Cc}\s]|\ufffd/u.test(new TextDecoder(encoding).decode(value));
  return isText ? `is ${encoding.toUpperCase()}` : undefined;
}

/** Like {@link toUtf8}, and also converts CR line endings to LF if the file has no LF. */
export function textOf(file: Uint8Array): Uint8Array {
  const text = toUtf8(file);
  return text.includes(0x0a) ? text : text.map((byte) => (byte === 0x0d ? 0x0a : byte));
}

/** Like {@link toUtf8}, for a stream. UTF-8 and RESP pass through unchanged. */
export async function* utf8(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let first: Uint8Array | undefined = new Uint8Array();
  let decoder: TextDecoder | undefined;
  for await (let part of input) {
    if (first) {
      part = Buffer.concat([first, part]);
      // The bytes that identify the encoding may arrive in pieces.
      first = part.length < (part[0]! >= 0xef ? 3 : 2) ? part : undefined;
      if (first) continue;
      const [encoding, mark] = encodingOf(part);
      if (encoding !== "utf-8") decoder = new TextDecoder(encoding);
      part = part.subarray(mark);
    }
    yield decoder ? encoder.encode(decoder.decode(part, { stream: true })) : part;
  }
  if (first?.length) yield first;
}
