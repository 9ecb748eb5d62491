// Deploys: during a rollout, clients and objects of two releases call each other. The previous release is the
// complete build in tests/released/builds.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { scenarioRunner } from "./cluster-worker.mjs";

const released = (file) => brotliDecompressSync(readFileSync(`tests/released/builds/${file}.br`));
const directory = mkdtempSync(join(tmpdir(), "cachelet-release-"));
after(() => rmSync(directory, { recursive: true, force: true }));

const RELEASE = "7b237e98";
const oldModule = join(directory, "old.mjs");
writeFileSync(oldModule, released(`${RELEASE}.js`));

const source = `
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, withSyncToken } from "cachelet/durable-object";
import * as old from ${JSON.stringify(oldModule)};

const clients = { old, new: { cluster, cacheletClient } };

const restartable = (Base) => class extends Base {
  restart() {
    this.ctx.abort("deploy");
  }
};

const classes = {
  old: restartable(old.CacheletObject),
  new: restartable(CacheletObject),
  buggy: restartable(class extends CacheletObject {
    cacheletCluster(caller, call, ...args) {
      if (call === "report" || call === "witness") throw new TypeError("helper is not a function");
      return super.cacheletCluster(caller, call, ...args);
    }
  }),
  // Exports slots as the releases without a cluster version did.
  unversioned: restartable(class extends CacheletObject {
    async cacheletCluster(caller, call, ...args) {
      const result = await super.cacheletCluster(caller, call, ...args);
      return call === "pull" && result ? { ...result, isHeld: undefined } : result;
    }
  }),
  // Accesses the storage without opening a database.
  sql: restartable(class extends DurableObject {
    exec(query) {
      return this.ctx.storage.sql.exec(query).toArray();
    }
    dump() {
      const show = (_, value) => (value instanceof ArrayBuffer ? new Uint8Array(value).join() : value);
      const tables = this.exec("SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE 'cachelet%'");
      return JSON.stringify(tables.map(({ name }) => [name, this.exec("SELECT * FROM " + name)]), show);
    }
  }),
};

/** The code that each object runs, by ID. Objects and scenarios share one isolate. */
const deployed = new Map();

export class Cache extends DurableObject {
  constructor(ctx, env) {
    super(ctx, env);
    return new classes[deployed.get(String(ctx.id)) ?? "new"](ctx, env);
  }
}

const assign = (env, name, code) => deployed.set(String(env.CACHE.idFromName(name)), code);

/** Restarts an object with other code. */
async function deploy(env, name, code) {
  assign(env, name, code);
  await env.CACHE.getByName(name).restart().catch(() => {});
  return env.CACHE.getByName(name);
}

/** Uses every kind of call: single commands, batches, sessions and their callbacks. */
async function exercise(cache, id) {
  const key = (name) => "{" + id + "}" + name;
  same(await cache.set(key("text"), "grüße"), "OK");
  await cache.mset({ [id + "a"]: 1, [id + "b"]: new Uint8Array([50]) });
  same(await cache.mget(id + "a", key("text"), id + "b", "missing"), ["1", "grüße", "2", null]);
  same(await cache.pipeline().incr(id + "a").hset(key("hash"), "f", "v").hgetall(key("hash")).exec(), [2, 1, { f: "v" }]);
  same(await cache.multi().incr(key("n")).incr(key("n")).exec(), [1, 2]);
  same(await cache.lpush(key("text"), "x").catch((error) => error.code), "WRONGTYPE");
  same(await cache.script("return redis.call('INCR', KEYS[1])", { keys: 1 })(key("n")), 3);

  const session = cache.client();
  await session.watch(key("n"));
  await cache.incr(key("n"));
  same(await session.multi().incr(key("n")).exec(), null);
  await session.close();

  const popped = cache.blpop(key("list"), 0);
  await cache.rpush(key("list"), "item");
  same(await popped, [key("list"), "item"]);

  let heard;
  const subscription = await cache.subscribe(id, ({ message }) => (heard = message));
  same(await cache.publish(id, "hello"), 1);
  same(await until(() => heard), "hello");
  await subscription.unsubscribe();
  await cache.durable();
}

const LIBRARY = "#!lua name=library\\nredis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)";
const TOO_NEW = /cluster version 2, but this object supports only version 1. Deploy the newer/;

const scenarios = {
  async single(env, client, object) {
    const name = "single-" + object;
    assign(env, name, object);
    const cache = clients[client].cacheletClient(env.CACHE.getByName(name));
    await exercise(cache, "x");
    await cache.select(1);
    await cache.set("bytes", new Uint8Array([0, 255, 13, 10]));
    same([await cache.dbsize(), ...(await cache.binary().get("bytes"))], [1, 0, 255, 13, 10]);
    await cache.close();
  },

  async upgrade(env) {
    assign(env, "upgrade", "old");
    const cache = cacheletClient(env.CACHE, "upgrade");
    await cache.incr("n");
    await deploy(env, "upgrade", "new");
    same(await cache.incr("n"), 2);
  },

  async mixed(env, map) {
    const name = "mixed-" + map;
    // Growing moves slots from old to new shards and from new to old ones. Replicas differ from their shards.
    const shards = ["old", "new", "new", "old"];
    assign(env, name + ":map", map);
    shards.forEach((code, shard) => {
      assign(env, name + ":" + shard, code);
      assign(env, name + ":" + shard + "@apac", code === "old" ? "new" : "old");
    });
    const caches = Object.values(clients).map(({ cluster }) => cluster(env.CACHE, { name, shards: 2 }));
    const keys = Array.from({ length: 64 }, (_, at) => "key" + at);
    await caches[0].functionLoad(LIBRARY);
    await Promise.all(keys.map((key, at) => caches[at % 2].set(key, key, "EX", 100_000)));
    // Larger than a batch. "c" (slot 7365) moves from shard 0 to shard 2, and "a" (slot 15495) from shard 1 to shard 3.
    const items = Array.from({ length: 120 }, (_, at) => String(at).padEnd(10_000, "."));
    await caches[1].rpush("c", ...items);

    const verify = async (cache) => {
      same(await cache.mget(...keys), keys);
      const pipeline = keys.reduce((pipeline, key) => pipeline.call("FCALL", "read", 1, key).expire(key, 100_000, "XX"), cache.pipeline());
      same(await pipeline.exec(), keys.flatMap((key) => [key, 1]));
    };
    const verifyList = async (cache) => same((await cache.lrange("c", 0, -1)).join() === items.join(), true);

    let [isDone, increments] = [false, 0];
    const writing = Promise.all(caches.map((cache) => until(async () => {
      await Promise.all([cache.incr("{a}n"), cache.incr("{c}n")]);
      increments++;
      return isDone;
    })));
    await caches[0].reshard(4);
    same((await idle(caches[1])).shards.length, 4);
    isDone = true;
    await writing;
    same(await caches[0].mget("{a}n", "{c}n"), [String(increments), String(increments)]);

    for (const [at, { cluster }] of Object.values(clients).entries()) {
      await verify(caches[at]);
      // One tag is on shard 0, and the other on shard 2.
      for (const tag of [["b", "h"], ["f", "l"]][at]) await exercise(caches[at], tag);
      // The replicas eventually answer by themselves.
      await until(async () => {
        const reader = cluster(env.CACHE, { name, shards: 2, readFrom: "apac" });
        same(await reader.mget(...keys), keys);
        const { requests } = reader.cost();
        await verifyList(reader);
        return requests === 4;
      });
    }

    await caches[1].reshard(1);
    const { shards: left, failure } = await idle(caches[1]);
    same([left.length, failure], [1, undefined]);
    await deploy(env, name + ":0", "new");
    await deploy(env, name + ":map", "new");
    for (const { cluster } of Object.values(clients)) {
      await verify(cluster(env.CACHE, { name, shards: 2 }));
      await verifyList(cluster(env.CACHE, { name, shards: 2 }));
    }
  },

  async syncToken(env) {
    for (const [name, replica] of [["token-old", "old"], ["token-new", "new"]]) {
      for (const object of ["map", 0]) assign(env, name + ":" + object, "old");
      assign(env, name + ":0@apac", replica);
      const cache = () => cluster(env.CACHE, { name, shards: 1, readFrom: "apac", maxStale: 600_000 });
      await cache().set("a", "old");
      await until(async () => {
        const reader = cache();
        return (await reader.get("a")) && reader.cost().requests === 1;
      });
      const writer = withSyncToken(cache());
      await writer.set("a", "new");
      same(await cache().get("a"), "old");
      // Reads go to the shard at first, and later through the replica, which then catches up.
      await until(async () => {
        same(await withSyncToken(cache(), writer.syncToken()).get("a"), "new");
        return (await cache().get("a")) === "new";
      });
    }
  },

  async otherCaller(env, version) {
    const name = "caller-" + version;
    const caller = { name, shards: 7, ...(version !== "none" && { version }) };
    const REFUSED = new RegExp("cluster version " + version + ", but this object supports only version 1. Deploy the same");
    const run = { commands: [["SET", "a", 2]], epoch: 0, resp2: false };
    const stub = (which) => env.CACHE.getByName(name + ":" + which);
    const refuseAll = async () => {
      await rejects(stub("map").cacheletCluster(caller, "reshard", 3), REFUSED);
      await rejects(stub(0).cacheletCluster(caller, "run", 0, run), REFUSED);
      await rejects(stub(0).cacheletCluster(caller, "learn", 0, { epoch: 9, shards: 1, runs: [[1, 16384]], moves: [] }), REFUSED);
      await rejects(stub("0@apac").cacheletCluster(caller, "read", 0, run, "apac", 1000), REFUSED);
      await rejects(stub(0).cacheletAttach(caller, 0, 0, [], () => {}, () => {}), REFUSED);
    };
    await refuseAll();
    const cache = cluster(env.CACHE, { name, shards: 1 });
    await cache.set("a", 1);
    await refuseAll();
    await rejects(stub(0).cacheletCluster({ ...caller, version: 1 }, "later"), /unknown cluster call "later". Deploy the newer/);
    const { epoch, shards } = await cache.status();
    same([await cache.get("a"), epoch, shards.length], ["1", 0, 1]);
  },

  async newerState(env) {
    const cache = () => cluster(env.CACHE, { name: "state", shards: 1 });
    await cache().set("a", 1);
    for (const [name, use] of [["state:0", () => cache().set("a", 2)], ["state:map", () => cache().reshard(2)]]) {
      const stub = await deploy(env, name, "sql");
      await stub.exec("UPDATE cachelet_cluster SET state = json_set(state, '$.version', 2)");
      const rows = await stub.dump();
      await deploy(env, name, "new");
      await rejects(use(), TOO_NEW);
      same(await (await deploy(env, name, "sql")).dump(), rows);
      // State without a number has version 1.
      await (await deploy(env, name, "sql")).exec("UPDATE cachelet_cluster SET state = json_remove(state, '$.version', '$.cluster.version')");
      await deploy(env, name, "new");
    }
    same([await cache().get("a"), (await cache().status()).epoch], ["1", 0]);
  },

  async bug(env, which) {
    const name = "bug-" + which;
    const cache = () => cluster(env.CACHE, { name, shards: 1 });
    assign(env, name + ":" + which, "buggy");
    await rejects(cache().set("a", 1), /helper is not a function/);
    await deploy(env, name + ":" + which, "new");
    same(await cache().get("a"), null);
  },

  async unversionedSource(env) {
    const cache = cluster(env.CACHE, { name: "source", shards: 1 });
    assign(env, "source:0", "unversioned");
    await cache.set("a", 1);
    await cache.reshard(2);
    const problem = await until(async () => (await cache.status()).moves[0].problem);
    same(/shard 0 runs an incompatible Cachelet release/.test(problem), true);
    same((await cache.status()).shards.map(({ keys }) => keys), [1, 0]);
    await deploy(env, "source:0", "new");
    same((await idle(cache)).shards.map(({ keys }) => keys), [0, 1]);
  },

  async routing(env) {
    const ratelimitPrefix = "limits";
    for (const object of ["map", 0]) assign(env, "existing:" + object, "old");
    const existing = old.cluster(env.CACHE, { name: "existing", shards: 1 });
    await existing.set("limits:alice", 1);
    await rejects(cluster(env.CACHE, { name: "existing", shards: 1, ratelimitPrefix }).incr("limits:alice"), /created without ratelimitPrefix/);
    same(await existing.keys("*"), ["limits:alice"]);

    await cluster(env.CACHE, { name: "tagged", shards: 1, ratelimitPrefix }).set("limits:alice", 1);
    await rejects(old.cluster(env.CACHE, { name: "tagged", shards: 1 }).incr("limits:alice"), /created with ratelimitPrefix: "limits"/);
  },
};
`;

const modules = [{ type: "CompiledWasm", path: `wasm/${RELEASE}.wasm`, contents: released(`${RELEASE}.wasm`) }];
const run = scenarioRunner("object-deploys", source, { CACHE: "Cache" }, { modules });

test("a client of 0.4.0 uses a current object", () => run("single", "old", "new"));
test("a current client uses an object of 0.4.0", () => run("single", "new", "old"));
test("a client keeps working when its object of 0.4.0 is upgraded", () => run("upgrade"));
test("a mixed cluster serves both clients and reshards, with a map of 0.4.0", () => run("mixed", "old"));
test("a cluster with shards of 0.4.0 and a current map does the same", () => run("mixed", "new"));
test("sync tokens work with shards and replicas of 0.4.0", () => run("syncToken"));
test("ratelimitPrefix is never ignored by a client or cluster of 0.4.0", () => run("routing"));
for (const version of ["none", 0, 2])
  test(`a caller with cluster version ${version} is refused and changes nothing`, () => run("otherCaller", version));
test("no slots move from a shard without a cluster version until it is upgraded", () => run("unversionedSource"));
test("cluster state of a newer version is refused and left untouched, and state without one opens", () =>
  run("newerState"));
test("the map reports a TypeError of a shard", () => run("bug", 0));
test("the map reports a TypeError of the witness", () => run("bug", "witness"));
