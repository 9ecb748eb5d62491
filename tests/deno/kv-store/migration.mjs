// Tests which data `migrate: true` copies from a `denoKV()` store, and which stores it refuses.
import assert from "node:assert/strict";
import { openShared } from "cachelet/deno";
import { denoKV } from "cachelet/storage/deno-kv";
import { contentsOf, leftAt } from "../../released/read.mjs";
import { unpacked } from "../../released/steps.mjs";
import {
  assertContents,
  assertOnlyDatabase,
  entriesOf,
  intercept,
  readFixture,
  test,
  withOwner,
  withShared,
} from "./support.mjs";

const FAR_FUTURE = 4_000_000_000_000;

/** Writes every type, partly to a snapshot and partly to the log. */
async function fill(db) {
  db.call(
    "FUNCTION",
    "LOAD",
    "#!lua name=lib\nredis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)",
  );
  db.set(new Uint8Array([0, 255, 128, 13, 10]), new Uint8Array([255, 0]));
  db.set("", "empty name");
  db.set(
    "large",
    Uint8Array.from({ length: 1 << 20 }, (_, i) => (i * i) >>> 9),
  );
  db.call("SET", "expiring", "1", "PXAT", FAR_FUTURE);
  db.call("HSET", "hash", "a", 1, "b", 2);
  db.call("HPEXPIREAT", "hash", FAR_FUTURE, "FIELDS", 1, "a");
  db.call("RPUSH", "list", ...Array.from({ length: 1000 }, (_, i) => `element ${i}`));
  await db.asyncClient().save();
  db.call("SADD", "set", "a", "b");
  db.call("ZADD", "zset", 1.5, "a", "-inf", "b");
  for (const id of ["1-1", "2-1"]) db.call("XADD", "stream", id, "field", id);
  db.call("XGROUP", "CREATE", "stream", "group", 0);
  db.call("XREADGROUP", "GROUP", "group", "consumer", "COUNT", 1, "STREAMS", "stream", ">");
}

for (const shards of [1, 4]) {
  test(`everything is copied with shards: ${shards}`, async (kv) => {
    const expected = await withOwner(kv, async (db) => {
      await fill(db);
      for (const database of shards === 1 ? [3, 15] : []) db.pipeline().select(database).set("where", database).exec();
      return contentsOf(db);
    });
    await withShared("app", { kv, shards, migrate: true });
    await assertOnlyDatabase(kv, "app");
    await assert.rejects(denoKV(kv).open({ takeOver: true }), /openShared/);
    await withShared("app", { kv }, async (db) => {
      await assertContents(db, expected, { databases: shards === 1 ? 16 : 1 });
      // These keys are on four different shards.
      for (const key of ["a", "b", "c", "d"]) assert.equal(await db.fcall("bump", key), 1);
    });
  });
}

for (const [stores, contents] of [
  ["653a8b7/stores", "653a8b7"],
  ["05911d7/stores/format-2", "05911d7"],
  ["05911d7/stores/format-3", "05911d7"],
  ["6d9d90a/stores", "05911d7"],
]) {
  test(`${stores} is migrated`, async (kv) => {
    for (const [key, record] of readFixture(`${stores}/deno-kv.json`).records) await kv.set(key, unpacked(record));
    const expected = leftAt(readFixture(`${contents}/contents.json`), Date.now());
    expected[0].long = { type: "string", encoding: "raw", value: "l".repeat(70_000) };
    await withShared("app", { kv, migrate: true });
    await withShared("app", { kv }, (db) => assertContents(db, expected));
    await assertOnlyDatabase(kv, "app");
  });
}

test("keys are copied in batches", async (kv) => {
  await withOwner(kv, (db) => {
    for (let i = 0; i < 12_000; i++) db.set(`key:${i}`, i);
  });
  let requests = 0;
  const counted = intercept(kv, (_, send) => (requests++, send()));
  assert.equal(await withShared("app", { kv: counted, migrate: true }, (db) => db.dbsize()), 12_000);
  assert.ok(requests < 200, `${requests} requests`);
});

test("a store with more objects than one commit can delete is removed", async (kv) => {
  await withOwner(kv, async (db) => {
    for (let i = 0; i < 110; i++) {
      db.incr("n");
      await db.durable();
    }
  });
  assert.equal(await withShared("app", { kv, migrate: true }, (db) => db.get("n")), "110");
  await assertOnlyDatabase(kv, "app");
});

test("expiration is judged by the now option", async (kv) => {
  const write = (db) => db.pipeline().call("SET", "short", 1, "PX", 100).call("SET", "long", 1, "PX", 5000).exec();
  await withOwner(kv, write, { now: () => 1_000_000 });
  await withShared("app", { kv, migrate: true, now: () => 1_001_000 }, async (db) => {
    assert.deepEqual([await db.keys("*"), await db.pttl("long")], [["long"], 4000]);
  });
});

test("the user's maxmemory does not drop keys from the copy", async (kv) => {
  await withOwner(kv, (db) => {
    for (let i = 0; i < 30; i++) db.set(`key:${i}`, String(i).repeat(50_000));
  });
  await withShared("app", { kv, migrate: true, config: { maxmemory: "1mb" } });
  assert.equal(await withShared("app", { kv }, (db) => db.dbsize()), 30);
});

test("migrate: true can stay in the code, and does nothing without an old store", async (kv) => {
  await withOwner(kv, (db) => db.set("n", 10));
  const increment = (name, prefix) => withShared(name, { kv, prefix, migrate: true }, (db) => db.incr("n"));
  assert.deepEqual([await increment("app"), await increment("app")], [11, 12]);
  assert.deepEqual([await increment("second"), await increment("app", ["unused"])], [1, 1]);
});

test("the application's own keys and nested stores are left alone", async (kv) => {
  await withOwner(kv, (db) => db.set("a", "outer"));
  await withOwner(kv, (db) => db.set("a", "nested"), { prefix: ["cachelet", "tenant"] });
  const own = [["cachelet", "settings"], ["cachelet", "log/2024", "visits"], ["chunk/1"]];
  for (const key of own) await kv.set(key, "mine");
  assert.equal(await withShared("app", { kv, migrate: true }, (db) => db.get("a")), "outer");
  for (const key of own) assert.equal((await kv.get(key)).value, "mine");
  assert.equal(await withOwner(kv, (db) => db.get("a"), { prefix: ["cachelet", "tenant"] }), "nested");
});

test("keys in a database that the layout lacks are refused, and nothing changes", async (kv) => {
  await withOwner(kv, (db) => db.pipeline().select(5).set("a", "1").exec());
  const before = await entriesOf(kv);
  for (const [options, message] of [
    [{ shards: 2 }, /keys in database 5.*Pass shards: 1/],
    [{ databases: 4 }, /keys in database 5.*Pass databases: 6/],
  ]) {
    await assert.rejects(openShared("app", { kv, migrate: true, ...options }), { name: "RangeError", message });
    assert.deepEqual(await entriesOf(kv), before);
  }
});

test("a store with more than 16 databases needs the databases option", async (kv) => {
  await withOwner(kv, (db) => db.pipeline().select(20).set("a", "1").exec(), { databases: 32 });
  await assert.rejects(openShared("app", { kv, migrate: true }), { name: "StorageError", message: /databases: 16/ });
  await withShared("app", { kv, migrate: true, databases: 32 }, async (db) => {
    await db.select(20);
    assert.equal(await db.get("a"), "1");
  });
});

test("a corrupt store is refused, and nothing changes", async (kv) => {
  await withOwner(kv, fill);
  await kv.delete((await entriesOf(kv)).find(({ key }) => key[1].startsWith("chunk/")).key);
  const before = await entriesOf(kv);
  await assert.rejects(openShared("app", { kv, migrate: true }), {
    name: "StorageError",
    message: /Cannot migrate.*chunk\//,
  });
  assert.deepEqual(await entriesOf(kv), before);
});
