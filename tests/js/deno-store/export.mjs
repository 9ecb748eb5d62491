// `exportRdb()` of a shared database.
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
