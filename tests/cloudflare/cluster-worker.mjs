// @ts-check
// Runs test scenarios inside a Worker that has a Durable Object cluster, in workerd.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before } from "node:test";
import { bundleWorker, startWorker, WAIT_MODULE } from "../support/workerd.mjs";

const PRELUDE = `
import { CacheletObject, cluster } from "cachelet/durable-object";
import { until as poll } from ${WAIT_MODULE};

function same(actual, expected) {
  const [left, right] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (left !== right) throw new Error("got " + left + ", expected " + right);
}

async function rejects(promise, pattern) {
  const message = await promise.then(() => "no error", (error) => error.message);
  if (!pattern.test(message)) throw new Error("got " + message + ", expected " + pattern);
}

// The scenario as a whole has a timeout.
const until = (condition) => poll(condition, { timeoutMs: Infinity });

const idle = (cache) => until(() => cache.status().then((status) => !status.isBusy && status, () => false));

export default {
  async fetch(request, bindings, ctx) {
    const env = { ...bindings, exports: ctx.exports };
    const { name, args } = await request.json();
    return scenarios[name](env, ...args).then((result) => new Response(String(result === true)), (error) => new Response(error.stack, { status: 500 }));
  },
};
`;

/**
 * Starts the Worker for the current test file, and returns a function that runs one scenario in it. That
 * function resolves to whether the scenario has returned `true`.
 * @param {string} name
 * @param {string} source defines `scenarios` and exports the classes
 * @param {Record<string, string>} classes class names by binding
 * @param {object} [options]
 * @param {string[]} [options.unbound] classes without a binding, which scenarios find in `env.exports`
 * @param {object[]} [options.modules] more modules for Miniflare
 * @param {object} [options.production] the options of production mode
 * @param {(request: Request) => Response} [options.outboundService] answers the Worker's `fetch()` calls
 */
export function scenarioRunner(name, source, classes, { unbound = [], modules = [], ...options } = {}) {
  const root = mkdtempSync(join(tmpdir(), `cachelet-${name}-`));
  /** @type {import("miniflare").Miniflare} */
  let miniflare;
  before(async () => {
    const bundle = await bundleWorker(PRELUDE + source);
    miniflare = startWorker(bundle, {
      modules: [...bundle.modules, ...modules],
      durableObjects: classes,
      additionalUnboundDurableObjects: unbound.map((className) => ({ className, useSQLite: true })),
      resourcePersistencePath: root,
      ...options,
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
    const text = await response.text();
    assert.ok(response.ok, text);
    return text === "true";
  };
}
