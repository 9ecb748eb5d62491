// `cachelet/deno` of 0.4.0 with its engine, for instances that run beside current ones during a deploy.
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

const read = (extension) =>
  brotliDecompressSync(readFileSync(new URL(`../released/builds/7b237e98.${extension}.br`, import.meta.url)));

// Without a name, stack traces would contain the whole URL.
const source = `${read("deno.js")}\n//# sourceURL=7b237e98.deno.js`;
const { openShared } = await import(`data:text/javascript;base64,${Buffer.from(source).toString("base64")}`);

/** Options for `Fleet.open()`. */
export const RELEASED = { open: openShared, module: await WebAssembly.compile(read("wasm")) };
