// Parameters and users that were changed at run time also hold on the shards that join a cluster later.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
/** By cluster, a function that can delay each batch of a move on its way. */
const afterPull = new Map();
/** The clusters in which a shard has received ACL DELUSER outside a transaction. */
const deletions = new Set();

export class Cache extends CacheletObject {
  memoryLimit = "8mb";
  config = { requirepass: "first" };

  constructor(ctx, env) {
    super(ctx, env);
    ctx.blockConcurrencyWhile(async () => {
      for (const name of ["ann", "bob"]) this.db.call("ACL", "SETUSER", name, "on", ">first", "~*", "+@all");
    });
  }
  async cacheletCluster(cluster, call, ...args) {
    if (call === "run" && args[1].commands[0]?.[1] === "DELUSER") deletions.add(cluster.name);
    const result = await super.cacheletCluster(cluster, call, ...args);
    if (call === "pull" && result) await afterPull.get(cluster.name)?.(result);
    return result;
  }
  restart() {
    this.ctx.abort("on purpose");
  }
}

export class Open extends CacheletObject {
  memoryLimit = "8mb";
}

const accepts = (shard, ...login) =>
  shard.call("AUTH", ...login).then(() => true, (error) => (/WRONGPASS/.test(error.message) ? false : Promise.reject(error)));

const settingsOf = async (shard) => [await shard.call("ACL", "LIST"), await shard.call("CONFIG", "GET", "hz", "timeout", "maxmemory*", "maxstorage")];

async function resize(cache, shards) {
  await cache.reshard(shards);
  same((await idle(cache)).shards.length, shards);
}

const scenarios = {
  async grow(env) {
    const cache = cluster(env.CACHE, { name: "grow", shards: 1 });
    const shard = (index) => env.CACHE.getByName("grow:" + index);
    await cache.call("CONFIG", "SET", "requirepass", "second", "maxmemory-policy", "allkeys-lru", "maxstorage", "1gb");
    await cache.call("ACL", "DELUSER", "ann");
    await cache.call("ACL", "SETUSER", "bob", "resetpass", ">second");
    await cache.call("ACL", "SETUSER", "eve", "on", ">second");
    const expected = await settingsOf(shard(0));
    await resize(cache, 3);
    for (const index of [1, 2]) {
      for (let starts = 0; starts < 2; starts++) {
        const logins = (password) => Promise.all(["default", "ann", "bob", "eve"].map((user) => accepts(shard(index), user, password)));
        same([await logins("first"), await logins("second")], [[false, false, false, false], [true, false, true, true]]);
        same((await shard(index).fetch("http://shard/ping", { headers: { authorization: "Bearer first" } })).status, 401);
        same(await settingsOf(shard(index)), expected);
        await rejects(shard(index).restart(), /on purpose/);
      }
    }
  },

  async maxstorage(env) {
    const cache = cluster(env.OPEN, { name: "stored", shards: 1 });
    await cache.call("CONFIG", "SET", "maxstorage", "1gb");
    // Half of these exceed a shard's memory.
    const keys = Array.from({ length: 400 }, (_, index) => "key:" + index);
    for (const key of keys) await cache.set(key, crypto.getRandomValues(new Uint8Array(50_000)));
    await resize(cache, 2);
    same(await cache.exists(keys), keys.length);
  },

  async rejoin(env) {
    const cache = cluster(env.CACHE, { name: "rejoin", shards: 2 });
    const shard = (index) => env.CACHE.getByName("rejoin:" + index);
    await cache.call("ACL", "SETUSER", "eve", "on", ">first");
    await cache.call("ACL", "DELUSER", "ann");
    await cache.call("CONFIG", "SET", "hz", 20, "requirepass", "second");
    await resize(cache, 1);
    await cache.call("ACL", "DELUSER", "eve");
    await cache.call("CONFIG", "SET", "hz", 10, "timeout", 500, "requirepass", "third");
    same(await accepts(shard(1), "eve", "first"), true);
    await resize(cache, 2);
    same([await accepts(shard(1), "eve", "first"), await accepts(shard(1), "default", "second")], [false, false]);
    same(await settingsOf(shard(1)), await settingsOf(shard(0)));
  },

  async duringMove(env, isLastBatch) {
    const name = "during-" + isLastBatch;
    const cache = cluster(env.CACHE, { name, shards: 1 });
    await cache.call("ACL", "SETUSER", "eve", "on", ">first");
    let state = "waiting";
    afterPull.set(name, async (batch) => {
      if (state !== "waiting" || (batch.attempt !== undefined) !== isLastBatch) return;
      state = "pulled";
      await until(() => state === "sent");
    });
    await cache.reshard(2);
    await until(() => state === "pulled");
    const refused = rejects(cluster(env.CACHE, { name, shards: 1 }).multi().call("ACL", "DELUSER", "eve").exec(), /outside a transaction/);
    const deleted = cache.call("ACL", "DELUSER", "eve");
    await Promise.all([refused, until(() => deletions.has(name))]);
    state = "sent";
    same(await deleted, 1);
    await idle(cache);
    same(await accepts(env.CACHE.getByName(name + ":1"), "eve", "first"), false);
  },

  async replicas(env) {
    const options = { name: "replicas", shards: 1, locationHint: "weur" };
    const cache = cluster(env.OPEN, options);
    await cache.set("key", "value");
    await cache.call("ACL", "SETUSER", "eve", "on", ">first", "~*", "+get");
    const run = { commands: [["GET", "key"]], epoch: 0, resp2: false };
    const replica = env.OPEN.getByName("replicas:0@apac");
    await until(async () => !(await replica.cacheletCluster({ ...options, version: 1 }, "read", 0, run, "apac", 60_000)).isPassedOn);

    const nearby = () => cluster(env.OPEN, { ...options, readFrom: "apac", maxStale: "1m" });
    const eve = nearby();
    await eve.call("AUTH", "eve", "first");
    same(await eve.get("key"), "value");
    await cache.call("ACL", "SETUSER", "eve", "-get");
    await rejects(eve.get("key"), /NOPERM/);
    await eve.close();
    await cache.call("ACL", "DELUSER", "eve");
    await rejects(nearby().call("AUTH", "eve", "first"), /WRONGPASS/);
  },
};
`;

const run = scenarioRunner("cluster-settings", source, { CACHE: "Cache", OPEN: "Open" });

test("new shards refuse revoked users and passwords, and have the cluster's parameters", () => run("grow"));
test("keys move to a new shard under the maxstorage that CONFIG SET has turned on", () => run("maxstorage"));
test("a removed shard that joins again drops the settings that it had", () => run("rejoin"));
test("a user who is deleted after the first batch of a move stays deleted", () => run("duringMove", false));
test("a user who is deleted after the last batch of a move stays deleted", () => run("duringMove", true));
test("read replicas serve nothing to a revoked user", () => run("replicas"));
