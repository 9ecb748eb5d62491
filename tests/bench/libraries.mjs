// Common uses of a cache, beside the usual alternatives: `wrap` with many callers beside cacheable and bentocache in
// memory, BullMQ tests in process beside redis-server, and hot reads through cachelet/remote beside ioredis.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Queue, QueueEvents, Worker } from "bullmq";
import { Redis } from "ioredis";
import { createCache } from "../../dist/cache/index.js";
import { connectionTo } from "../../dist/drivers/ioredis.js";
import { open } from "../../dist/platform/node.js";
import { connect } from "../../dist/remote/index.js";
import { inTurns, ratio, table } from "./measure.mjs";
import { haveRedis, startRedis } from "./peers.mjs";

/** The number of callers that request the same value concurrently. */
const CALLERS = 10_000;

/** Only this benchmark needs these packages, so it installs them itself. */
const PEERS = { cacheable: "2.5.0", bentocache: "1.6.1" };

async function peers(folder) {
  writeFileSync(join(folder, "package.json"), "{}");
  const wanted = Object.entries(PEERS).map(([name, version]) => `${name}@${version}`);
  const { status, stderr } = spawnSync("npm", ["install", "--prefer-offline", "--ignore-scripts", ...wanted], {
    cwd: folder,
    encoding: "utf8",
    shell: process.platform === "win32",
  });
  if (status !== 0) throw new Error(`the peers cannot be installed:\n${stderr}`);
  const found = createRequire(join(folder, "here.js"));
  const load = (name) => import(pathToFileURL(found.resolve(name)));
  const [{ Cacheable }, { BentoCache, bentostore }, { memoryDriver }] = [
    await load("cacheable"),
    await load("bentocache"),
    await load("bentocache/drivers/memory"),
  ];
  const cacheable = new Cacheable();
  const bento = new BentoCache({
    default: "memory",
    stores: { memory: bentostore().useL1Layer(memoryDriver({ maxItems: 100_000 })) },
  });
  return {
    cacheable: (key, load) => cacheable.getOrSet(key, load, { ttl: 60_000 }),
    bentocache: (key, load) => bento.getOrSet({ key, factory: load, ttl: 60_000 }),
  };
}

async function wraps(results) {
  const folder = mkdtempSync(join(tmpdir(), "cachelet-peers-"));
  const db = await open();
  try {
    const cache = createCache(db, { ttl: 60_000 });
    const subjects = { Cachelet: (key, load) => cache.wrap(key, load), ...(await peers(folder)) };
    const rows = [[`ns a caller, ${CALLERS} at once`, ...Object.keys(subjects), "loads of each"]];
    for (const [name, keyOf] of [
      ["a value that is not there", (round) => `new:${round}`],
      ["one that is", () => "kept"],
    ]) {
      const loads = {};
      const turns = Object.entries(subjects).map(([subject, ask]) => {
        let round = 0;
        const load = async () => {
          loads[subject] = (loads[subject] ?? 0) + 1;
          await new Promise((go) => setImmediate(go));
          return { name: "Ada", at: round };
        };
        return [
          subject,
          async (times) => {
            const key = keyOf(round++);
            await Promise.all(Array.from({ length: times }, () => ask(key, load)));
          },
        ];
      });
      const figures = await inTurns(Object.fromEntries(turns), { times: CALLERS, rounds: 15 });
      results[name] = { ...figures, loads };
      rows.push([
        name,
        ...Object.keys(subjects).map((subject) => figures[subject].toFixed(0)),
        Object.values(loads).join(" / "),
      ]);
    }
    table(rows);
  } finally {
    await db.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** A typical BullMQ test: a queue with its worker and events, and some jobs. */
async function jobs(connection, name) {
  const queue = new Queue(name, { connection });
  const events = new QueueEvents(name, { connection });
  const worker = new Worker(name, async (job) => job.data * 2, { connection });
  // Each waitUntilFinished() adds a listener.
  queue.setMaxListeners(0);
  await events.waitUntilReady();
  const added = await queue.addBulk(Array.from({ length: 20 }, (_, data) => ({ name: "double", data })));
  await Promise.all(added.map((job) => job.waitUntilFinished(events)));
  await queue.obliterate({ force: true });
  await Promise.all([worker.close(), events.close(), queue.close()]);
}

async function suites(results, redis) {
  const db = await open();
  let count = 0;
  const test = (connection) => async (times) => {
    for (let i = 0; i < times; i++) await jobs(connection, `suite-${count++}`);
  };
  const figures = await inTurns(
    { Cachelet: test(connectionTo(db)), "redis-server": test({ host: "127.0.0.1", port: redis.port }) },
    { times: 20, rounds: 7 },
  );
  results["a test of BullMQ"] = figures;
  table([
    ["ms a test", "in process", "redis-server", "ratio"],
    [
      "BullMQ, 20 jobs",
      ...Object.values(figures).map((ns) => (ns / 1e6).toFixed(1)),
      ratio(figures.Cachelet, figures["redis-server"]),
    ],
  ]);
  await db.close();
}

async function reads(results, redis) {
  const kept = await connect(`redis://127.0.0.1:${redis.port}`, { cacheSize: 10_000 });
  const plain = new Redis(redis.port, "127.0.0.1");
  await plain.set("hot", "x".repeat(100));
  const read = (client) => async (times) => {
    for (let i = 0; i < times; i++) await client.get("hot");
  };
  const figures = await inTurns({ "cachelet/remote": read(kept), ioredis: read(plain) }, { times: 10_000 });
  results["a hot read"] = figures;
  table([
    ["µs a read", ...Object.keys(figures), "ratio"],
    [
      "GET of one key",
      ...Object.values(figures).map((ns) => (ns / 1000).toFixed(2)),
      ratio(figures["cachelet/remote"], figures.ioredis),
    ],
  ]);
  await kept.close();
  plain.disconnect();
}

export async function run() {
  const results = {};
  await wraps(results);
  if (!haveRedis()) {
    console.log("redis-server is not here: no comparison");
    return results;
  }
  const redis = await startRedis();
  await suites(results, redis);
  await reads(results, redis);
  await redis.stop();
  return results;
}
