// The contract suite for the clients that run in Cloudflare Workers.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { isSelected, testMatrix } from "./matrix.mjs";

const bundle = await bundleWorker('export * from "./worker.mjs"; export { default } from "./worker.mjs";', {
  directory: import.meta.dirname,
  // Otherwise `sideEffects` in package.json makes esbuild drop the imports that declare the features.
  ignoreAnnotations: true,
  wasm: readFileSync(new URL(import.meta.resolve("cachelet/engine.wasm"))),
});
const worker = startWorker(bundle, { durableObjects: { CACHE: "Cache", WAITER: "Waiter" } });

async function ask(path, argument = null) {
  const response = await fetch(new URL(path, await worker.ready), { method: "POST", body: JSON.stringify(argument) });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/**
 * A local workerd keeps all objects in one isolate, where each takes about 0.3 MB beside its engine. A cluster's scenario has up
 * to five, so a whole batch would approach the isolate's limit.
 */
const MAX_CONCURRENT_SCENARIOS = 14;

try {
  for (const batches of await ask("/plan"))
    await testMatrix(batches, (batch) => ask("/run", batch), { concurrency: MAX_CONCURRENT_SCENARIOS });

  const extra = (name, body) => isSelected(name) && test(name, body);
  await extra("object: a client that was given a stub reports a restart instead of hanging", async () => {
    const [subscription, blocked, read, write] = await ask("/fixed-stub");
    assert.deepEqual([subscription, blocked, read], ["ClosedError", "InterruptedError", "ClosedError"]);
    assert.equal(write, "ClosedError");
  });
  await extra("object-cluster: every reshard of the matrix moves the scenarios' keys", async () => {
    for (const [from, to] of [
      [1, 2],
      [2, 3],
      [3, 2],
      [2, 1],
    ])
      assert.notEqual(...(await ask("/owners", { from, to })));
  });
} finally {
  await worker.dispose();
}
