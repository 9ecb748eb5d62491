// Measures `cachelet proxy` in local workerd: `redis-cli --pipe` of 200,000 keys, and then `--bigkeys` after a restart.
// Usage: node tests/bench/proxy.mjs
import { pipeline } from "node:stream/promises";
import { encodeCommands } from "../../dist/resp/codec.js";
import { startDeployment, startProxy } from "../clients/proxy/_deployment.mjs";
import { residentBytes } from "../js/ps.mjs";

const KEYS = 200_000;
const BATCH = 1_000;

const withMeter = (config) => (source) =>
  source.replace(
    "  stats() {\n    return this.#stats;",
    `config = ${JSON.stringify(config)};
    #cursors = [];
    constructor(ctx, env) {
      const { sql } = ctx.storage;
      const exec = sql.exec.bind(sql);
      const cursors = [];
      sql.exec = (...args) => cursors[cursors.push(exec(...args)) - 1];
      super(ctx, env);
      this.#cursors = cursors;
    }
    stats() {
      return { ...this.#stats, rowsRead: this.#cursors.reduce((sum, { rowsRead }) => sum + rowsRead, 0) };`,
  );

function* writes(valueBytes) {
  const value = "x".repeat(valueBytes);
  for (let from = 0; from < KEYS; from += BATCH)
    yield encodeCommands(Array.from({ length: BATCH }, (_, at) => ["SET", `key:${from + at}`, value]));
}

async function measure(name, path, config, valueBytes) {
  const cleanups = [];
  const t = { after: (cleanup) => cleanups.push(cleanup) };
  const production = { except: { memory: "sampling it would dominate the times" } };
  const deployment = await startDeployment({ source: withMeter(config), production });
  const proxy = await startProxy(t, [deployment.url(path)]);
  const objects = path.startsWith("cluster") ? [0, 1, 2, 3].map((shard) => `object/bench:${shard}`) : [path];
  const each = (method) => Promise.all(objects.map((object) => deployment.call(object, method)));
  const sum = async (field) => (await each("stats")).reduce((total, stats) => total + stats[field], 0);

  const idle = residentBytes(proxy.child.pid);
  let peak = idle;
  const sampler = setInterval(() => (peak = Math.max(peak, residentBytes(proxy.child.pid))), 250);
  const pipe = proxy.startRedisCli("--pipe", "--pipe-timeout", "0");
  await pipeline(writes(valueBytes), pipe.child.stdin);
  await pipe.closed;
  clearInterval(sampler);
  const result = { name, pipe: pipe.stdout.trim().split("\n").at(-1) + pipe.stderr, messages: await sum("messages") };
  Object.assign(result, { idleMb: idle >> 20, peakMb: peak >> 20 });

  await each("restart");
  const start = performance.now();
  const report = await proxy.redisCli("--bigkeys", "--count", "1000");
  const seconds = Math.round((performance.now() - start) / 100) / 10;
  console.log({ ...result, sampled: /Sampled (\d+)/.exec(report)[1], seconds, rowsRead: await sum("rowsRead") });
  for (const cleanup of cleanups) cleanup();
  await deployment.worker.dispose();
}

await measure("one object", "object/bench", {}, 100);
await measure("one object with maxstorage", "object/bench", { maxstorage: "1gb" }, 1_000);
await measure("four shards", "cluster/bench", {}, 100);
