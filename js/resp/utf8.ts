// Decodes UTF-8 with the platform's fastest decoder.
//
// For text that is not ASCII, workerd's TextDecoder takes several times as long as its Buffer, which gives the same result.

/** Loading Buffer takes 5 ms, in which TextDecoder reads about this much. An isolate that reads less never loads it. */
const BREAK_EVEN_BYTES = 400_000;

type Slice = (this: Uint8Array, start: number, end: number) => string;

// A byte order mark is an ordinary character here.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

let slowBytes = 0;
let slice: Slice | undefined;

/** The string in `bytes` from `start` to `end`. Invalid sequences become U+FFFD. */
export function decodeUtf8(bytes: Uint8Array, start: number, end: number): string {
  if (slice) return slice.call(bytes, start, end);
  const text = decoder.decode(bytes.subarray(start, end));
  if (text.length < end - start) slowBytes += end - start;
  if (slowBytes > BREAK_EVEN_BYTES) {
    slowBytes = 0;
    const isWorkerd = globalThis.navigator?.userAgent === "Cloudflare-Workers";
    // A Worker without Node.js compatibility has no Buffer.
    if (isWorkerd) slice = globalThis.Buffer?.prototype.utf8Slice;
  }
  return text;
}
