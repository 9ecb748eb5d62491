// `cachelet/deno` of earlier releases with their engines, for instances that run beside current ones during a deploy.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

/** Returns options for `Fleet.open()`. */
export async function loadRelease(commit) {
  const read = (extension) =>
    brotliDecompressSync(readFileSync(new URL(`../released/builds/${commit}.${extension}.br`, import.meta.url)));
  // Without a name, stack traces would contain the whole URL.
  const source = `${read("deno.js")}\n//# sourceURL=${commit}.deno.js`;
  const { openShared } = await import(`data:text/javascript;base64,${Buffer.from(source).toString("base64")}`);
  return { open: openShared, module: await WebAssembly.compile(read("wasm")) };
}

/** The last release that does not compact dead data. */
export const RELEASED = await loadRelease("371eb1d");
