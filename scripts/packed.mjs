// Embeds the engine in a JavaScript module for cachelet/inline. It is gzipped and then base64-encoded, which adds
// little to the compressed download.
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

/** Returns the module's source. Its `engineBytes()` decompresses synchronously on every platform. */
export async function packed(wasm) {
  const text = gzipSync(wasm, { level: 9 }).toString("base64");
  const contents = `import { gunzipSync } from "fflate";
import { fromBase64 } from "../js/resp/base64.ts";
const text = "${text}";
export const engineBytes = () => gunzipSync(fromBase64(text));`;
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    write: false,
    format: "esm",
    minify: true,
    target: "es2025",
    charset: "ascii",
  });
  return `// Written by scripts/build.mjs: the engine, packed. It is unpacked by fflate, (c) Arjun Barrett, MIT licence.
${outputFiles[0].text}`;
}

export const packedTypes = `/** The engine's bytes, unpacked anew at each call. */
export declare function engineBytes(): Uint8Array<ArrayBuffer>;
`;
