// Service workers have no import(). They download the chunk that embeds the engine as text, and unpack the engine from it.
import { fromBase64 } from "../resp/base64.js";

type Embedded = typeof import("../wasm/packed.js");

/** The string that scripts/packed.mjs writes: gzip in Base64. A bundler may wrap its lines. */
const PACKED = /["'`](H4sI[^"'`]{99,})/;

/** The path in an import or export, static or dynamic. */
const IMPORTED = /\b(?:import|from)[\s(]*["'`]([^"'`]+)/g;

/** Finds the engine in the modules that `source` imports. A chunk may only re-export it from another. */
export async function fetchEmbedded(source: string, base: string, depth = 2): Promise<Embedded | undefined> {
  for (const [, path] of source.matchAll(IMPORTED)) {
    const url = new URL(path!, base).href;
    const text = await (await fetch(url)).text();
    const packed = PACKED.exec(text)?.[1];
    const embedded = packed ? await unpack(packed) : depth > 1 && (await fetchEmbedded(text, url, depth - 1));
    if (embedded) return embedded;
  }
  return undefined;
}

async function unpack(packed: string): Promise<Embedded> {
  const gzip = fromBase64(packed.replaceAll("\\", ""));
  const stream = new Response(gzip).body!.pipeThrough(new DecompressionStream("gzip"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  return { engineBytes: () => bytes };
}
