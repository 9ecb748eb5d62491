// The `readCache` option of Durable Object clients, on a mock object. object-cache.test.mjs covers real requests.
import assert from "node:assert/strict";
import { test } from "node:test";
import FakeTimers from "@sinonjs/fake-timers";
import { createCache } from "../../dist/cache/index.js";
import { until } from "../support/wait.mjs";
import { mockObject, outcomes, platformError } from "./mock-object.mjs";

/** `reader()` creates a client, as each request does. Time passes only through `clock`. */
async function setUp(t, readCache = { maxStale: 1_000 }) {
  const clock = FakeTimers.install({ toFake: ["Date"], now: Date.now() });
  t.after(() => clock.uninstall());
  const object = await mockObject(t);
  object.db.set("key", "old");
  const called = (count) => until(() => object.calls.length >= count, { intervalMs: 1 });
  return { object, db: object.db, clock, called, reader: () => object.client({ readCache }) };
}

test("500 concurrent readers make one call, and one more after maxStale", async (t) => {
  const { object, db, clock, reader } = await setUp(t);
  const readAll = async () => new Set(await Promise.all(Array.from({ length: 500 }, () => reader().get("key"))));
  assert.deepEqual(await readAll(), new Set(["old"]));
  db.set("key", "new");
  clock.tick(999);
  assert.deepEqual([await readAll(), object.calls.length], [new Set(["old"]), 1]);
  clock.tick(1);
  assert.deepEqual([await readAll(), object.calls.length], [new Set(["new"]), 2]);
});

test("each client applies its own maxStale, and one without the option reads from the object", async (t) => {
  const { object, db, clock, reader } = await setUp(t);
  await reader().get("key");
  db.set("key", "new");
  clock.tick(100);
  assert.equal(await object.client().get("key"), "new");
  assert.deepEqual(await reader().pipeline().get("key").exec(), ["new"]);
  assert.equal(await reader().get("key"), "old");
  assert.equal(await object.client({ readCache: { maxStale: 100 } }).get("key"), "new");
});

test("a reply is not served after one of its keys has expired", async (t) => {
  const { object, db, clock, reader } = await setUp(t);
  db.set("brief", "value", { px: 100 });
  const read = () => outcomes(reader().mget("key", "brief"), reader().pttl("brief"));
  await read();
  clock.tick(60);
  assert.deepEqual([await read(), object.calls.length], [[["old", "value"], 40], 2]);
  clock.tick(41);
  assert.deepEqual(await read(), [["old", null], -2]);
});

const WRITES = {
  "a command": (client) => client.set("key", "new"),
  "a command with a binary key": (client) => client.set(new TextEncoder().encode("key"), "new"),
  "a pipeline": (client) => client.pipeline().ping().set("key", "new").exec(),
  "multi()": (client) => client.multi().set("key", "new").exec(),
  "transaction()": (client) => client.transaction("key", async (_, multi) => multi.set("key", "new")),
  "another session": (client) => client.client().set("key", "new"),
  "a script that does not declare the key": (client) =>
    client.call("EVAL", "return redis.call('SET', 'key', 'new')", 0),
  "COPY from another database": (client) =>
    Promise.all([
      client.select(1),
      client.set("source", "new"),
      client.call("COPY", "source", "key", "DB", 0, "REPLACE"),
    ]),
  SWAPDB: (client) => Promise.all([client.select(1), client.set("key", "new"), client.swapdb(0, 1)]),
  async "EXEC, after a read that followed the queued write"(client, { reader }) {
    await client.call("MULTI");
    await client.set("key", "new");
    await reader().get("key");
    await client.call("EXEC");
  },
  async "an interrupted write"(client, { object }) {
    object.once((execute) => (execute(), Promise.reject(platformError({ retryable: true }))));
    await assert.rejects(client.set("key", "new"), { name: "InterruptedError" });
  },
  async "a write that a read overtook"(client, { object, reader, called }) {
    const release = object.hold({ before: true });
    const written = client.set("key", "new");
    await called(2);
    assert.equal(await reader().get("key"), "old");
    release();
    await written;
  },
};

for (const [name, write] of Object.entries(WRITES))
  test(`a client without the cache invalidates it with ${name}`, async (t) => {
    const context = await setUp(t);
    await context.reader().get("key");
    await write(context.object.client(), context);
    assert.equal(await context.reader().get("key"), "new");
  });

test("a blocking pop invalidates its list", async (t) => {
  const { db, reader } = await setUp(t);
  db.rpush("list", "a");
  assert.equal(await reader().llen("list"), 1);
  await reader().blpop("list", 0);
  assert.equal(await reader().llen("list"), 0);
});

test("other keys, other objects, reads and PUBLISH leave an entry cached", async (t) => {
  const { db, reader } = await setUp(t);
  const other = await mockObject(t);
  await reader().get("key");
  db.set("key", "new");
  await Promise.all([reader().incr("n"), reader().ttl("key"), reader().publish("news", 1), other.client().flushall()]);
  assert.equal(await reader().get("key"), "old");
  assert.equal(await other.client({ readCache: { maxStale: 1_000 } }).get("key"), null);
});

test("a read that was outstanding during a write is not cached", async (t) => {
  const { object, reader, called } = await setUp(t);
  const release = object.hold();
  const slow = reader().get("key");
  await called(1);
  await reader().set("key", "new");
  release();
  assert.deepEqual([await slow, await reader().get("key")], ["old", "new"]);
});

test("a read does not overtake its client's outstanding write", async (t) => {
  const { object, reader, called } = await setUp(t);
  const client = reader();
  const release = object.hold({ before: true });
  const written = client.set("key", "new");
  await called(1);
  await reader().get("key");
  // Calls on one stub arrive in order.
  object.once((execute) => written.then(execute));
  const read = client.get("key");
  await called(3);
  release();
  assert.equal(await read, "new");
});

test("a write does not overtake its client's read, which waits for another's call", async (t) => {
  const { object, reader, called } = await setUp(t);
  const release = object.hold({ before: true });
  const leader = reader().get("key");
  await called(1);
  const client = reader();
  const read = client.get("key");
  await client.set("key", "new");
  release();
  assert.deepEqual([await read, await leader], ["old", "new"]);
});

test("if a call never returns, one of the waiting readers repeats it", async (t) => {
  const { object, clock, reader, called } = await setUp(t);
  const release = object.hold();
  const abandoned = reader().get("key");
  await called(1);
  const reads = Array.from({ length: 20 }, () => reader().get("key"));
  clock.tick(250);
  assert.deepEqual([new Set(await Promise.all(reads)), object.calls.length], [new Set(["old"]), 2]);
  release();
  await abandoned;
});

test("errors are not cached, and a failed call does not fail the readers that waited for it", async (t) => {
  const { object, db, reader } = await setUp(t);
  object.once(() => Promise.reject(platformError({ overloaded: true })));
  assert.deepEqual(await outcomes(reader().get("key"), reader().get("key")), ["Error", "old"]);
  await assert.rejects(reader().llen("key"), { code: "WRONGTYPE" });
  db.del("key");
  assert.equal(await reader().llen("key"), 0);
});

test("callers cannot modify cached replies", async (t) => {
  const { object, db, reader } = await setUp(t);
  db.hset("hash", { field: "value" });
  for (let round = 0; round < 3; round++) {
    const [hash, bytes, list] = await outcomes(
      reader().hgetall("hash"),
      reader().binary().get("key"),
      reader().hkeys("hash"),
    );
    assert.deepEqual([hash, bytes, list], [db.hgetall("hash"), db.binary().get("key"), ["field"]]);
    hash.field = bytes[0] = list[0] = 0;
  }
  assert.equal(object.calls.length, 3);
});

test("entries belong to one database number, and logins and transactions bypass them", async (t) => {
  const { db, reader } = await setUp(t);
  await reader().get("key");
  const selecting = reader();
  assert.deepEqual(await outcomes(selecting.select(1), selecting.get("key")), ["OK", null]);
  assert.equal(await selecting.get("key"), null);
  db.call("ACL", "SETUSER", "limited", "on", ">secret", "~other", "+@all");
  const limited = reader();
  await limited.call("AUTH", "limited", "secret");
  await assert.rejects(limited.get("key"), { code: "NOPERM" });
  db.set("key", "new");
  const watching = reader();
  await watching.watch("key");
  assert.equal(await watching.get("key"), "new");
  await reader().transaction("key", async (client) => assert.equal(await client.get("key"), "new"));
  assert.equal(await reader().get("key"), "old");
});

test("maxBytes evicts the least recently used replies, and skips one that cannot fit", async (t) => {
  const { object, db, reader } = await setUp(t, { maxStale: 1_000, maxBytes: "25kb" });
  for (const key of ["a", "b", "c"]) db.set(key, "x".repeat(10_000));
  db.set("huge", "x".repeat(30_000));
  for (const key of ["a", "b", "a", "c", "huge", "a", "c", "huge", "b"]) await reader().get(key);
  assert.deepEqual(
    object.calls.map(([[, key]]) => key),
    ["a", "b", "c", "huge", "huge", "b"],
  );
});

test("invalid options are refused", async (t) => {
  const object = await mockObject(t);
  for (const readCache of [true, null])
    assert.throws(() => object.client({ readCache }), /must be an object, such as { maxStale }/);
  for (const readCache of [{}, { maxStale: 0 }, { maxStale: "0s" }, { maxStale: Infinity }])
    assert.throws(() => object.client({ readCache }), /readCache.maxStale must be a positive number/);
  assert.throws(() => object.client({ readCache: { maxStale: 1, maxBytes: -1 } }), /invalid maxBytes/);
  assert.doesNotThrow(() => object.client({ commandTimeout: "5s", readCache: { maxStale: "1s" } }));
});

for (const [name, hints] of [
  ["names the tags", { tags: ["users"] }],
  ["does not name the tags", {}],
])
  test(`wrap() that ${name} makes no call for a cached entry, and sees deleteByTag()`, async (t) => {
    const { object, reader } = await setUp(t);
    const wrap = (value, options = hints) => createCache(reader(), { ttl: "1h" }).wrap("user", () => value, options);
    await wrap(1, { tags: ["users"] });
    await wrap(2);
    object.calls.length = 0;
    assert.deepEqual([await wrap(3), await createCache(reader(), hints).get("user"), object.calls.length], [1, 1, 0]);
    await createCache(object.client()).deleteByTag("users");
    assert.equal(await wrap(4), 4);
  });

test("wrap() refreshes a cached entry when it becomes stale", async (t) => {
  const { clock, reader } = await setUp(t);
  const refreshes = [];
  const options = { ttl: 100, stale: "1h", waitUntil: (refresh) => refreshes.push(refresh) };
  const wrap = (value) => createCache(reader(), options).wrap("page", () => value);
  assert.deepEqual([await wrap(1), await wrap(2), refreshes.length], [1, 1, 0]);
  clock.tick(101);
  assert.equal(await wrap(3), 1);
  await Promise.all(refreshes);
  assert.equal(await wrap(4), 3);
});

test("wrap() serves cached entries while the object is silent", async (t) => {
  const { object, reader } = await setUp(t);
  const wrap = (key, value) => createCache(reader(), { timeout: 20, onError() {} }).wrap(key, () => value);
  await createCache(reader()).set("page", "cached");
  await createCache(reader()).get("page");
  let release;
  const released = new Promise((resolve) => (release = resolve));
  object.intercept = (execute) => released.then(execute);
  for (const key of ["a", "b", "c"]) await wrap(key, 1);
  object.calls.length = 0;
  assert.deepEqual([await wrap("page", "loaded"), await wrap("d", "loaded")], ["cached", "loaded"]);
  assert.equal(object.calls.length, 0);
  release();
});
