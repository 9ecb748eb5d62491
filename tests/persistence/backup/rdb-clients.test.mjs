// `importRdb()` and `exportRdb()` through the async clients that run in Node, and their failures.
// needs: redis-server
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { loadEngine, open } from "cachelet";
import { openCluster } from "cachelet/cluster";
import { openShared } from "cachelet/deno";
import { exportRdb, ImportError, importParts, importRdb, importRdbSync } from "cachelet/rdb";
import { connect } from "cachelet/remote";
import { listen } from "cachelet/server";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { Proxy } from "../../contract/proxy.mjs";
import { FakeKv } from "../../support/fake-kv.mjs";
import { addLargeKey, addSmallKeys, fileOf, infoField, MB, TYPES } from "./large-keys.mjs";
import { BINARY_KEY, exported, library, sampleOf, stateOfSample } from "./sample-data.mjs";
import { servedRedis } from "../../clients/_redis.mjs";

const { redis } = servedRedis();
const module = await loadEngine();

/** Closes a database or client after the test. */
async function closing(t, opening) {
  const opened = await opening;
  t.after(() => opened.close());
  return opened;
}

async function serve(t, options) {
  const db = await open(options);
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close().finally(() => db.close()));
  return { db, port: listener.port };
}

const connectTo = (t, { port }) => closing(t, connect(`redis://127.0.0.1:${port}`));
const asyncClient = async (t, options) => (await closing(t, open(options))).asyncClient();
const failureOf = (promise) => promise.then(() => assert.fail("the import succeeded"), checkImportError);
const checkImportError = (error) => (error instanceof ImportError ? error : Promise.reject(error));
const libraryNames = (db) => db.call("FUNCTION", "LIST").map((entry) => entry.library_name);

/** Enough keys that some are sent before the end of the file. */
const MANY = 7_000;
const many = fileOf((db) => (addSmallKeys(db, MANY), db.call("FUNCTION", "LOAD", library())));
const corrupt = (file) => Buffer.concat([file.subarray(0, -1), Uint8Array.of(file.at(-1) ^ 1)]);

const severalDatabases = sampleOf({ databases: [0, 3, 15] });
const oneDatabase = sampleOf();

const CLIENTS = {
  "an in-process database": [severalDatabases, (t) => closing(t, open())],
  "an in-process async client": [severalDatabases, asyncClient],
  "a Cachelet server": [severalDatabases, async (t) => connectTo(t, await serve(t))],
  "a Redis server": [
    sampleOf({ databases: [0, 3], types: TYPES.filter((type) => type !== "json") }),
    async (t) => connectTo(t, await redis()),
  ],
  "an in-process replica": [
    severalDatabases,
    async (t) => {
      const { port } = await serve(t, { config: { "repl-diskless-sync-delay": 0 } });
      return asyncClient(t, { replicaOf: `redis://127.0.0.1:${port}` });
    },
  ],
  "worker threads": [oneDatabase, (t) => closing(t, openCluster({ workers: 2 }))],
  "Deno KV": [severalDatabases, (t) => closing(t, openShared("app", { kv: new FakeKv(), module }))],
  "Deno KV with shards": [oneDatabase, (t) => closing(t, openShared("app", { kv: new FakeKv(), module, shards: 3 }))],
};

test("the synchronous client of a replica refuses an import", async (t) => {
  const { port } = await serve(t, { config: { "repl-diskless-sync-delay": 0 } });
  const replica = await closing(t, open({ replicaOf: `redis://127.0.0.1:${port}` }));
  await assert.rejects(importRdb(replica, oneDatabase), /READONLY.*its master/);
  assert.throws(() => importRdbSync(replica, oneDatabase), /READONLY.*its master/);
  assert.equal(replica.dbsize(), 0);
});

for (const [name, [file, openClient]] of Object.entries(CLIENTS))
  test(`${name}: an import and an export preserve everything, and report their progress`, async (t) => {
    const client = await openClient(t);
    await client.mset({ "large:list": "previous", hash: "previous", other: "stays" });
    assert.match((await failureOf(importRdb(client, file))).message, /holds 3 keys/);

    const progress = [];
    const onProgress = (step) => progress.push(step);
    const report = await importRdb(client, file, { replace: true, onProgress });
    assert.deepEqual(report, await importRdb(await closing(t, open()), file));
    assert.deepEqual(progress.at(-1), { bytes: file.length, keys: report.keys });
    assert.ok(progress.length > 10 && progress.every(({ bytes }, at) => bytes >= (progress[at - 1]?.bytes ?? 0)));
    assert.deepEqual(Uint8Array.from(await client.binary().get(BINARY_KEY)), BINARY_KEY);
    assert.deepEqual([await client.getdel("other"), await client.call("FCALL", "sample", 1, "a")], ["stays", 1]);

    const backup = await exported(client, { onProgress });
    assert.deepEqual(progress.at(-1), { bytes: backup.length, ...("instance" in client ? {} : { keys: report.keys }) });
    assert.deepEqual(stateOfSample(backup), stateOfSample(file));
    assert.equal(importRdbSync(await closing(t, open()), backup).functions, 1);
  });

test("the file is read only a few megabytes ahead of the target, however well it compresses", async (t) => {
  const file = fileOf((db) => {
    for (let n = 0; n < 400; n++) db.set(`key:${n}`, "x".repeat(100_000));
  });
  const db = await closing(t, open());
  let lead = 0;
  const onProgress = ({ bytes }) => (lead = Math.max(lead, (400 * bytes) / file.length - db.dbsize()));
  await importRdb(db.asyncClient(), file, { onProgress, module });
  assert.equal(db.dbsize(), 400);
  assert.ok(lead < 120, `${lead} keys were waiting`);
});

test("a corrupt file or a failing source reports the keys that were imported, and loads no library", async (t) => {
  const db = await closing(t, open());
  const small = await failureOf(importRdb(db.asyncClient(), corrupt(fileOf((source) => source.set("a", 1)))));
  assert.match(small.message, /checksum.*Nothing was imported$/);
  assert.equal(db.dbsize(), 0);

  const cause = new Error("the download failed");
  async function* failing() {
    yield many.subarray(0, -100);
    throw cause;
  }
  for (const source of [corrupt(many), failing()]) {
    const error = await failureOf(importRdb(db.asyncClient(), source, { replace: true }));
    assert.ok(db.dbsize() > 0);
    assert.deepEqual(error.imported, { keys: db.dbsize(), functions: 0, unconfirmed: 0 });
    assert.ok(error.message.endsWith(`. ${db.dbsize()} keys were imported`), error.message);
    assert.equal(error.cause, source instanceof Uint8Array ? undefined : cause);
    assert.deepEqual(libraryNames(db), []);
  }
});

test("a failed in-process import restores the function libraries, and reports the keys that stay", async (t) => {
  const db = await closing(t, open());
  const file = fileOf((source) => {
    for (const name of ["old", "added"]) source.call("FUNCTION", "LOAD", library(name, 2));
    addSmallKeys(source, 200);
  });
  const log = encodeCommands([["FUNCTION", "FLUSH"], ["FUNCTION", "LOAD", library("added")], ["MULTI"], ["NOSUCH"]]);
  db.call("FUNCTION", "LOAD", library("old"));
  for (const source of [
    [file, encodeCommands([["NOSUCH"]])],
    [log.subarray(0, -16), log.subarray(-16)],
  ]) {
    assert.equal((await failureOf(importRdb(db, source, { replace: true }))).imported.keys, 0);
    assert.deepEqual([db.dbsize(), libraryNames(db), db.call("FCALL", "old", 0)], [0, ["old"], 1]);
  }
  db.set("other", 1);
  const error = await failureOf(importRdb(db, corrupt(file), { replace: true }));
  assert.match(error.message, /200 keys were imported/);
  assert.deepEqual([error.imported.keys, db.dbsize(), libraryNames(db)], [200, 201, ["old"]]);
});

test("replace overwrites a function library in a database without keys", async (t) => {
  const db = await closing(t, open());
  db.call("FUNCTION", "LOAD", library("old"));
  const file = fileOf((source) => source.call("FUNCTION", "LOAD", library("old", 2)));
  await assert.rejects(importRdb(db, file), /already exists/);
  await importRdb(db, file, { replace: true });
  assert.equal(db.call("FCALL", "old", 0), 2);
});

test("a full target stops the import, and one that evicts fails it", async (t) => {
  const db = await closing(t, open({ config: { maxmemory: "4mb" } }));
  const full = await failureOf(importRdb(db.asyncClient(), many));
  assert.deepEqual([full.cause.code, full.imported.keys], ["OOM", db.dbsize()]);
  assert.match(full.message, /^key "key:\d+" of database 0: OOM.* keys were imported$/);

  db.flushall();
  const large = fileOf((source) => addLargeKey(source, "list", 5 * MB));
  assert.match((await failureOf(importRdb(db.asyncClient(), large))).message, /OOM.*Nothing was imported$/);
  assert.equal(db.dbsize(), 0);

  db.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
  const evicting = await failureOf(importRdb(db.asyncClient(), many));
  assert.ok(evicting.message.includes(`at least ${MANY - db.dbsize()} of the imported keys`), evicting.message);
  assert.deepEqual(evicting.imported, { keys: MANY, functions: 1, unconfirmed: 0 });
});

test("a target without one of the file's databases is named", async (t) => {
  const client = await asyncClient(t, { databases: 2 });
  const file = fileOf((db) => (db.set("a", 1), db.select(5), db.set("b", 1)));
  assert.match((await failureOf(importRdb(client, file))).message, /\(database 5\)\. Nothing was imported$/);
});

test("a lost connection reports the unconfirmed keys, and a second import completes the first", async (t) => {
  const { db, port } = await serve(t);
  const proxy = await closing(t, Proxy.start(port));
  const client = await connectTo(t, proxy);
  let cutting;
  const onProgress = ({ keys }) =>
    keys > 0 && (cutting ??= proxy.intercept("RESTORE", "reply").then(() => proxy.cut()));
  const { cause, imported, message } = await failureOf(importRdb(client, many, { onProgress }));
  assert.equal(cause.name, "InterruptedError");
  assert.ok(imported.keys > 0 && db.dbsize() >= imported.keys && db.dbsize() <= imported.keys + imported.unconfirmed);
  assert.match(message, /keys were imported, and up to \d+ more may have been$/);
  await importRdb(client, many, { replace: true });
  assert.equal(db.dbsize(), MANY);
});

test("an export misses no key when another server takes over, and leaves no tracked keys", async (t) => {
  const servers = [await serve(t), await serve(t)];
  for (const { db } of servers) addSmallKeys(db, 2_000);
  const proxy = await closing(t, Proxy.start(servers[0].port));
  const chunks = [];
  for await (const chunk of exportRdb(await connectTo(t, proxy))) {
    if (chunks.push(chunk) !== 3) continue;
    proxy.target = servers[1].port;
    await proxy.cut();
  }
  assert.equal(importRdbSync(await closing(t, open()), chunks).keys, 2_000);
  assert.equal(infoField(servers[1].db.info("stats"), "tracking_total_keys"), 0);
});

test("an append-only file is sent as it is at its end", async (t) => {
  const changes = encodeCommands([
    ["RENAME", "key:0", "renamed"],
    ["DEL", "key:1"],
  ]);
  // The checksum 0 is not verified.
  const marked = [
    many.subarray(0, 9),
    Buffer.from("\xfa\x08aof-base\xc0\x01", "latin1"),
    many.subarray(9, -8),
    new Uint8Array(8),
  ];
  for (const parts of [[many, changes], [[...marked, changes]]]) {
    const client = await asyncClient(t);
    assert.equal((await importParts(client, parts)).commands, 2);
    assert.deepEqual([await client.dbsize(), await client.exists("renamed", "key:2")], [MANY - 1, 2]);
  }
  const unmarked = await failureOf(importRdb(await asyncClient(t), [many, encodeCommands([["DEL", "key:1"]])]));
  assert.match(unmarked.message, /not marked as the start of an append-only file/);
});

test("the CommonJS build finds an engine to decode the file", async (t) => {
  const client = await asyncClient(t);
  const file = fileOf((db) => db.set("a", "1"));
  await createRequire(import.meta.url)("cachelet/rdb").importRdb(client, file);
  assert.equal(await client.get("a"), "1");
});

test("one node of a cluster is refused", async (t) => {
  const client = await connectTo(t, await redis(undefined, "--cluster-enabled", "yes"));
  const expected = { name: "TypeError", message: /one node of a cluster/ };
  await assert.rejects(exported(client), expected);
  await assert.rejects(importRdb(client, many), expected);
});

test("a wrong argument is a TypeError that names what is accepted", async (t) => {
  const db = await closing(t, open());
  const expect = (message) => ({ name: "TypeError", message });
  for (const wrong of [undefined, null, {}, "redis://user:secret@host", Promise.resolve(db)]) {
    const expected = expect(/expects a database from open\(\), or an async client (?!.*secret)/);
    assert.throws(() => exportRdb(wrong), expected);
    await assert.rejects(importRdb(wrong, many), expected);
    await assert.rejects(importParts(wrong, [many]), expected);
  }
  assert.throws(() => importRdbSync(db.asyncClient(), many), expect(/An async client needs importRdb/));
  assert.throws(() => importRdbSync(db, new Blob([]).stream()), expect(/a Uint8Array or an iterable/));
  for (const client of [db, db.asyncClient()]) {
    for (const wrong of [undefined, "dump.rdb", new ArrayBuffer(8), new Response("")])
      await assert.rejects(importRdb(client, wrong), expect(/expects the file as a Uint8Array or/));
    await assert.rejects(importRdb(client, ["REDIS"]), expect(/must be a Uint8Array\. Got string/));
    await assert.rejects(importParts(client, many), expect(/expects an array of files/));
    await assert.rejects(importRdb(client, many, { onProgress: true }), expect(/a function as onProgress/));
    assert.throws(() => exportRdb(client, { onProgress: true }), expect(/a function as onProgress/));
  }
  assert.equal(db.dbsize(), 0);
});

test("an import is refused for a closed client, another selected database, or a string as replace", async (t) => {
  const { db, port } = await serve(t);
  const file = fileOf((source) => source.set("a", "1"));
  const client = await closing(t, connect(`redis://127.0.0.1:${port}/5`));
  await assert.rejects(importRdb(client, file), { name: "TypeError", message: /selected database 5/ });
  await client.select(0);
  await assert.rejects(importRdb(client, file, { replace: "false" }), TypeError);
  await client.close();
  await assert.rejects(importRdb(client, file), /closed/);
  assert.equal(db.dbsize(), 0);
});
