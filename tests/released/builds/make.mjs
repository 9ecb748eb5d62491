// @ts-check
// Stores a release's `cachelet/durable-object`, `cachelet/tabs`, `cachelet/deno`, `cachelet/remote`, `cachelet/session`,
// `withLock()`, `cachelet/rate-limit` and engine, because compiling an old engine takes minutes.
//
//   CACHELET_RELEASE_BUILD=<built checkout> node tests/released/builds/make.mjs <commit>
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync } from "node:zlib";
import { buildSync } from "esbuild";

const checkout = process.env.CACHELET_RELEASE_BUILD;
const commit = process.argv[2];
assert.ok(checkout && commit, "Set CACHELET_RELEASE_BUILD to a built checkout, and pass its commit");

/**
 * @param {string} contents
 * @param {string} condition
 */
function bundle(contents, condition) {
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: checkout },
    absWorkingDir: checkout,
    bundle: true,
    write: false,
    format: "esm",
    target: "es2022",
    conditions: [condition],
    external: ["*.wasm", "*/packed.js", "cloudflare:*", "node:*"],
  });
  return outputFiles[0].text.replaceAll("../wasm/cachelet.wasm", `../wasm/${commit}.wasm`);
}

const files = {
  js: bundle('export * from "cachelet/durable-object";', "workerd"),
  "tabs.js": bundle('export * from "cachelet/tabs"; export * from "cachelet/storage/indexeddb";', "browser"),
  "deno.js": bundle('export * from "cachelet/deno";', "deno"),
  "session.js": bundle('export * from "cachelet/session";', "browser"),
  "remote.js": bundle('export * from "cachelet/remote"; export * from "cachelet/live";', "browser"),
  "lock.js": bundle('export { withLock } from "cachelet/cache";', "node"),
  "rate-limit.js": bundle('export * from "cachelet/rate-limit";', "browser"),
  wasm: readFileSync(join(checkout, "dist/wasm/cachelet.wasm")),
};
for (const [extension, contents] of Object.entries(files))
  writeFileSync(join(import.meta.dirname, `${commit}.${extension}.br`), brotliCompressSync(contents));
