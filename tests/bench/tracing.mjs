// The CPU time of a call with and without a trace hook: `node tests/bench/tracing.mjs [dist of another build]`.
// Each variant runs in processes of its own, so that it cannot deoptimize another, and the variants take turns.
import { execFileSync } from "node:child_process";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { table } from "./measure.mjs";
import { startRedis } from "./peers.mjs";

const ROUNDS = 11;

const HOOKS = {
  none: () => undefined,
  empty: () => async (_, run) => void (await run()),
  async openTelemetry() {
    const { startTelemetry } = await import("../support/opentelemetry.mjs");
    const { openTelemetry } = await import("../../examples/recipes/opentelemetry.mjs");
    // Spans are recorded and then dropped.
    startTelemetry().spans.push = () => 0;
    return openTelemetry();
  },
};

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Returns the microseconds of CPU time for each workload. */
async function measure(dist, hookName, url) {
  const load = (path) => import(pathToFileURL(join(dist, path)));
  const local = (await (await load("platform/node.js")).open()).asyncClient();
  const remote = await (await load("remote/index.js")).connect(url, { cacheSize: 0 });
  const cache = (await load("cache/index.js")).createCache(local);
  const hook = await HOOKS[hookName]();
  for (const client of [local, remote]) await (hook ? client.trace(hook) : client).set("key", "value");
  const results = {};
  for (const [name, times, work] of [
    ["In-process GET", hook ? 30_000 : 500_000, () => local.get("key")],
    ["In-process SET", hook ? 30_000 : 200_000, () => local.set("key", "value")],
    ["In-process wrap() hit", hook ? 10_000 : 30_000, () => cache.wrap("key", () => 1)],
    ["Remote GET", 3_000, () => remote.get("key")],
  ]) {
    for (let call = 0; call < times; call++) await work();
    const start = process.cpuUsage();
    for (let call = 0; call < times; call++) await work();
    const { user, system } = process.cpuUsage(start);
    results[name] = (user + system) / times;
  }
  await remote.close();
  return results;
}

async function compare(other) {
  const dist = resolve(import.meta.dirname, "../../dist");
  const variants = [
    ["baseline", other ?? dist, "none"],
    ["baseline again", other ?? dist, "none"],
    ["no hook", dist, "none"],
    ["empty hook", dist, "empty"],
    ["OpenTelemetry", dist, "openTelemetry"],
  ].map(([title, ...args]) => ({ title, args, runs: [] }));
  const server = await startRedis();
  try {
    for (let round = 0; round < ROUNDS; round++) {
      for (const { args, runs } of round % 2 ? variants.toReversed() : variants) {
        const command = [import.meta.filename, "--measure", ...args, `redis://127.0.0.1:${server.port}`];
        runs.push(JSON.parse(execFileSync(process.execPath, command, { encoding: "utf8" })));
      }
    }
  } finally {
    await server.stop();
  }
  const baseline = variants[0].runs;
  const cell = (runs, name) => {
    const ratio = median(runs.map((run, round) => run[name] / baseline[round][name]));
    return `${median(runs.map((run) => run[name])).toFixed(2)} (${ratio.toFixed(2)}×)`;
  };
  table([
    ["µs of CPU per call", ...variants.map(({ title }) => title)],
    ...Object.keys(baseline[0]).map((name) => [name, ...variants.map(({ runs }) => cell(runs, name))]),
  ]);
}

const [first, ...rest] = process.argv.slice(2);
if (first === "--measure") console.log(JSON.stringify(await measure(...rest)));
else await compare(first && resolve(first));
