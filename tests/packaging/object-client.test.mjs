// The bundle of a Worker that only uses the clients of Durable Objects: small, and without the engine.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { installed } from "../js/package.mjs";

/** Kilobytes after gzip. A cluster's client includes the REST and WebSocket server behind `fetch()`, with MONITOR and history. */
const BUDGETS = { cacheletClient: 30, cluster: 57 };

/**
 * Bundles with the esbuild options of `wrangler deploy --minify`. Wrangler uploads every wasm file that it resolves,
 * even if tree shaking then removes the import, so `cachelet/durable-object` always brings the engine.
 */
async function bundle(contents) {
  const wasm = [];
  const collect = ({ path }) => (wasm.push(path), { path, external: true });
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: installed() },
    bundle: true,
    minify: true,
    keepNames: true,
    write: false,
    format: "esm",
    target: "es2024",
    conditions: ["workerd", "worker", "browser"],
    external: ["cloudflare:*"],
    plugins: [{ name: "wasm", setup: ({ onResolve }) => onResolve({ filter: /\.wasm$/ }, collect) }],
    logLevel: "error",
  });
  return { wasm, kilobytes: gzipSync(outputFiles[0].contents).length / 1024 };
}

for (const [name, budget] of Object.entries(BUDGETS))
  test(`${name}() takes at most ${budget} KB, without wasm`, async (t) => {
    const { wasm, kilobytes } = await bundle(`export { ${name} } from "cachelet/durable-object/client";`);
    t.diagnostic(`${kilobytes.toFixed(1)} KB`);
    assert.deepEqual(wasm, []);
    assert.ok(kilobytes <= budget, `${kilobytes.toFixed(1)} KB`);
  });

test("upstashRequester() does not add the engine", async (t) => {
  const { wasm, kilobytes } = await bundle(
    'export { upstashRequester } from "cachelet/http"; export { cacheletClient } from "cachelet/durable-object/client";',
  );
  t.diagnostic(`${kilobytes.toFixed(1)} KB`);
  assert.deepEqual(wasm, []);
  // An embedded engine would take hundreds of kilobytes.
  assert.ok(kilobytes <= BUDGETS.cacheletClient + 10, `${kilobytes.toFixed(1)} KB`);
});

test("cachelet/cache and cachelet/hono do not add the engine, and CacheletObject does", async () => {
  const layers = await bundle('export * from "cachelet/cache"; export { cache, session } from "cachelet/hono";');
  const object = await bundle('export { CacheletObject } from "cachelet/durable-object";');
  assert.deepEqual([layers.wasm.length, object.wasm.length], [0, 1]);
});
