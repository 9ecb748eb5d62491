// @ts-check
// Production mode: models the limits of Cloudflare that local workerd does not enforce. See README.md.
// This file adds the code in isolate/ to each Worker, and turns the violations that it prints into test failures.
import assert from "node:assert/strict";
import { join, posix } from "node:path";
import { setImmediate } from "node:timers/promises";
import { buildSync } from "esbuild";
import { convertV4MiniflareOptions, CoreHeaders, Miniflare } from "miniflare";

/**
 * @typedef {object} ProductionOptions
 * @property {"free" | "paid"} [plan] Selects the subrequest limits. Default: paid.
 * @property {number | Record<string, number>} [regionLatencyMs] The round-trip time between two regions, or one for
 *   each calling region. Default: 0.
 * @property {{ memory?: string, subrequests?: string, depth?: string, clock?: string, all?: string }} [except]
 *   The parts to turn off, each with its reason.
 */

const RUNTIME_MODULE = "production-runtime.mjs";
const VIOLATION_PREFIX = "Production limit exceeded: ";
/** workerd prints this at each start, because its code cache was built without our V8 flags. */
const CODE_CACHE_WARNING = "bootstrap compile cache failed its compatibility check";
const SUBREQUEST_LIMITS = { free: 1000, paid: 10_000 };
/** Calls to the Cache API and fetch() together. */
const EXTERNAL_LIMITS = { free: 50, paid: 10_000 };
const PARTS = ["memory", "subrequests", "depth", "clock", "all"];

/** V8's gc() and getV8Statistics() measure memory in the middle of a request. The inspector cannot. */
const V8_FLAGS = "--expose-gc --expose-statistics";

/** @param {any} options Miniflare's options, in the flat form of its version 4. */
const startMiniflare = (options) => new Miniflare(convertV4MiniflareOptions(options));

/** @param {object} settings */
function bundleRuntime(settings) {
  return buildSync({
    entryPoints: [join(import.meta.dirname, "isolate/index.mjs")],
    bundle: true,
    write: false,
    format: "esm",
    external: ["cloudflare:*", "node:*"],
    define: { "globalThis.PRODUCTION_SETTINGS": JSON.stringify(settings) },
  }).outputFiles[0].text;
}

/**
 * The Durable Object classes that a Worker exports, including those that only another Worker binds.
 * @param {Record<string, any>} worker
 * @param {Record<string, any>[]} workers
 */
function classesOf(worker, workers) {
  const names = workers.flatMap((owner) =>
    [...Object.values(owner.durableObjects), ...(owner.additionalUnboundDurableObjects ?? [])]
      .filter(({ scriptName = owner.name }) => scriptName === worker.name)
      .map(({ className }) => className),
  );
  return [...new Set(names)];
}

/**
 * Gives a Worker a new main module, which wraps the exports of its own.
 * @param {Record<string, any>} worker
 * @param {string[]} classes
 * @param {string} runtime
 */
function instrument(worker, classes, runtime) {
  assert(Array.isArray(worker.modules), "Production mode needs a list of modules, as bundleWorker() returns");
  const { dir, base } = posix.parse(worker.modules[0].path);
  const main = `
    import { wrapHandler, wrapObject } from "./${RUNTIME_MODULE}";
    import * as worker from "./${base}";
    export * from "./${base}";
    export default wrapHandler(worker.default);
    ${classes.map((name, at) => `const $${at} = wrapObject(worker.${name}); export { $${at} as ${name} };`).join("\n")}`;
  return {
    ...worker,
    compatibilityFlags: [...new Set([...(worker.compatibilityFlags ?? []), "nodejs_als"])],
    modules: [
      { type: "ESModule", path: posix.join(dir, "production-main.mjs"), contents: main },
      { type: "ESModule", path: posix.join(dir, RUNTIME_MODULE), contents: runtime },
      ...worker.modules,
    ],
  };
}

/**
 * Starts Miniflare in production mode. After a violation, the next `dispatchFetch()` or `dispose()` to finish rejects.
 * @param {any} options Miniflare's options.
 * @param {ProductionOptions} production
 */
export function startInProduction(options, { plan = "paid", regionLatencyMs = 0, except = {}, ...unknown }) {
  assert.deepEqual(Object.keys(unknown), [], "Unknown option of production mode");
  assert(plan in SUBREQUEST_LIMITS, `Unknown plan "${plan}"`);
  for (const [part, reason] of Object.entries(except)) {
    assert(PARTS.includes(part), `Production mode has no part "${part}"`);
    assert(typeof reason === "string" && reason !== "", `State the reason for turning off "${part}"`);
  }
  if (except.all) return startMiniflare(options);

  const limits = { maxSubrequests: SUBREQUEST_LIMITS[plan], maxExternal: EXTERNAL_LIMITS[plan] };
  const runtime = bundleRuntime({ ...limits, regionLatencyMs, except, violationPrefix: VIOLATION_PREFIX });
  /** @type {Record<string, any>[]} */
  const originals = options.workers ?? [options];
  const workers = originals.map((worker) => instrument(worker, classesOf(worker, originals), runtime));
  /** @type {Set<string>} */
  const violations = new Set();
  process.env.MINIFLARE_WORKERD_V8_FLAGS = V8_FLAGS;
  const miniflare = startMiniflare({
    ...(options.workers ? { ...options, workers } : workers[0]),
    /** @param {import("miniflare").WorkerdStructuredLog} log */
    handleStructuredLogs(log) {
      const { level, message } = log;
      if (message.includes(CODE_CACHE_WARNING)) return;
      if (message.includes(VIOLATION_PREFIX)) violations.add(message);
      if (options.handleStructuredLogs) options.handleStructuredLogs(log);
      else console[level === "error" || level === "warn" ? "error" : "log"](message);
    },
  });

  async function failOnViolations() {
    // workerd prints before it responds, but the pipe may be read after the socket, in this turn of the loop or the next.
    await setImmediate();
    await setImmediate();
    const message = [...violations].join("\n");
    violations.clear();
    if (message) throw new Error(message);
  }
  const { dispatchFetch, dispose } = miniflare;
  miniflare.dispatchFetch = async (...args) => {
    // Miniflare's proxies of bindings call this too, even during garbage collection, where they ignore errors.
    if (CoreHeaders.OP in (args[1]?.headers ?? {})) return dispatchFetch(...args);
    let reader;
    try {
      const response = await dispatchFetch(...args);
      // Miniflare drops undici's own response, whose garbage collection cancels a body that is not locked.
      reader = response.body?.getReader();
      return response;
    } finally {
      await failOnViolations().finally(() => reader?.releaseLock());
    }
  };
  miniflare.dispose = () => failOnViolations().finally(() => dispose.call(miniflare));
  return miniflare;
}
