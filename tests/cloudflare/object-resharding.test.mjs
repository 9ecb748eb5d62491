// Resharding a Durable Object cluster when the keys do not fit, a shard fails or a key is large.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
/** Cluster calls that were refused because their object is down, by the object's name. */
const refused = new Map();

export class Cache extends CacheletObject {
  async cacheletCluster(name, call, ...args) {
    const self = name.name + ":" + args[0];
    if (refused.has(self) && call !== "figures") {
      refused.set(self, refused.get(self) + 1);
      throw new Error("the object is down");
    }
    return super.cacheletCluster(name, call, ...args);
  }
  alarmTime() {
    return this.ctx.storage.getAlarm();
  }
  erase() {
    return this.ctx.storage.deleteAll();
  }
  restart() {
    this.ctx.abort("on purpose");
  }
}

/** Three of these fit in an isolate. */
export class Small extends Cache {
  memoryLimit = "32mb";
}

export class Storing extends Cache {
  memoryLimit = "12mb";
  config = { maxstorage: "2gb" };

  /** Counts the bytes that this shard sends, and those of them that it sends while it holds slots. */
  async cacheletCluster(name, call, ...args) {
    const result = await super.cacheletCluster(name, call, ...args);
    if (call === "pull" && result) {
      sent.all += result.bytes.length;
      if (result.isHeld) sent.held += result.bytes.length;
    }
    return result;
  }
}

const sent = { all: 0, held: 0 };

export class Evicting extends CacheletObject {
  config = { maxmemory: "4mb", "maxmemory-policy": "allkeys-lru" };
}

/** A value that compression cannot shrink. */
const noise = (length) => crypto.getRandomValues(new Uint8Array(length));
const names = (count) => Array.from({ length: count }, (_, index) => "key:" + index);

async function fill(cache, keys) {
  for (let at = 0; at < keys.length; at += 20)
    await cache.mset(Object.fromEntries(keys.slice(at, at + 20).map((key) => [key, noise(50_000)])));
}

async function eraseMap(env, name) {
  await env.CACHE.getByName(name + ":map").erase();
  await env.CACHE.getByName(name + ":map").restart().catch(() => {});
}

const scenarios = {
  async tooSmall(env) {
    const cache = cluster(env.SMALL, { name: "small", shards: 3 });
    const map = () => env.SMALL.getByName("small:map");
    // 20 MB: two shards' keys fit in the maxmemory of 16 MB, and those of three do not.
    const keys = names(400);
    await fill(cache, keys);
    const layout = ({ shards }) => shards.map(({ shard, slots, keys }) => [shard, slots, keys]);
    const before = layout(await cache.status());
    await cache.reshard(1);
    const status = await idle(cache);
    same([layout(status), status.moves, status.failure.shards], [before, [], 1]);
    same(status.failure.reason.slice(0, 31), "shard 0 cannot import keys: OOM");
    same([await cache.exists(keys), await cache.mset({ a: 1, b: 2, c: 3 })], [keys.length, "OK"]);

    await until(async () => (await map().alarmTime()) === null);
    await map().restart().catch(() => {});
    same([(await idle(cache)).failure, await map().alarmTime()], [status.failure, null]);

    await cache.del(keys.slice(100));
    await cache.reshard(1);
    const after = await idle(cache);
    same([after.failure, after.shards.length, await cache.dbsize()], [undefined, 1, 103]);
  },

  async evicts(env) {
    const cache = cluster(env.EVICTING, { name: "evicts", shards: 2 });
    await fill(cache, names(120));
    const before = await cache.dbsize();
    await cache.reshard(1);
    const { failure, shards } = await idle(cache);
    same([failure, shards.length, (await cache.dbsize()) < before], [undefined, 1, true]);
  },

  async usedMemory(env) {
    const cache = cluster(env.CACHE, { name: "used", shards: 1 });
    const used = async () => (await cache.status()).shards[0].usedMemory;
    // The values take 20 MB, and buffers add a few.
    const checkIsFull = async () => same(Math.floor((await used()) / 10e6), 2);
    await fill(cache, names(400));
    await checkIsFull();
    await cache.call("SAVE");
    await env.CACHE.getByName("used:0").restart().catch(() => {});
    await checkIsFull();
    await cache.call("FLUSHALL", "SYNC");
    same((await used()) < 5e6, true);
  },

  async unreachable(env) {
    const cache = cluster(env.CACHE, { name: "down", shards: 1 });
    await cache.mset({ a: 1, b: 2 });
    refused.set("down:1", 0);
    await cache.reshard(2);
    // More failures than would roll back a refused move.
    await until(() => refused.get("down:1") > 4);
    await env.CACHE.getByName("down:map").restart().catch(() => {});
    const { isBusy, moves, failure } = await until(() => cache.status().catch(() => undefined));
    same([isBusy, moves[0].problem, failure], [true, "the object is down", undefined]);
    refused.clear();
    same([(await idle(cache)).shards.length, await cache.mget("a", "b")], [2, ["1", "2"]]);
  },

  async deletedMap(env, name, sizes) {
    const cache = cluster(env.CACHE, { name, shards: 2 });
    const keys = names(100);
    await cache.mset(Object.fromEntries(keys.map((key) => [key, key])));
    await cache.reshard(4);
    await idle(cache);
    for (const shards of sizes) {
      await eraseMap(env, name);
      refused.set(name + ":1", 0);
      await rejects(cache.reshard(shards), /shard 1 did not report its slots .*the object is down.* Try again/);
      refused.clear();
      await Promise.all([cache.reshard(shards), cache.reshard(shards)]);
      const status = await idle(cache);
      same([status.shards.length, status.shards.reduce((sum, { keys }) => sum + keys, 0)], [shards, keys.length]);
      same(await cache.mget(...keys), keys);
    }
  },

  async deletedDuringMove(env) {
    const options = { name: "interrupted", shards: 2 };
    const cache = cluster(env.CACHE, options);
    const keys = names(100);
    await cache.mset(Object.fromEntries(keys.map((key) => [key, key])));
    refused.set("interrupted:3", 0);
    await cache.reshard(4);
    await until(async () => (await cache.status()).moves.length === 1);
    await eraseMap(env, "interrupted");
    refused.clear();
    same((await idle(cache)).shards.map(({ slots }) => slots), [4_096, 4_096, 4_096, 4_096]);
    await cache.reshard(3);
    await idle(cache);
    // A wrapper of the namespace has no cached table, like the client of a new isolate.
    const namespace = { idFromName: (name) => env.CACHE.idFromName(name), get: (id) => env.CACHE.get(id) };
    const found = new Set(await Array.fromAsync(cluster(namespace, options).scanIterator()));
    same([found.size, await cache.mget(...keys)], [keys.length, keys]);
  },

  async largeList(env) {
    const cache = cluster(env.CACHE, { name: "large", shards: 1 });
    for (let batch = 0; batch < 28; batch++) await cache.rpush("a", Array.from({ length: 1_000 }, () => noise(1_000)));
    await cache.reshard(2);
    const { failure, shards } = await idle(cache);
    same([failure, shards.map(({ keys }) => keys), await cache.llen("a")], [undefined, [0, 1], 28_000]);
  },

  async busyQueue(env) {
    const cache = cluster(env.STORING, { name: "queue", shards: 1 });
    const length = 48_000;
    const job = (index) => String(index).padEnd(1_000, "-");
    let pushed = 0;
    let taken = 0;
    const push = (count) => cache.rpush("{a}jobs", Array.from({ length: count }, () => job(pushed++)));
    while (pushed < length) await push(500);
    await cache.reshard(2);
    let isMoving = true;
    const moved = idle(cache).finally(() => (isMoving = false));
    while (isMoving) {
      await push(1);
      same(await cache.call("LMOVE", "{a}jobs", "{a}active", "LEFT", "RIGHT"), job(taken));
      same(await cache.lpop("{a}active"), job(taken++));
    }
    await moved;
    const { failure, shards } = await cache.status();
    same([failure, shards.map(({ keys }) => keys), await cache.llen("{a}jobs")], [undefined, [0, 1], length]);
    same([taken > 10, sent.all < 1.2 * length * 1_000, sent.held < 100_000], [true, true, true]);
    for (let at = 0; at < length; at += 500)
      same(await cache.lrange("{a}jobs", at, at + 499), Array.from({ length: 500 }, (_, index) => job(taken + at + index)));
  },
};
`;

const run = scenarioRunner("object-resharding", source, {
  CACHE: "Cache",
  SMALL: "Small",
  EVICTING: "Evicting",
  STORING: "Storing",
});

test("a shrink that does not fit is rolled back, reports why and can be repeated", () => run("tooSmall"));
test("a shard with an eviction policy evicts instead of refusing a move", () => run("evicts"));
test("status() reports the memory that the data needs, also after waking and deleting", () => run("usedMemory"));
test("a move to an unreachable shard is retried until the shard is back", () => run("unreachable"));
test("a map whose storage was deleted is rebuilt once all shards answer", () =>
  run("deletedMap", "erased", [4, 5, 3, 2]));
test("a map that was deleted during a move is rebuilt, and finishes the resharding", () => run("deletedDuringMove"));
test("a 28 MB list moves to its new shard", () => run("largeList"));
test("a queue of four times the memory limit moves once while it is used, with a short hold", () => run("busyQueue"));
