// @ts-check
// Runs test scenarios inside a Worker that has a Durable Object cluster, in workerd.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before } from "node:test";
import { Miniflare } from "miniflare";
import { modulesOf } from "./_workerd.mjs";

const PRELUDE = `
import { CacheletObject, cluster } from "cachelet/durable-object";

function same(actual, expected) {
  const [left, right] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (left !== right) throw new Error("got " + left + ", expected " + right);
}

async function until(holds) {
  for (;;) {
    const found = await holds();
    if (found) return found;
    await scheduler.wait(20);
  }
}

const idle = (cache) => until(() => cache.status().then((status) => !status.isBusy && status, () => false));

export default {
  async fetch(request, env) {
    const { name, args } = await request.json();
    return scenarios[name](env, ...args).then(() => new Response(), (error) => new Response(error.stack, { status: 500 }));
  },
};
`;

/**
 * Starts the Worker for the current test file, and returns a function that runs one scenario in it.
 * @param {string} name
 * @param {string} source defines `scenarios` and exports the classes
 * @param {Record<string, string>} classes class names by binding
 */
export function scenarioRunner(name, source, classes) {
  const root = mkdtempSync(join(tmpdir(), `cachelet-${name}-`));
  /** @type {Miniflare} */
  let miniflare;
  before(async () => {
    miniflare = new Miniflare({
      cf: false,
      compatibilityDate: "2026-04-01",
      ...(await modulesOf(name, PRELUDE + source)),
      durableObjects: Object.fromEntries(
        Object.entries(classes).map(([binding, className]) => [binding, { className, useSQLite: true }]),
      ),
      durableObjectsPersist: root,
    });
    await miniflare.ready;
  });
  after(async () => {
    await miniflare.dispose();
    rmSync(root, { recursive: true, force: true });
  });
  return async (/** @type {string} */ name, /** @type {unknown[]} */ ...args) => {
    const response = await fetch(await miniflare.ready, {
      method: "POST",
      body: JSON.stringify({ name, args }),
      signal: AbortSignal.timeout(Number(process.env.CACHELET_PATIENCE ?? 120_000)),
    });
    assert.ok(response.ok, await response.text());
  };
}
