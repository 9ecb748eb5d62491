// The `match` option of importRdb() and `cachelet import --match`.
// needs: redis-server
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { open, openSync } from "../../../dist/platform/node.js";
import { importParts, importRdb, importRdbSync } from "../../../dist/rdb.js";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { files } from "../../../dist/storage/files.js";
import { folder, servedRedis } from "../../clients/_redis.mjs";
import { freePort, startServer } from "../../clients/_server.mjs";
import { addLargeKey, addSmallKeys, FAR_FUTURE, fileOf, infoField, MB, TYPES } from "./large-keys.mjs";
import { BINARY_KEY, exported, library, sampleOf } from "./sample-data.mjs";
import { fails, succeeds } from "./transfer.mjs";

const { servers, redis } = servedRedis();

/** Has the keys user:1 to user:3, of which the last has expired, among keys of every type and a library. */
const backup = (() => {
  const db = openSync({ now: () => 1000 });
  db.call("FUNCTION", "LOAD", library());
  for (const type of TYPES) addLargeKey(db, type, 0.1 * MB);
  db.mset({ "user:1": "saved", "a[1]": "brackets", a1: "plain" });
  db.set("user:2", "saved", { pxat: FAR_FUTURE });
  for (const key of ["user:3", "gone"]) db.set(key, "saved", { pxat: 2000 });
  db.set(BINARY_KEY, "binary");
  db.select(3);
  db.set("elsewhere", "saved");
  return exported(db).finally(() => db.close());
})();

const log = encodeCommands([
  ["SET", "old", "1"],
  ["FLUSHALL"],
  ["FUNCTION", "LOAD", library()],
  ["SET", "draft", "saved"],
  ["RENAME", "draft", "user:1"],
  ["SET", "user:2", "saved"],
  ["SET", "user:3", "saved", "PXAT", 2000],
  ["SET", "other", "saved"],
]);

const CURRENT = { "user:1": "current", "user:3": "current", other: "current" };

function target(t, options) {
  const db = openSync(options);
  t.after(() => db.close());
  db.mset(CURRENT);
  return db;
}

const stringsOf = (db) => Object.fromEntries(db.keys("*").map((key) => [key, db.get(key)]));
const counts = ({ keys, existing, expired, functions }) => ({ keys, existing, expired, functions });

function* inPieces(bytes, size) {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

function saved(bytes) {
  const path = join(folder(), "dump.rdb");
  writeFileSync(path, bytes);
  return path;
}

const WAYS = {
  "an in-process database": importRdb,
  "importRdbSync()": async (db, file, options) => importRdbSync(db, file, options),
  "an async client": (db, file, options) => importRdb(db.asyncClient(), file, options),
};

for (const [name, restore] of Object.entries(WAYS)) {
  describe(name, () => {
    test("existing keys stay unless replace is set, and nothing else changes", async (t) => {
      const db = target(t);
      db.call("FUNCTION", "LOAD", library("sample", 2));
      const kept = await restore(db, inPieces(await backup, 101), { match: "user:*" });
      assert.deepEqual(counts(kept), { keys: 1, existing: 1, expired: 1, functions: 0 });
      assert.deepEqual(stringsOf(db), { ...CURRENT, "user:2": "saved" });
      const replaced = await restore(db, await backup, { match: "user:*", replace: true });
      assert.deepEqual(counts(replaced), { keys: 2, existing: 0, expired: 1, functions: 0 });
      assert.deepEqual(stringsOf(db), { ...CURRENT, "user:1": "saved", "user:2": "saved" });
      assert.deepEqual([db.pexpiretime("user:2"), db.call("FCALL", "sample", 0)], [FAR_FUTURE, 2]);
    });

    test("an existing key that has expired gives way", async (t) => {
      let now = Date.now();
      const db = target(t, { now: () => now });
      db.pexpire("user:1", 10);
      now += 20;
      await restore(db, await backup, { match: "user:1" });
      assert.equal(db.get("user:1"), "saved");
    });

    test("patterns are those of KEYS, and only the databases of their keys must exist", async (t) => {
      const db = target(t, { databases: 1 });
      for (const match of ["a\\[1\\]", BINARY_KEY]) assert.equal((await restore(db, await backup, { match })).keys, 1);
      assert.deepEqual([db.get("a[1]"), db.get("a1"), db.get(BINARY_KEY)], ["brackets", null, "binary"]);
      await assert.rejects(restore(db, await backup, { match: "elsewhere" }), /database 3/);
      await assert.rejects(restore(db, await backup, { match: /user/ }), { name: "TypeError", message: /Got RegExp/ });
    });

    test("it fails if there is nothing to restore", async (t) => {
      const db = target(t);
      const rejects = async (match, message) =>
        assert.rejects(restore(db, await backup, { match, replace: true }), { name: "ImportError", message });
      await rejects("nobody", /^no key matches "nobody"/);
      await rejects("", /^no key matches ""/);
      await rejects("b[1]", /put a backslash before it/);
      await rejects("user:3", /^every key that matches "user:3" has expired \(1 in all\)/);
      assert.deepEqual(stringsOf(db), CURRENT);
    });

    test("damage among the skipped keys is detected, and the error counts what has changed", async (t) => {
      const file = await backup;
      const flipped = Buffer.from(file);
      flipped[flipped.indexOf("brackets")] ^= 1;
      for (const [damaged, reason] of [
        [flipped, /checksum/],
        [file.subarray(0, -3), /unexpected end of data/],
      ]) {
        const db = target(t);
        const error = await restore(db, damaged, { match: "user:2" }).then(assert.fail, (failure) => failure);
        assert.match(error.message, reason);
        assert.equal(error.imported.keys, name === "an async client" ? 0 : 1);
        assert.equal(db.dbsize(), 3 + error.imported.keys);
      }
    });
  });
}

test("every type is skipped or restored, and a key larger than memory is skipped", async (t) => {
  const db = target(t);
  const file = sampleOf();
  for (const type of TYPES) assert.equal(importRdbSync(db, inPieces(file, 4099), { match: type }).keys, 1, type);
  const recent = readFileSync(new URL("fixtures/redis-8.6.2.rdb", import.meta.url));
  assert.equal(importRdbSync(db, inPieces(recent, 1), { match: "k" }).keys, 1);

  const large = fileOf((source) => {
    for (const type of ["string", "hash"]) addLargeKey(source, type, 10 * MB);
    source.set("user:2", "saved");
  });
  const small = target(t, { memoryLimit: "8mb" });
  assert.equal((await importRdb(small, large, { match: "user:2" })).keys, 1);
  await assert.rejects(importRdb(small, large, { match: "hash" }), /out of memory/);
});

test("one key of a large file is logged without a snapshot, and survives a restart", async () => {
  const directory = folder();
  let db = await open({ storage: files(directory) });
  db.mset(CURRENT);
  await db.durable();
  const saves = () => db.call("INFO", "persistence").match(/^(?:rdb_saves|aof_rewrites):\d+/gm);
  const before = saves();
  await importRdb(db, sampleOf(), { match: "key:7" });
  await db.durable();
  assert.deepEqual(saves(), before);
  await importRdb(db, sampleOf(), { match: "large:*" });
  await db.close();
  db = await open({ storage: files(directory) });
  assert.equal(db.dbsize(), 3 + 1 + TYPES.length);
  await db.close();
});

test("with maxstorage, a key that is only in the store stays", async (t) => {
  const config = { maxstorage: "1gb", "enable-debug-command": "yes" };
  const db = target(t, { storage: files(folder()), config });
  db.call("DEBUG", "UNLOAD-KEYS");
  assert.equal((await importRdb(db, await backup, { match: "user:*" })).existing, 1);
  assert.deepEqual(stringsOf(db), { ...CURRENT, "user:2": "saved" });
});

test("keys are selected in every stage, and an existing large key is not sent", async (t) => {
  const file = fileOf((db) => {
    addSmallKeys(db, 6_000);
    addSmallKeys(db, 1_000, "other:");
    addLargeKey(db, "hash", 2 * MB, "key:large");
  });
  const db = target(t);
  db.mset({ "key:5": "current", "key:large": "current" });
  const report = await importRdb(db.asyncClient(), file, { match: "key:*" });
  assert.deepEqual([report.keys, report.existing, db.dbsize()], [5_999, 2, 3 + 6_001]);
  assert.doesNotMatch(db.call("INFO", "commandstats"), /cmdstat_h/);
});

test("other keys do not hide an eviction", async (t) => {
  const db = target(t, { config: { "maxmemory-policy": "volatile-random" } });
  addSmallKeys(db, 2_000, "lasting:");
  db.call("CONFIG", "SET", "maxmemory", infoField(db.call("INFO", "memory"), "used_memory") + MB);
  const file = fileOf((source) => {
    addSmallKeys(source, 1_500);
    for (const key of source.keys("*")) source.pexpireat(key, FAR_FUTURE);
  });
  await assert.rejects(importRdb(db.asyncClient(), file, { match: "key:*" }), /already evicted/);
});

test("the commands of an append-only file change only matching keys", async (t) => {
  const base = fileOf((db) => db.set("draft", "saved"));
  const rename = encodeCommands([["RENAME", "draft", "user:1"]]);
  const db = target(t);
  const report = await importRdb(db.asyncClient(), log, { match: "user:*", replace: true });
  assert.deepEqual(counts(report), { keys: 2, existing: 0, expired: 0, functions: 0 });
  await assert.rejects(importRdb(db.asyncClient(), log, { match: "user:3", replace: true }), /have expired/);
  assert.deepEqual(stringsOf(db), { ...CURRENT, "user:1": "saved", "user:2": "saved" });
  assert.deepEqual(db.call("FUNCTION", "LIST"), []);

  const other = target(t);
  const options = { match: "user:1", replace: true };
  for (const parts of [[log], [base, rename]])
    await assert.rejects(importParts(other, parts, options), /pass db\.asyncClient\(\)/);
  for (const client of [other, other.asyncClient()])
    await assert.rejects(importRdb(client, Buffer.concat([base, log]), options), /Use cachelet import/);
  assert.deepEqual(stringsOf(other), CURRENT);
  await importParts(other.asyncClient(), [base, rename], options);
  assert.deepEqual(stringsOf(other), { ...CURRENT, "user:1": "saved" });
});

test("the slim engine refuses a pattern", async (t) => {
  const db = (await import("cachelet/slim")).openSync();
  t.after(() => db.close());
  await assert.rejects(importRdb(db, await backup, { match: "user:1" }), /slim does not support the match option/);
  assert.equal(db.dbsize(), 0);
});

describe("cachelet import --match", { concurrency: true }, () => {
  const KEPT = /1 matching keys exist already and were not changed\. Use --replace/;

  test("from a file, a log and a live server, into Redis", async () => {
    const file = saved(await backup);
    const source = await startServer({});
    servers.push(source);
    await succeeds("import", file, "-p", source.port);
    const late = saved(Buffer.concat([fileOf((db) => db.set("draft", "lost")), log]));
    const { port, link } = await redis(folder());
    const values = async () => (await link.call("MGET", "user:1", "user:2", "user:3", "other")).map(String);
    for (const from of [file, late, `redis://127.0.0.1:${source.port}`]) {
      await link.call("FLUSHALL");
      await link.call("MSET", ...Object.entries(CURRENT).flat());
      const output = await succeeds("import", from, "-p", port, "--match", "user:*");
      assert.match(output, KEPT);
      assert.match(output, /^1 keys imported/m);
      assert.deepEqual(await values(), ["current", "saved", "current", "current"]);
      await succeeds("import", from, "-p", port, "--match", "user:*", "--replace");
      assert.deepEqual(await values(), ["saved", "saved", "current", "current"]);
      await fails(/no key matches "nobody"/, "import", from, "-p", port, "--match", "nobody");
      assert.deepEqual([await link.call("DBSIZE"), await link.call("FUNCTION", "LIST")], [4, []]);
    }
    await fails(/has expired/, "import", file, "-p", port, "--match", "user:3");
    await fails(/only once/, "import", file, "--match", "a", "--match", "b", "-p", port);
  });

  for (const workers of [0, 2]) {
    test(`into the directory of a server with ${workers} workers`, async () => {
      const storage = folder();
      const first = saved(fileOf((db) => db.mset(CURRENT)));
      if (workers > 0) {
        const args = ["--storage", storage, "--cluster-port", String(await freePort(workers))];
        await (await startServer({ workers, args })).stop();
      }
      await succeeds("import", first, "--storage", storage, "--match", "*");
      assert.match(await succeeds("import", saved(await backup), "--storage", storage, "--match", "user:*"), KEPT);
      const result = join(folder(), "result.rdb");
      await succeeds("export", result, "--storage", storage);
      const db = openSync();
      assert.equal(importRdbSync(db, readFileSync(result)).functions, 0);
      assert.deepEqual(stringsOf(db), { ...CURRENT, "user:2": "saved" });
      await db.close();
    });
  }
});
