// `exportRdb()` and `importRdb()` of a shared database.
import assert from "node:assert/strict";
import { open } from "cachelet";
import { exportRdb, importRdb } from "cachelet/rdb";
import { test, withShared } from "./support.mjs";

for (const shards of [1, 3]) {
  test(`an export of ${shards} shards has the keys and functions that another instance wrote`, (kv) =>
    withShared("app", { kv, shards }, async (db) => {
      const values = Object.fromEntries(Array.from({ length: 1_200 }, (_, index) => [`key:${index}`, String(index)]));
      await withShared("app", { kv, shards }, async (other) => {
        await other.mset(values);
        await other.pexpireat("key:0", 4_000_000_000_000);
        await other.call("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
        if (shards === 1) await other.move("key:1", 7);
      });
      await using copy = await open();
      assert.equal((await importRdb(copy, exportRdb(db))).keys, 1_200);
      assert.deepEqual([copy.pexpiretime("key:0"), copy.call("FCALL", "one", 0)], [4_000_000_000_000, 1]);
      if (shards === 1) copy.select(7);
      assert.equal(copy.get("key:1"), "1");
      assert.equal(await db.get("key:2"), "2");
    }));
}

const KEYS = Object.fromEntries(Array.from({ length: 1_200 }, (_, index) => [`key:${index}`, String(index)]));

async function fill(db) {
  await db.mset(KEYS);
  await db.pexpireat("key:0", 4_000_000_000_000);
  await db.call("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
}

async function assertFilled(db) {
  assert.deepEqual(await db.mget(...Object.keys(KEYS)), Object.values(KEYS));
  assert.deepEqual([await db.dbsize(), await db.pexpiretime("key:0")], [1_200, 4_000_000_000_000]);
  for (const key of ["a", "b", "c"]) assert.equal(await db.call("FCALL", "one", 1, key), 1);
}

test("a backup is restored into a database that another instance has open", (kv) =>
  withShared("app", { kv }, async (running) => {
    const path = `${Deno.args[0]}/backup.rdb`;
    await fill(running);
    await Deno.writeFile(path, ReadableStream.from(exportRdb(running)));
    await running.mset({ "key:1": "wrong", later: "1" });
    await withShared("app", { kv }, async (db) => {
      await db.flushall();
      await importRdb(db, (await Deno.open(path)).readable, { replace: true });
    });
    await assertFilled(running);
  }));

test("a copy under another name changes the number of shards", async (kv) => {
  await withShared("1 shard", { kv }, fill);
  for (const [from, to, shards] of [
    ["1 shard", "4 shards", 4],
    ["4 shards", "2 shards", 2],
  ]) {
    await withShared(from, { kv }, (old) => withShared(to, { kv, shards }, (db) => importRdb(db, exportRdb(old))));
    await withShared(to, { kv, shards }, assertFilled);
  }
});
