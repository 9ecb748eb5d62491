// Resharding stays within the free plan's limits on subrequests and their depth, whatever the number of moves.
import { test } from "node:test";
import { runsAllCases } from "../memory/support/selection.mjs";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
/** The alarm, the target, the source, the map, and the map's next call. A withdrawn hold can add three more. */
const MAX_DEPTH = 8;

const finished = new Set();

export class Cache extends CacheletObject {
  restart() {
    this.ctx.abort("restart");
  }
}

// Polling status() would reset the map's depth, and hide a fault. A subclass's alarm() does not run for Cachelet's alarms.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = async function (...args) {
  await alarm.apply(this, args);
  const { cluster, map } = JSON.parse(this.ctx.storage.sql.exec("SELECT state FROM cachelet_cluster").one().state);
  if (map && map.table.moves.length + Object.keys(map.behind).length === 0) finished.add(cluster.name);
};

const entries = Object.fromEntries(Array.from({ length: 2_000 }, (_, at) => ["key" + at, String(at)]));

const scenarios = {
  async reshard(env, name, shards, goal) {
    const cache = cluster(env.CACHE, { name, shards });
    await cache.mset(entries);
    // A shard that wakes calls the map back.
    for (let shard = 0; shard < shards; shard++) await rejects(env.CACHE.getByName(name + ":" + shard).restart(), /restart/);
    Object.assign(production.peaks, { depth: 0, subrequests: 0 });
    await cache.reshard(goal);
  },

  async finish(env, name) {
    await until(() => finished.has(name));
    if (production.peaks.depth > MAX_DEPTH) throw new Error("calls nested " + production.peaks.depth + " deep");
  },

  async verify(env, name, shards, goal) {
    const cache = cluster(env.CACHE, { name, shards });
    same((await cache.status()).shards.length, goal);
    same(await cache.mget(...Object.keys(entries)), Object.values(entries));
  },
};
`;

const except = runsAllCases ? { memory: "local workerd keeps the JavaScript of hundreds of shards in one heap" } : {};
const production = { plan: "free", except };
const run = scenarioRunner("object-call-depth", source, { CACHE: "Cache" }, { production });

const SHORT = [
  { from: 16, to: 17 },
  { from: 12, to: 1 },
];
const LONG = [
  { from: 255, to: 256 },
  { from: 128, to: 256 },
  { from: 256, to: 16 },
];

for (const { from, to } of runsAllCases ? [...SHORT, ...LONG] : SHORT) {
  test(`an idle cluster goes from ${from} to ${to} shards within the limits`, async () => {
    for (const step of ["reshard", "finish", "verify"]) await run(step, `${from}-${to}`, from, to);
  });
}
