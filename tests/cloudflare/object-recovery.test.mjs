// The effects of point-in-time recovery on an object and on a cluster, as docs/cloudflare-operations.md lists them.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { until } from "../support/wait.mjs";
import { startRecoverableWorker } from "./point-in-time-recovery.mjs";

const { remote, runtime, bookmark, restore, dispose } = await startRecoverableWorker();
after(dispose);

const KEYS = Array.from({ length: 40 }, (_, index) => `key:${index}`);
const fill = (cache, value) => cache.mset(Object.fromEntries(KEYS.map((key) => [key, value])));
const all = (value) => KEYS.map(() => value);
const count = (values, value) => values.filter((one) => one === value).length;

/** The names of a cluster's map and of its first four shards. */
const objectsOf = (name) => ["map", 0, 1, 2, 3].map((member) => `${name}:${member}`);
const idle = (cache) => until("the moves end", async () => !(await cache.status()).isBusy, { timeoutMs: 15_000 });

async function resize(cache, shards) {
  await cache.reshard(shards);
  await idle(cache);
}

/** Creates a cluster of two shards in which every key is "old". */
async function filledCluster(name) {
  const cache = remote("cluster", name);
  await fill(cache, "old");
  return cache;
}

/** Takes a bookmark at which a resize to four shards is planned, and then lets the resize finish. */
async function bookmarkDuringResize(cache) {
  await runtime.pauseMoves(true);
  await cache.reshard(4);
  await until(async () => (await cache.status()).moves.some(({ problem }) => problem));
  const point = await bookmark();
  await runtime.pauseMoves(false);
  await idle(cache);
  return point;
}

test("an object returns to its earlier keys, settings and users, and the restore can be undone", async () => {
  const db = remote("object", "plain");
  const state = async () => [await db.mget("a", "b"), await db.call("CONFIG", "GET", "maxmemory-samples")];
  await db.set("a", "old");
  await db.call("CONFIG", "SET", "maxmemory-samples", 7);
  await db.call("ACL", "SETUSER", "revoked", "on", ">secret");
  const before = await state();
  const point = await bookmark();
  await db.mset({ a: "new", b: "new" });
  await db.call("CONFIG", "SET", "maxmemory-samples", 9);
  await db.call("ACL", "DELUSER", "revoked");
  await db.save();
  const later = await state();
  const undo = await bookmark();

  await restore(point, "plain");
  assert.deepEqual(await state(), before);
  assert.deepEqual(await db.call("ACL", "USERS"), ["default", "revoked"]);
  await db.set("c", "after");
  await runtime.stopObjects();
  assert.deepEqual(await db.mget("a", "b", "c"), ["old", null, "after"]);

  await restore(undo, "plain");
  assert.deepEqual(await state(), later);
});

test("keys keep their deadlines, so a restore does not revive expired keys", async () => {
  const db = remote("object", "deadlines");
  await db.set("long", "x", { ex: 3_600 });
  await db.set("short", "x", { px: 300 });
  const deadline = await db.pexpiretime("long");
  const point = await bookmark();
  await until(async () => (await db.get("short")) === null);
  await db.flushall();
  await restore(point, "deadlines");
  assert.deepEqual([await db.get("short"), await db.keys("*")], [null, ["long"]]);
  assert.equal(await db.pexpiretime("long"), deadline);
});

test("the application's alarm returns to its earlier time", async () => {
  const [db, stub] = [remote("object", "future"), remote("stub", "future")];
  const at = Date.now() + 7_200_000;
  await db.set("key", "x", { ex: 3_600 });
  await stub.setAlarm(at);
  const point = await bookmark();
  await stub.setAlarm(at + 1_000);
  await restore(point, "future");
  assert.equal(await stub.getAlarm(), at);
});

test("an alarm that has run since the bookmark runs again when the object wakes", async () => {
  const [db, stub] = [remote("object", "past"), remote("stub", "past")];
  await db.set("key", "x", { ex: 86_400 });
  await stub.setAlarm(Date.now() + 500);
  const point = await bookmark();
  await until(() => db.get("alarms"));
  await restore(point, "past");
  await runtime.wakeAnHourLater("TIMED", "past");
  await until(() => db.get("alarms"), { timeoutMs: 15_000 });
});

test("the read cache serves newer values until maxStale has passed", async () => {
  const db = remote("object", "cached");
  const cached = (maxStale) => remote("object", "cached", { readCache: { maxStale } });
  await db.set("a", "old");
  const point = await bookmark();
  await db.set("a", "new");
  await cached(60_000).get("a");
  await restore(point, "cached");
  assert.equal(await cached(60_000).get("a"), "new");
  await until(async () => (await cached(50).get("a")) === "old");
});

test("one shard, restored to a time after the last resize, loses only its own later writes", async () => {
  const cache = await filledCluster("one");
  await resize(cache, 4);
  const point = await bookmark();
  await fill(cache, "new");
  const { keys } = (await cache.status()).shards[1];
  await restore(point, "one:1");
  const values = await cache.mget(KEYS);
  assert.deepEqual([count(values, "old"), count(values, "new")], [keys, KEYS.length - keys]);
  await resize(cache, 3);
  assert.deepEqual(await cache.mget(KEYS), values);
});

test("one shard, restored to a time before a resize, loses the keys that it received", async () => {
  const cache = await filledCluster("receiver");
  const point = await bookmark();
  await resize(cache, 4);
  const { keys } = (await cache.status()).shards[3];
  await restore(point, "receiver:3");
  assert.ok(keys > 0);
  assert.equal(count(await cache.mget(KEYS), null), keys);
});

/** Grows a cluster to four shards, sets every key to "new", and restores shard 0 to a time before both. */
async function withRestoredGiver(name) {
  const cache = await filledCluster(name);
  const point = await bookmark();
  await resize(cache, 4);
  await fill(cache, "new");
  const own = (await cache.status()).shards[0].keys;
  await restore(point, `${name}:0`);
  // A new isolate assumes the initial layout, in which key:1 belongs to shard 0.
  const stranger = (options) => remote("cluster", name, { isolate: name, ...options });
  return { cache, stranger, own, point };
}

test("one shard, restored to a time before a resize, redirects writes to its former slots", async () => {
  const { cache, stranger, own } = await withRestoredGiver("giver");
  assert.equal(await stranger().set("key:1", "acknowledged", { get: true }), "new");
  for (const client of [cache, stranger()]) {
    assert.equal(await client.get("key:1"), "acknowledged");
    assert.equal(count(await client.mget(KEYS), "old"), own);
    assert.deepEqual([await client.dbsize(), (await client.keys("*")).length], [KEYS.length, KEYS.length]);
  }
  const { shards, problem } = await cache.status();
  assert.equal(shards[0].keys, own);
  assert.match(problem, /a restore of shard 0 has left out the map/);
});

test("a restored shard checks its table before it serves a session, a replica or a direct call", async () => {
  const { cache, stranger, point } = await withRestoredGiver("entries");
  await cache.rpush("{key:1}queue", "job");
  await restore(point, "entries:0");
  assert.deepEqual(await stranger().blpop("{key:1}queue", 0.1), ["{key:1}queue", "job"]);

  await restore(point, "entries:0");
  const { table } = await runtime.pullReplicaUpdate("entries");
  assert.equal(table.shards, 4);

  for (const entry of ["call", "execute", "session", "rest", "socket"]) {
    await restore(point, "entries:0");
    assert.match(await runtime.getDirectly("entries:0", entry, "key:1"), /MOVED \d+ entries:2/, entry);
  }
});

test("the stale keys of a restored shard do not return with their slots", async () => {
  const { cache, own } = await withRestoredGiver("stale");
  await cache.del("key:1");
  await cache.dbsize();
  await resize(cache, 2);
  const values = await cache.mget(KEYS);
  assert.deepEqual([values[1], count(values, "old"), await cache.dbsize()], [null, own, KEYS.length - 1]);
});

test("a restored shard deletes its stale keys after an hour", async () => {
  const { cache, own } = await withRestoredGiver("hour");
  await cache.status();
  assert.ok((await runtime.storedKeys("hour:0")) > own);
  await runtime.stopObject("hour:0");
  await runtime.wakeAnHourLater("CACHE", "hour:0", "PING");
  await until(async () => (await runtime.storedKeys("hour:0")) === own);
});

test("a restored shard serves the slots that it has gained since, and keeps new writes to them", async () => {
  const cache = await filledCluster("gainer");
  const point = await bookmark();
  const { keys } = (await cache.status()).shards[0];
  await resize(cache, 1);
  await restore(point, "gainer:0");
  const stranger = remote("cluster", "gainer", { isolate: "gainer" });
  assert.equal(count(await stranger.mget(KEYS), "old"), keys);
  await fill(stranger, "new");
  await runtime.stopObjects();
  assert.deepEqual(await cache.mget(KEYS), all("new"));
});

test("one shard, restored to a time during a resize, follows the finished layout", async () => {
  const cache = await filledCluster("midway");
  const point = await bookmarkDuringResize(cache);
  await fill(cache, "new");
  await restore(point, "midway:0", "midway:3");
  await fill(remote("cluster", "midway", { isolate: "midway" }), "newest");
  assert.deepEqual([await cache.mget(KEYS), await cache.dbsize()], [all("newest"), KEYS.length]);
});

test("shards that are restored while slots are moving keep the writes that follow", async () => {
  const cache = await filledCluster("busy");
  const point = await bookmark();
  await runtime.pauseMoves(true);
  await cache.reshard(4);
  await restore(point, "busy:0");
  await fill(cache, "new");
  await runtime.pauseMoves(false);
  await restore(point, "busy:1", "busy:2");
  await fill(remote("cluster", "busy", { isolate: "busy" }), "newest");
  await idle(cache);
  assert.deepEqual([await cache.mget(KEYS), await cache.dbsize()], [all("newest"), KEYS.length]);
});

test("a shard that is restored while the map is deleted follows the rebuilt map", async () => {
  const empty = await bookmark();
  const cache = await filledCluster("mapless");
  const point = await bookmark();
  await resize(cache, 4);
  await restore(empty, "mapless:map");
  await restore(point, "mapless:0");
  await fill(remote("cluster", "mapless", { isolate: "mapless" }), "new");
  await resize(cache, 3);
  assert.deepEqual([await cache.mget(KEYS), await cache.dbsize()], [all("new"), KEYS.length]);
});

test("a removed shard that is emptied while the map is deleted does not serve its initial slots", async () => {
  const empty = await bookmark();
  const cache = await filledCluster("emptied");
  await resize(cache, 1);
  await restore(empty, "emptied:map", "emptied:1");
  await fill(remote("cluster", "emptied", { isolate: "emptied" }), "new");
  assert.deepEqual(await cache.mget(KEYS), all("new"));
});

test("a shard asks the map once per wake, and runs nothing while the map is unavailable", async () => {
  const { cache, stranger } = await withRestoredGiver("down");
  for (const [failure, calls] of [
    ["overloaded", 1],
    ["retryable", 3],
  ]) {
    await runtime.failMap(failure);
    await assert.rejects(stranger().set("key:1", "refused"), /CLUSTERDOWN shard 0 .* ran no command/);
    assert.equal(await runtime.takeMapCalls(), calls);
  }
  await assert.rejects(stranger().blpop("{key:1}queue", 0.1), /CLUSTERDOWN/);
  assert.match(await runtime.getDirectly("down:0", "rest", "key:1"), /^{"error":"CLUSTERDOWN/);
  assert.equal(await runtime.getDirectly("down:0", "socket", "key:1"), "closed with 1013");
  await runtime.failMap(undefined);
  assert.equal(await stranger().get("key:1"), "new");

  await resize(cache, 1);
  await runtime.stopObjects();
  await runtime.takeMapCalls();
  for (const _ of [1, 2]) await Promise.all(KEYS.map((key) => cache.get(key)));
  assert.equal(await runtime.takeMapCalls(), 1);
});

for (const [index, { sizes, order }] of [
  { sizes: [4], order: [0, 1, 2, 3, "map"] },
  { sizes: [4], order: [3, 0, "map", 2, 1] },
  { sizes: [4], order: ["map", 2, 1, 0, 3] },
  { sizes: [1], order: [1, 0, "map"] },
  { sizes: [4, 2], order: [0, 1, 2, 3, "map"] },
].entries()) {
  test(`objects that are restored in the order ${order}, between reads, undo resizes to ${sizes}`, async () => {
    const name = `order-${index}`;
    const cache = await filledCluster(name);
    const point = await bookmark();
    for (const size of sizes) await resize(cache, size);
    await fill(cache, "new");
    for (const member of order) {
      await restore(point, `${name}:${member}`);
      // While the objects disagree, commands may fail.
      for (const client of [cache, remote("cluster", name, { isolate: `${name} ${member}` })])
        await Promise.allSettled([client.mget(KEYS), client.dbsize()]);
    }
    // A shard that is ahead of the map asks it again within a second.
    await until(async () => count(await cache.mget(KEYS).catch(() => []), "old") === KEYS.length);
    await resize(cache, 3);
    assert.deepEqual([await cache.mget(KEYS), await cache.dbsize()], [all("old"), KEYS.length]);
  });
}

for (const shards of [4, 1]) {
  test(`all objects, restored to a time before a resize to ${shards}, serve isolates that saw the resize`, async () => {
    const name = `all-${shards}`;
    const cache = await filledCluster(name);
    const point = await bookmark();
    await resize(cache, shards);
    await fill(cache, "new");
    await cache.rpush("{key:1}queue", "new");
    // Each isolate's first command after the restore takes another path.
    const [counter, popper, observer] = ["count", "pop", "status"].map((role) =>
      remote("cluster", name, { isolate: name + role }),
    );
    for (const client of [counter, popper, observer]) await client.status();
    await restore(point, ...objectsOf(name));

    assert.equal(await counter.dbsize(), KEYS.length);
    assert.deepEqual(await cache.mget(KEYS), all("old"));
    for (const key of KEYS.slice(0, 8)) assert.equal(await popper.blpop(`{${key}}queue`, 0.001), null);
    assert.equal((await observer.status()).shards.length, 2);
    await resize(observer, 3);
    assert.deepEqual(await observer.mget(KEYS), all("old"));
  });
}

test("shards that are younger than the bookmark can be erased instead of restored", async () => {
  const cache = await filledCluster("young");
  const point = await bookmark();
  await resize(cache, 4);
  await fill(cache, "new");
  await restore(point, "young:map", "young:0", "young:1");
  for (const name of ["young:2", "young:3"]) await runtime.erase(name).then(() => runtime.stopObject(name));
  await resize(cache, 4);
  assert.deepEqual([await cache.mget(KEYS), await cache.dbsize()], [all("old"), KEYS.length]);
});

test("an isolate that missed a restore and the next resize recovers, because no epoch is used twice", async () => {
  const cache = await filledCluster("same");
  const point = await bookmark();
  const sleeper = remote("cluster", "same", { isolate: "same" });
  await resize(cache, 4);
  const { epoch } = await sleeper.status();
  await restore(point, ...objectsOf("same"));
  await resize(cache, 3);
  assert.ok((await cache.status()).epoch > epoch);
  assert.deepEqual(await sleeper.mget(KEYS), all("old"));
});

test("all objects, restored to one instant of a resize, finish it", async () => {
  const cache = await filledCluster("during");
  const point = await bookmarkDuringResize(cache);
  await fill(cache, "new");
  await restore(point, ...objectsOf("during"));
  await runtime.wakeAnHourLater("CACHE", "during:map");
  await resize(cache, 4);
  assert.equal((await cache.status()).shards.length, 4);
  assert.deepEqual(await cache.mget(KEYS), all("old"));
});

test("replicas follow a restore of all objects", async () => {
  const cache = await filledCluster("replicated");
  const reader = remote("cluster", "replicated", { readFrom: "apac", maxStale: 500 });
  const point = await bookmark();
  await resize(cache, 4);
  await fill(cache, "new");
  await until(async () => count(await reader.mget(KEYS), "new") === KEYS.length);
  await restore(point, ...objectsOf("replicated"));
  await until(async () => count(await reader.mget(KEYS), "old") === KEYS.length);
  await fill(cache, "newest");
  await until(async () => count(await reader.mget(KEYS), "newest") === KEYS.length);
});

test("the map alone, restored to a time before a resize, refuses to reshard until the restore is undone", async () => {
  const cache = await filledCluster("map");
  await resize(cache, 3);
  const point = await bookmark();
  await resize(cache, 4);
  await fill(cache, "new");
  const undo = await bookmark();
  await restore(point, "map:map");
  await assert.rejects(cache.reshard(1), /cannot reshard: .* map object was restored without shards /);
  for (const client of [cache, remote("cluster", "map", { isolate: "map" })]) {
    assert.deepEqual(await client.mget(KEYS), all("new"));
    assert.equal(await client.dbsize(), KEYS.length);
  }
  await restore(undo, "map:map");
  await resize(cache, 1);
  assert.deepEqual(await cache.mget(KEYS), all("new"));
});

test("a restored map reshards although its stored alarm has already run", async () => {
  const cache = await filledCluster("overdue");
  await resize(cache, 4);
  // The map keeps an alarm for seven seconds after its last move, in case it is evicted.
  const point = await bookmark();
  const alarmHasRunAt = Date.now() + 8_000;
  await until(() => Date.now() > alarmHasRunAt);
  await restore(point, ...objectsOf("overdue"));
  await resize(cache, 2);
  assert.deepEqual(await cache.mget(KEYS), all("old"));
});

test("the map and only some shards, restored to one layout, keep the current layout until the restore is complete", async () => {
  const cache = await filledCluster("partial");
  const point = await bookmark();
  await resize(cache, 1);
  await restore(point, "partial:map", "partial:1");
  const stranger = remote("cluster", "partial", { isolate: "partial" });
  await fill(stranger, "new");
  assert.deepEqual(await cache.mget(KEYS), all("new"));
  const { shards, problem } = await stranger.status();
  assert.equal(shards.length, 1);
  assert.match(problem, /restored without shard 0\./);
  await assert.rejects(cache.reshard(3), /cannot reshard: .* without shard 0\./);

  await restore(point, "partial:0");
  await until(async () => count(await cache.mget(KEYS).catch(() => []), "old") === KEYS.length);
  assert.equal((await cache.status()).problem, undefined);
});

test("a restore that misses the last shard keeps the layout, also while the map cannot reach that shard", async () => {
  const cache = await filledCluster("missed");
  const point = await bookmark();
  await resize(cache, 4);
  await fill(cache, "new");
  await restore(point, ...objectsOf("missed").slice(0, -1));
  const stranger = remote("cluster", "missed", { isolate: "missed" });
  await runtime.silenceShard(3);
  await assert.rejects(fill(stranger, "refused"), /CLUSTERDOWN .* until it reaches shard 3.* ran no command/);
  await runtime.silenceShard(null);
  await fill(stranger, "newest");
  assert.deepEqual(await cache.mget(KEYS), all("newest"));
  assert.match((await cache.status()).problem, /restored without shard 3\./);
});

test("the witness refuses to be restored", async () => {
  await filledCluster("guarded");
  for (const _ of ["new", "woken"]) {
    await assert.rejects(runtime.prepareRestore("guarded:witness"), /cannot be restored itself. Skip this object/);
    await runtime.stopObjects();
  }
});

test("the map and the targets, restored to a time during a resize, report why the moves cannot finish", async () => {
  const cache = await filledCluster("targets");
  const point = await bookmarkDuringResize(cache);
  await restore(point, "targets:map", "targets:2", "targets:3");
  await runtime.runAlarm("targets:map");
  assert.match((await cache.status()).problem, /restored/);
});

test("the map alone, restored to a time during a resize, reports why its moves cannot finish", async () => {
  const cache = await filledCluster("stuck");
  const point = await bookmarkDuringResize(cache);
  await fill(cache, "new");
  await restore(point, "stuck:map");
  await runtime.runAlarm("stuck:map");
  const { isBusy, problem } = await cache.status();
  assert.equal(isBusy, false);
  assert.match(problem, /restored/);
  assert.deepEqual(await cache.mget(KEYS), all("new"));
});
