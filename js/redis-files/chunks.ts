// Changes the size of the chunks in which a file arrives.
import { isBytes } from "../resp/bytes.js";
import { checkChunk } from "./arguments.js";
import type { Source } from "./index.js";

const JOINED_BYTES = 256 << 10;

/** Joins small chunks, such as the 4 KB of an R2 object's body. A call into the engine costs more than skipping those. */
export async function* joinChunks(source: Source): AsyncGenerator<Uint8Array> {
  const joined = new Uint8Array(JOINED_BYTES);
  let length = 0;
  for await (const chunk of isBytes(source) ? [source] : source) {
    checkChunk(chunk);
    if (length + chunk.length > JOINED_BYTES) {
      yield joined.slice(0, length);
      length = 0;
    }
    if (chunk.length > JOINED_BYTES) yield chunk;
    else {
      joined.set(chunk, length);
      length += chunk.length;
    }
  }
  yield joined.subarray(0, length);
}

/** Splits large chunks. */
export async function* blocksOf(source: Source, maxBytes: number): AsyncGenerator<Uint8Array> {
  for await (const chunk of isBytes(source) ? [source] : source) {
    checkChunk(chunk);
    for (let at = 0; at < chunk.length; at += maxBytes) yield chunk.subarray(at, at + maxBytes);
  }
}
