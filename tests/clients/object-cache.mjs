// cachelet/cache on Durable Objects, with a new client and cache object for each call, as Worker requests have.
import { test } from "node:test";
import { scenarioRunner } from "./_object-cluster.mjs";

const source = `
import { createCache } from "cachelet/cache";
import { cacheletClient } from "cachelet/durable-object";

/** Objects and scenarios share one isolate. */
const counts = { calls: 0, sessions: 0 };
let isSilent = false;

export class Cache extends CacheletObject {
  async #counted(run) {
    counts.calls++;
    await until(() => !isSilent);
    return run();
  }
  execute(...args) {
    return this.#counted(() => super.execute(...args));
  }
  cacheletCluster(name, call, ...args) {
    const run = () => super.cacheletCluster(name, call, ...args);
    return call === "run" ? this.#counted(run) : run();
  }
  attach(...args) {
    counts.sessions++;
    return super.attach(...args);
  }
}

const clients = {
  object: (env, name) => cacheletClient(env.CACHE, name),
  stub: (env, name) => cacheletClient(env.CACHE.getByName("stub " + name)),
  cluster: (env, name) => cluster(env.CACHE, { name, shards: 4 }),
};

async function callsOf(work) {
  const before = counts.calls;
  await work();
  return counts.calls - before;
}

const scenarios = {
  async calls(env, kind) {
    const wrap = (key) => createCache(clients[kind](env, "calls"), { ttl: "1h", stale: "1h", timeout: "1m" }).wrap(key, () => 1);
    for (const key of ["a", "b", "{c}", "d{e}"]) same([await callsOf(() => wrap(key)), await callsOf(() => wrap(key))], [2, 1]);
    same(counts.sessions, 0);
  },

  async circuit(env, kind) {
    const errors = [];
    const wrap = (name, key) =>
      createCache(clients[kind](env, name), { timeout: 300, onError: (error) => errors.push(error.message) }).wrap(key, () => key);
    isSilent = true;
    try {
      same(await Promise.all(["a", "b", "c"].map((key) => wrap("circuit", key))), ["a", "b", "c"]);
      same([await wrap("circuit", "d"), await wrap("another", "e")], ["d", "e"]);
    } finally {
      isSilent = false;
    }
    same(errors.slice(2), [
      "the database did not respond within 300 ms",
      "the database is skipped because 3 requests timed out",
      "the database did not respond within 300 ms",
    ]);
  },
};
`;

const run = scenarioRunner("object-cache", source, { CACHE: "Cache" });

for (const kind of ["object", "stub", "cluster"])
  test(`${kind}: a miss takes two calls and a hit one`, () => run("calls", kind));

for (const kind of ["object", "stub", "cluster"])
  test(`${kind}: clients of one database share a circuit breaker`, () => run("circuit", kind));
