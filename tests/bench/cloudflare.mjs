// Cachelet in a Durable Object, beside a plain object on `ctx.storage.sql` in the same workerd.
// docs/benchmarks.md describes the method.
//
//   npm run bench -- cloudflare                 build, then measure everything
//   node tests/bench/cloudflare.mjs wake rows   measure some groups of the existing build
//
// CACHELET_BENCH_SIZES=10000,50000 sets the numbers of keys for `wake`.
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { root } from "../../scripts/shell.mjs";
import { medians, withWorkerd } from "./cloudflare/runtime.mjs";
import { ratio, table } from "./measure.mjs";

const WAKE_SIZES = (process.env.CACHELET_BENCH_SIZES ?? "10000,100000,200000").split(",").map(Number);

/** Longer than the timers that keep an object awake, so that it has finished its background work. */
const IDLE_MS = 1_200;

/** Keys or writes per request while an object is being prepared. */
const BATCH = 5_000;

const count = (value) => value.toLocaleString("en-US");
const kilobytes = (bytes) => count(Math.round(bytes / 1024));
const verdict = (target, isMet) => `${target}: ${isMet ? "met" : "MISSED"}`;

async function fill({ call }, target) {
  for (let first = 0; first < target.keys; first += BATCH)
    await call("fill", { target, first, end: Math.min(first + BATCH, target.keys) });
}

async function overwrite({ call }, target, writes) {
  for (let first = 0; first < writes; first += BATCH)
    await call("overwrite", { target, first, writes: Math.min(BATCH, writes - first) });
}

/** Returns what `work` and the background work after it add to the Worker's meter. */
async function metered({ call }, work, idleMs = 50) {
  await call("counts");
  await work();
  await call("idle", idleMs);
  return call("counts");
}

async function wake(workerd) {
  const { call, time } = workerd;
  const middle = WAKE_SIZES[WAKE_SIZES.length >> 1];
  const cases = [
    { label: "empty", keys: 0 },
    ...WAKE_SIZES.map((keys) => ({ label: `${count(keys)} keys`, keys })),
    { label: `${count(middle)} keys, ${count(middle / 5)} overwrites`, keys: middle, overwrites: middle / 5 },
    { label: `${count(middle)} keys, first command SET`, keys: middle, operation: "set" },
  ];
  const runs = cases.flatMap(({ keys, overwrites = 0, operation = "get" }) =>
    ["plain", "object"].map((kind) => ({
      target: { kind, name: `${keys}:${overwrites}`, keys },
      overwrites,
      operation,
    })),
  );
  await call("meter", true);
  // The SET case uses the objects of a GET case.
  for (const { target, overwrites } of runs.filter(({ operation }) => operation === "get")) {
    await fill(workerd, target);
    await overwrite(workerd, target, overwrites);
    await call("idle", target.kind === "plain" ? 0 : IDLE_MS);
    await call("stop", target);
  }
  const reads = [];
  for (const run of runs) {
    reads.push(await metered(workerd, () => call("run", run), 200));
    await call("stop", run.target);
  }
  await call("meter", false);
  const sample = async (run) => {
    await call("counts");
    const ms = await time("run", run);
    if ((await call("counts")).instances === 0) throw new Error(`${run.target.name} was already awake`);
    await call("stop", run.target);
    return ms;
  };
  const samplers = runs.map((run) => () => sample(run));
  const times = await medians(workerd, samplers, { rounds: 11, warmUp: 2 });
  const empty = times[1];
  return [
    ["Wake-up to first reply", "plain, ms", "Cachelet, ms", "× plain", "× empty", "rows read", "KB read", "target"],
    ...cases.map(({ label, keys }, index) => {
      const [plain, ms] = times.slice(2 * index);
      const { rowsRead, bytesRead } = reads[2 * index + 1];
      const limit = keys === 0 ? 2 : 3;
      const target = verdict(`${limit} × plain`, ms <= limit * plain);
      const figures = [plain.toFixed(2), ms.toFixed(2), ratio(ms, plain), ratio(ms, empty)];
      return [label, ...figures, count(rowsRead), kilobytes(bytesRead), target];
    }),
  ];
}

/** A plain object, a CacheletObject and a cluster. */
const candidates = (name, keys, shards = 4) => [
  { kind: "plain", name, keys },
  { kind: "object", name, keys },
  { kind: "cluster", name, keys, options: { shards } },
];

async function commands(workerd) {
  const times = 200;
  const targets = candidates("commands", 1_000);
  for (const target of targets) await fill(workerd, target);
  targets.push({ ...targets[0], kind: "floor" });
  const rows = [
    ["One command", "plain, µs", "object, µs", "cluster, µs", "object ×", "cluster ×", "floor ×", "target"],
  ];
  for (const newClients of [false, true]) {
    for (const [operation, limit] of Object.entries({ get: 1.2, set: 1.3 })) {
      const samplers = targets.map((target) => () => workerd.time("run", { target, operation, times, newClients }));
      const all = await medians(workerd, samplers, { rounds: 15, warmUp: newClients ? 3 : 10 });
      const [plain, object, cluster, floor] = all;
      rows.push([
        `${operation.toUpperCase()}${newClients ? ", new client or stub each time" : ""}`,
        ...[plain, object, cluster].map((ms) => Math.round((1_000 * ms) / times)),
        ratio(object, plain),
        ratio(cluster, plain),
        ratio(floor, plain),
        verdict(`${limit} × plain`, Math.max(object, cluster) <= limit * plain),
      ]);
    }
  }
  return rows;
}

/** The cost of routing. Its floor compares four objects and the arguments of a cluster's call with one object, without Cachelet. */
async function routing(workerd) {
  const times = 200;
  const [, object, cluster] = candidates("routing", 1_000);
  for (const target of [object, cluster]) await fill(workerd, target);
  const targets = [object, cluster, { ...object, kind: "floor" }, { ...cluster, kind: "floors" }];
  const rows = [["Through cluster()", "object, µs", "cluster, µs", "× object", "floor, × object", "target"]];
  for (const operation of ["get", "set"]) {
    const samplers = targets.map((target) => () => workerd.time("run", { target, operation, times }));
    const [one, sharded, floor, floors] = await medians(workerd, samplers, { rounds: 41, warmUp: 60 });
    rows.push([
      operation.toUpperCase(),
      ...[one, sharded].map((ms) => Math.round((1_000 * ms) / times)),
      ratio(sharded, one),
      ratio(one + floors - floor, one),
      verdict("1.1 × object", sharded <= 1.1 * one),
    ]);
  }
  return rows;
}

async function concurrent(workerd) {
  const { call, time } = workerd;
  const runsOn = (name) => {
    const [plain, object, cluster] = candidates(name);
    return [
      { label: "plain", target: plain, operation: "incrs" },
      { label: "object", target: object, operation: "incrs", shards: 1 },
      { label: "object, explicit pipeline", target: object, operation: "pipeline", shards: 1 },
      { label: "cluster of 4", target: cluster, operation: "incrs", shards: 4 },
    ];
  };
  const samplers = runsOn("timed").map((run) => () => time("run", run));
  const times = await medians(workerd, samplers, { rounds: 31, warmUp: 30 });
  await call("meter", true);
  const rows = [["50 concurrent INCRs", "ms", "calls", "rows written", "target"]];
  for (const [index, run] of runsOn("metered").entries()) {
    // An object's first writes also create its tables and set its alarm.
    await metered(workerd, () => call("run", { ...run, times: 5 }), IDLE_MS);
    await metered(workerd, () => call("run", { ...run, times: 5 }));
    const { calls, rowsWritten } = await metered(workerd, () => call("run", run));
    const target = run.shards ? verdict("1 call and 1 row a shard", Math.max(calls, rowsWritten) <= run.shards) : "";
    rows.push([run.label, times[index].toFixed(2), calls, rowsWritten, target]);
  }
  return rows;
}

async function billedRows(workerd) {
  await workerd.call("meter", true);
  const rows = [["Billed rows", "writes", "snapshots", "deleted", "rows per write", "KB per write", "target"]];
  for (const [kind, keys, writes] of [
    ["plain", 1_000, 5_000],
    ["object", 1_000, 50_000],
    ["object", 100_000, 300_000],
  ]) {
    const target = { kind, name: `rows:${keys}`, keys };
    await metered(workerd, () => fill(workerd, target), IDLE_MS);
    const used = await metered(workerd, () => overwrite(workerd, target, writes), IDLE_MS);
    if (used.rowsWritten < writes) throw new Error("the writes were batched, so their cost cannot be compared");
    rows.push([
      `${kind}, ${count(keys)} keys`,
      ...[writes, used.snapshots, used.rowsDeleted].map(count),
      (used.rowsWritten / writes).toFixed(3),
      (used.bytesWritten / 1024 / writes).toFixed(2),
      kind === "plain" ? "" : verdict("1.1", used.rowsWritten <= 1.1 * writes),
    ]);
  }
  return rows;
}

async function expire(workerd) {
  const target = { kind: "object", name: "expire", keys: 100_000 };
  await workerd.call("meter", true);
  await metered(workerd, () => fill(workerd, target), IDLE_MS);
  const { instances, chunksRead, rowsRead, bytesRead, rowsWritten } = await workerd.call("expire", target);
  return [
    ["Expiring two keys while idle", "wake-ups", "chunks read", "rows read", "KB read", "rows written", "target"],
    [
      `${count(target.keys)} keys`,
      instances,
      chunksRead,
      count(rowsRead),
      kilobytes(bytesRead),
      rowsWritten,
      verdict("two chunks", chunksRead <= 2),
    ],
  ];
}

/** Sends one request to the Worker for each operation, and returns the number of calls to objects. */
async function callsOf(workerd, requests, run) {
  const { calls } = await metered(workerd, async () => {
    for (let request = 0; request < requests; request++) await workerd.call("run", run);
  });
  return calls;
}

async function hotKey(workerd) {
  await workerd.call("meter", true);
  const rows = [["500 requests read one key", "calls", "maxStale periods", "target"]];
  const maxStale = 1_000;
  for (const target of candidates("hot", 1)) {
    await fill(workerd, target);
    rows.push([target.kind, await callsOf(workerd, 500, { target, operation: "get" }), "", ""]);
    if (target.kind === "plain") continue;
    const cached = { ...target, options: { ...target.options, readCache: { maxStale } } };
    const start = performance.now();
    const calls = await callsOf(workerd, 500, { target: cached, operation: "get" });
    const periods = Math.ceil((performance.now() - start) / maxStale);
    rows.push([`${target.kind}, readCache`, calls, periods, verdict("1 per maxStale", calls <= periods)]);
  }
  return rows;
}

async function script(workerd) {
  await workerd.call("meter", true);
  const run = { target: candidates("script", 0, 16)[2], operation: "script" };
  const first = await callsOf(workerd, 1, run);
  const later = (await callsOf(workerd, 100, run)) / 100;
  return [
    ["script(), calls per request", "first request", "next 100", "target"],
    ["cluster of 16", first, later.toFixed(2), verdict("1", later <= 1)],
  ];
}

async function bundle() {
  const rows = [["Client-only Worker, gzipped", "JavaScript, KB", "wasm, KB", "target"]];
  const gzipped = (bytes) => gzipSync(bytes, { level: 9 }).length;
  const entry = "cachelet/durable-object/client";
  for (const client of ["cacheletClient", "cluster"]) {
    const contents = `import { ${client} } from "${entry}";
      export default { fetch: async (request, env) => new Response(await ${client}(env.CACHE, env.ARG).get("key")) };`;
    const { outputFiles, metafile } = await build({
      stdin: { contents, resolveDir: root },
      bundle: true,
      minify: true,
      write: false,
      metafile: true,
      format: "esm",
      conditions: ["workerd"],
      external: ["*.wasm", "cloudflare:*", "node:*"],
    });
    const js = gzipped(outputFiles[0].contents);
    // Wrangler uploads every wasm module that it resolves, even if tree shaking then removes the import.
    const imports = Object.values(metafile.inputs).flatMap((input) => input.imports);
    const engine = imports.find(({ path }) => path.endsWith(".wasm"));
    const wasm = engine ? gzipped(readFileSync(join(root, "dist/wasm", basename(engine.path)))) : 0;
    const target = verdict("25 KB, no wasm", js <= 25 << 10 && wasm === 0);
    rows.push([`${client}()`, (js / 1024).toFixed(1), kilobytes(wasm), target]);
  }
  return rows;
}

async function memory({ call }) {
  const megabytes = (await call("memory", 100)) / 2 ** 20;
  return [
    ["Wasm memory", "MB", "target"],
    ["100 objects with one key each", megabytes.toFixed(1), verdict("64 MB", megabytes <= 64)],
  ];
}

const WITH_FLOOR = { durableObjects: { CACHE: "Cache", PLAIN: "Plain", FLOOR: "Floor" } };

/** Each group returns a table. It gets a new workerd, so that no garbage or alarm of another group affects it. */
const groups = {
  wake: () => withWorkerd(wake),
  commands: () => withWorkerd(commands, WITH_FLOOR),
  routing: () => withWorkerd(routing, WITH_FLOOR),
  concurrent: () => withWorkerd(concurrent),
  rows: () => withWorkerd(billedRows),
  expire: () => withWorkerd(expire),
  hot: () => withWorkerd(hotKey),
  script: () => withWorkerd(script),
  bundle,
  memory: () => withWorkerd(memory),
};

export async function run({ words = [] } = {}) {
  const unknown = words.find((word) => !Object.hasOwn(groups, word));
  if (unknown) throw new Error(`unknown group "${unknown}". Choose from: ${Object.keys(groups).join(", ")}`);
  const results = {};
  for (const name of words.length > 0 ? words : Object.keys(groups)) {
    results[name] = await groups[name]();
    console.log();
    table(results[name]);
  }
  return results;
}

if (process.argv[1] === import.meta.filename) await run({ words: process.argv.slice(2) });
