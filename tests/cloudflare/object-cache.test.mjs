// The calls that Durable Object clients make in workerd: cachelet/cache, automatic pipelining and the read cache.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
import { createCache } from "cachelet/cache";
import { cacheletClient } from "cachelet/durable-object";

/** Objects and scenarios share one isolate. */
const counts = { calls: 0, sessions: 0 };
let isSilent = false;
let arrivals = 0;
const sharedClients = {};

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
  #cursors = [];
  constructor(ctx, env) {
    super(ctx, env);
    const { sql } = ctx.storage;
    const exec = sql.exec.bind(sql);
    sql.exec = (...args) => this.#cursors[this.#cursors.push(exec(...args)) - 1];
  }
  rowsWritten() {
    return this.#cursors.reduce((sum, { rowsWritten }) => sum + rowsWritten, 0);
  }
  attach(...args) {
    counts.sessions++;
    return super.attach(...args);
  }
}

const clients = {
  object: (env, name, options) => cacheletClient(env.CACHE, name, options),
  stub: (env, name) => cacheletClient(env.CACHE.getByName("stub " + name)),
  cluster: (env, name, options) => cluster(env.CACHE, { name, shards: 4, ...options }),
};

async function callsOf(work) {
  const before = counts.calls;
  await work();
  return counts.calls - before;
}

const CACHED = { readCache: { maxStale: 600_000 } };

const range = (length) => Array.from({ length }, (_, at) => at);

/** Returns once so many requests have reached this point. */
async function meet(count) {
  const goal = (Math.floor(arrivals++ / count) + 1) * count;
  await until(() => arrivals >= goal);
}

const scenarios = {
  async pipelining(env, kind) {
    const db = clients[kind](env, "pipelining");
    const names = { object: ["pipelining"], stub: ["stub pipelining"], cluster: range(4).map((at) => "pipelining:" + at) }[kind];
    const rows = async () => (await Promise.all(names.map((name) => env.CACHE.getByName(name).rowsWritten()))).reduce((a, b) => a + b);
    const nested = async (depth, key) => (depth === 0 ? db.incr(key) : (await null, nested(depth - 1, key)));
    await Promise.all(range(50).map((at) => db.incr("n" + at)));
    for (const [round, incr] of [(at) => db.incr("n" + at), (at) => nested((at % 8) * 5, "n" + at)].entries()) {
      const before = await rows();
      const calls = await callsOf(async () => same(await Promise.all(range(50).map(incr)), range(50).fill(round + 2)));
      same([calls, (await rows()) - before], [names.length, names.length]);
    }
  },

  async neighbours(env, kind) {
    const db = clients[kind](env, "neighbours");
    const outcomes = async (...calls) => (await Promise.allSettled(calls)).map(({ status, value }) => (status === "rejected" ? status : value));
    const blocking = () => db.pipeline().call("BLPOP", "{a}none", 0.05).exec();
    same(
      await outcomes(db.incr("{a}n"), db.set("{a}big", "x".repeat(33 << 20)), db.incr("{a}n"), blocking(), db.incr("{a}n"), db.lpop("{a}n"), db.multi().incr("{a}n").exec(), db.get("{a}n")),
      [1, "rejected", 2, [null], 3, "rejected", [4], "4"],
    );
  },

  /** Every request has a call outstanding while the others send theirs. */
  async sharedClient(env, kind, requests, at) {
    const db = (sharedClients[kind] ??= clients[kind](env, "shared"));
    const key = "{a}" + at;
    isSilent = true;
    const first = db.rpush(key, "first");
    await meet(requests);
    const second = db.rpush(key, "second");
    await meet(requests);
    isSilent = false;
    await Promise.all([first, second]);
    await db.watch(key);
    await clients[kind](env, "shared").rpush(key, "third");
    await meet(requests);
    same(await db.multi().del(key).exec(), null);
    same(await db.transaction(key, async (reader, multi) => multi.set(key, await reader.llen(key))), ["OK"]);
    same(await db.get(key), "3");
  },

  async selectShared(env) {
    await clients.object(env, "selected").set("key", "in database 0");
    sharedClients.selected = clients.object(env, "selected", CACHED);
    await sharedClients.selected.select(1);
    await sharedClients.selected.set("key", "in database 1");
  },

  async readSelected() {
    same(await sharedClients.selected.get("key"), "in database 1");
  },

  /** Ends the request while its read is outstanding. */
  async abandon(env, kind, name, options) {
    const db = (sharedClients[kind + name] ??= clients[kind](env, name, options));
    await db.set("key", "value");
    const before = counts.calls;
    isSilent = true;
    void db.get("key");
    await until(() => counts.calls > before);
  },

  async afterAbandon(env, kind, name) {
    isSilent = false;
    same(await sharedClients[kind + name].get("key"), "value");
  },

  async setHot(env, kind) {
    await clients[kind](env, "hot").set("hot", "value");
    await createCache(clients[kind](env, "hot"), { timeout: "1m" }).set("hot", "wrapped", { tags: ["a", "b"], ttl: "1h", stale: "1h" });
  },

  async readHot(env, kind) {
    const db = clients[kind](env, "hot", CACHED);
    same(await db.get("hot"), "value");
    same(await createCache(db, { timeout: "1m" }).wrap("hot", () => "loaded", { tags: ["a", "b"] }), "wrapped");
  },

  async noCallsSince(env, mark) {
    if (mark) counts.mark = counts.calls;
    else same(counts.calls, counts.mark);
  },

  async readYourWrites(env, kind) {
    const options = kind === "cluster" ? { ...CACHED, readFrom: "apac" } : CACHED;
    const read = () => clients[kind](env, "writes", options).get("n");
    const db = clients[kind](env, "writes", kind === "cluster" ? { token: null } : {});
    const writes = [
      (value) => db.set("n", value),
      (value) => db.mset({ other: 0, n: value }),
      (value) => db.transaction("n", async (_, multi) => multi.set("n", value)),
      (value) => db.eval("return redis.call('SET', KEYS[1], ARGV[1])", ["n"], [value]),
      (value) => (kind === "cluster" ? db.fetch(new Request("http://cache/set/n/" + value)) : cacheletClient(env.CACHE.getByName("writes")).set("n", value)),
    ];
    for (const [value, write] of writes.entries()) {
      await write(value);
      same(await read(), String(value));
      same(await callsOf(read), 0);
    }
    await db.flushall();
    same(await read(), null);
  },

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

for (const kind of ["object", "stub", "cluster"]) {
  test(`${kind}: 50 concurrent INCRs are one call and one row per object`, () => run("pipelining", kind));
}

const concurrently = (length, request) => Promise.all(Array.from({ length }, (_, at) => request(at)));

for (const kind of ["object", "cluster"]) {
  test(`${kind}: a command that fails, blocks or is too large does not affect its neighbours`, () =>
    run("neighbours", kind));

  test(`${kind}: concurrent requests can share a client`, () =>
    concurrently(20, (at) => run("sharedClient", kind, 20, at)));

  for (const [name, options] of [
    ["uncached", {}],
    ["cached", { readCache: { maxStale: 600_000 } }],
  ])
    test(`${kind}: a request that ends during its ${name} read does not hold up later ones`, async () => {
      await run("abandon", kind, name, options);
      await run("afterAbandon", kind, name);
    });

  test(`${kind}: requests share the read cache, for GET and for a tagged wrap()`, async () => {
    await run("setHot", kind);
    await concurrently(20, () => run("readHot", kind));
    await run("noCallsSince", true);
    await concurrently(20, () => run("readHot", kind));
    await run("noCallsSince", false);
  });

  test(`${kind}: the read cache sees the writes of every client in the isolate`, () => run("readYourWrites", kind));
}

test("object: later requests use the database that a shared client has selected", async () => {
  await run("selectShared");
  await concurrently(3, () => run("readSelected"));
});
