// Backups of keys that take a large part of the memory limit: in process, over TCP and in a data directory.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { taggedCommand } from "../../../dist/cloudflare/cluster/ratelimit-keys.js";
import { sendLargeKey, encodedCommands, temporaryName } from "../../../dist/redis-files/large-key.js";
import { keySlot } from "../../../dist/client/scatter.js";
import { open, openSync } from "../../../dist/platform/node.js";
import { exportRdb, importRdb, importRdbSync } from "../../../dist/rdb.js";
import { scanKeys } from "../../../dist/redis-files/dump.js";
import { toRdb } from "../../../dist/redis-files/writer.js";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { listen } from "../../../dist/server/index.js";
import { files } from "../../../dist/storage/files.js";
import * as large from "./large-keys.mjs";
import { fails, succeeds } from "./transfer.mjs";
import { until } from "../../support/wait.mjs";
import { sampledTest } from "../../memory/support/selection.mjs";

const test = sampledTest(
  /^a (?:hash|stream) that is written/,
  /deleted, renamed/,
  /compressed string/,
  /^without memory/,
  /temporary/,
  /^importRdb/,
  /--replace/,
  /^MIGRATE/,
);

const { addLargeKey, addSmallKeys, FAR_FUTURE, fileOf, infoField, MB, stateOfFile, TYPES } = large;

const directory = mkdtempSync(join(tmpdir(), "cachelet-backups-"));
after(() => rmSync(directory, { recursive: true, force: true }));

const LIMITS = { memoryLimit: "16mb", config: { maxmemory: "13mb", "maxmemory-policy": "allkeys-lru" } };

const field = (db, name) => infoField(db.info("everything"), name);
const snapshotOf = (db) => stateOfFile(Buffer.concat([...exportRdb(db)]));

function opened(t, options) {
  const db = openSync(options);
  t.after(() => db.close());
  return db;
}

/** Runs commands as a server would. `before` may change the database, or return a replacement for the reply. */
function runnerOf(db, before = () => undefined) {
  const client = db.client().binary();
  const call = (args) => {
    try {
      return before(args) ?? client.call(...args);
    } catch (error) {
      return error;
    }
  };
  return { run: async (_, commands) => commands.map(call) };
}

const exportWith = async (runner, options) => {
  const chunks = [];
  for await (const chunk of toRdb(scanKeys(runner, options), new Map())) chunks.push(chunk);
  return Buffer.concat(chunks);
};

const isLaterPart = ([name, , cursor]) => name === "DUMPPART" && cursor !== "0";

const WRITES = {
  string: ["BITFIELD", "string", "INCRBY", "u32", 8 * 800_000, 1],
  list: ["LPOP", "list"],
  set: ["SPOP", "set", 3],
  zset: ["ZPOPMIN", "zset"],
  hash: ["HINCRBY", "hash", "counter", 1],
  stream: ["XREADGROUP", "GROUP", "group", "late", "COUNT", 5, "STREAMS", "stream", ">"],
  json: ["JSON.ARRPOP", "json", "$.items", 0],
};

for (const type of TYPES)
  test(`a ${type} that is written during its export is saved as it was before`, async (t) => {
    const db = opened(t);
    addLargeKey(db, type, 2.5 * MB);
    let expected = snapshotOf(db);
    const chunks = [];
    for (const chunk of exportRdb(db)) if (chunks.push(chunk) > 1) db.call(...WRITES[type]);
    assert.deepEqual(stateOfFile(Buffer.concat(chunks)), expected);

    expected = snapshotOf(db);
    const file = await exportWith(runnerOf(db, (args) => void (isLaterPart(args) && db.call(...WRITES[type]))));
    assert.deepEqual(stateOfFile(file), expected);
    assert.notDeepEqual(snapshotOf(db), expected);
  });

test("a key that is deleted, renamed, flushed or swapped during its export is complete", (t) => {
  for (const command of ["UNLINK list", "RENAME list other", "FLUSHALL", "SWAPDB 0 1", "PEXPIREAT list 1"]) {
    const db = opened(t);
    addLargeKey(db, "list", MB / 4);
    const chunks = [];
    for (const chunk of exportRdb(db)) if (chunks.push(chunk) === 1) db.call(...command.split(" "));
    assert.match(stateOfFile(Buffer.concat(chunks)).keys.get("db0 list"), /^list of 263, expiry -1/, command);
  }
});

test("a compressed string continues correctly in every part", async (t) => {
  const db = opened(t);
  const noise = large.noiseSource();
  db.set("text", Array.from({ length: 1500 }, () => noise().repeat(3)).join(""));
  const file = await exportWith(runnerOf(db));
  assert.ok(file.length > MB && file.length < 2 * MB);
  for (const source of [file, [...exportRdb(db)]]) {
    const copy = opened(t);
    await importRdb(copy, source);
    assert.ok(copy.get("text") === db.get("text"));
  }
});

test("an export takes little memory, even if all keys share a hash tag", (t) => {
  const db = opened(t, LIMITS);
  addSmallKeys(db, 4000, "{tag}:");
  addLargeKey(db, "hash", 5 * MB);
  const [before, chunks] = [field(db, "used_memory_peak"), [...exportRdb(db)]];
  assert.ok(field(db, "used_memory_peak") - before < 2 * MB);
  assert.ok(chunks.every(({ length }) => length < MB / 4));
  assert.equal(stateOfFile(Buffer.concat(chunks)).keys.size, 4001);
});

test("without memory for a written key's previous value, the write succeeds and the export retries or fails", async (t) => {
  const db = opened(t, LIMITS);
  addLargeKey(db, "list", 9 * MB);
  const write = () => assert.ok(db.rpush("list", "new") > 9000);
  assert.throws(() => {
    for (const _ of exportRdb(db)) write();
  }, /a large key was written during its export/);
  const busy = runnerOf(db, (args) => void (isLaterPart(args) && write()));
  await assert.rejects(exportWith(busy), /key "list" of database 0: OOM The key was written/);
  let parts = 0;
  const file = await exportWith(runnerOf(db, (args) => void (isLaterPart(args) && parts++ === 0 && write())));
  assert.deepEqual(stateOfFile(file), snapshotOf(db));
  assert.equal(field(db, "evicted_keys"), 0);
});

test("an abandoned export frees its memory, and a cursor works only once and only for its key", async (t) => {
  let now = Date.now();
  const db = opened(t, { now: () => now });
  addLargeKey(db, "list", 4 * MB);
  addLargeKey(db, "list", 2 * MB, "other");
  const [first] = db.call("DUMPPART", "list", 0);
  assert.throws(() => db.call("DUMPPART", "other", first), /NOCURSOR/);
  const [second] = db.call("DUMPPART", "list", first);
  assert.throws(() => db.call("DUMPPART", "list", first), /NOCURSOR/);
  assert.throws(() => db.call("DUMPPART", "list", -1), /not an integer/);
  assert.equal(db.call("DUMPPART", "missing", 0), null);

  const before = field(db, "used_memory");
  const held = () => field(db, "used_memory") - before;
  db.rpush("list", "new");
  assert.ok(held() > MB);
  now += 61_000;
  db.instance.tick();
  await until(() => held() < MB / 4);
  assert.throws(() => db.call("DUMPPART", "list", second), /NOCURSOR/);

  const chunks = exportRdb(db);
  chunks.next();
  for (const key of ["list", "other"]) db.rpush(key, "new");
  assert.ok(held() > MB);
  chunks.return();
  assert.ok(held() < MB / 4);
});

test("an export falls back to DUMP for an earlier release, and for a user with few permissions", async (t) => {
  const db = opened(t);
  addSmallKeys(db, 20);
  addLargeKey(db, "hash", MB);
  const old = runnerOf(db, ([name]) => (/^DUMP./.test(name) ? db.call("UNKNOWN") : undefined));
  assert.deepEqual(stateOfFile(await exportWith(old)), snapshotOf(db));
  const refused = runnerOf(db, ([name]) =>
    /^DUMP./.test(name) ? db.eval("return redis.error_reply('NOPERM no')", []) : undefined,
  );
  assert.deepEqual(stateOfFile(await exportWith(refused)), snapshotOf(db));
});

test("an import that loses its temporary key or its connection leaves no part of the key", async (t) => {
  const source = opened(t);
  addLargeKey(source, "list", 2 * MB);
  const item = { db: 0, key: Buffer.from("list"), expireAt: "0" };
  const [pieces, name] = [encodedCommands(source, item), temporaryName(item.key)];
  const send = (runner, replace = false) => sendLargeKey(runner, item, pieces, { replace, deletesFirst: false });

  const db = opened(t);
  let commands = 0;
  const evicting = runnerOf(db, () => void (++commands === 50 && db.del(name)));
  assert.match((await send(evicting)).message, /evicted, expired or overwritten/);
  assert.equal(db.dbsize(), 0);

  db.set("list", "previous");
  let requests = 0;
  const { run } = runnerOf(db);
  const cut = { run: (...args) => (++requests > 3 ? Promise.reject(new Error("disconnected")) : run(...args)) };
  await assert.rejects(send(cut, true), /disconnected/);
  assert.equal(db.get("list"), "previous");
  assert.ok(db.ttl(name) > 0);

  assert.equal((await send({ run })).code, "BUSYKEY");
  assert.equal(await send({ run }, true), undefined);
  assert.deepEqual(snapshotOf(db), snapshotOf(source));
});

test("a temporary name is in the slot of its key, also below a cluster's ratelimitPrefix", () => {
  const endings = [
    "",
    "a",
    "{tag}a",
    "a}b",
    "{}{a}",
    "{open",
    "{{a}}",
    "{a*}",
    "a:7",
    "denyList:all",
    "\xff\x00{\xfe}",
  ];
  endings.push(`${"x".repeat(58)}{long tag}`, `${"x".repeat(70)}{late}`);
  for (const name of ["p", ...endings, ...endings.map((ending) => `p:${ending}`)]) {
    const key = Buffer.from(name, "latin1");
    assert.equal(keySlot(temporaryName(key)), keySlot(key), name);
    const storedSlot = (bytes) => keySlot(taggedCommand("p", ["GET", bytes])[1]);
    assert.equal(storedSlot(temporaryName(key, storedSlot(key))), storedSlot(key), name);
  }
});

test("importRdb() stores a key of half the memory limit durably, and replicates it", async (t) => {
  const file = fileOf((db) => (addSmallKeys(db, 200), addLargeKey(db, "hash", 8 * MB)));
  const options = () => ({ ...LIMITS, storage: files(join(directory, "durable")) });
  const db = await open(options());
  db.call("CONFIG", "SET", "appendonly", "yes", "repl-diskless-sync-delay", 0);
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close().finally(() => db.close()));
  const replica = await open({ ...LIMITS, replicaOf: `redis://127.0.0.1:${listener.port}` });
  t.after(() => replica.close());
  await importRdb(db, file);
  db.set("later", "1");
  await until(() => replica.info("keyspace").includes("keys=202,"));
  const expected = snapshotOf(db);
  assert.equal(expected.keys.size, 202);
  assert.deepEqual(snapshotOf(replica), expected);
  assert.equal(field(db, "aof_enabled"), 1);
  await db.close();
  const reopened = await open(options());
  t.after(() => reopened.close());
  assert.deepEqual(snapshotOf(reopened), expected);
});

test("importRdb() does not hold a large append-only file in the log, and has saved it when it returns", async (t) => {
  const noise = large.noiseSource();
  const file = encodeCommands(Array.from({ length: 9000 }, () => ["RPUSH", "list", noise()]));
  const db = await open({ ...LIMITS, storage: files(join(directory, "logged")) });
  t.after(() => db.close());
  db.call("CONFIG", "SET", "appendonly", "yes");
  await db.durable();
  importRdbSync(db, file);
  const fields = ["aof_enabled", "aof_rewrite_in_progress", "aof_rewrite_scheduled", "evicted_keys"];
  assert.deepEqual([db.llen("list"), ...fields.map((name) => field(db, name))], [9000, 1, 0, 0, 0]);
});

test("the commands restore and back up keys of every type, over TCP and in a directory", async (t) => {
  const [sample, rdb, aof, store] = ["sample.rdb", "a.rdb", "a.aof", "store"].map((name) => join(directory, name));
  const fill = (db) => {
    addSmallKeys(db, 100);
    for (const type of TYPES) addLargeKey(db, type, (type === "hash" ? 5 : 0.55) * MB);
    db.pexpireat("set", FAR_FUTURE);
  };
  writeFileSync(sample, fileOf(fill));
  const expected = stateOfFile(sample);
  const db = opened(t, LIMITS);
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close());
  await succeeds("import", sample, "-p", listener.port);
  await succeeds("import", sample, "-p", listener.port, "--replace");
  await succeeds("export", aof, "--aof", "-p", listener.port);
  assert.equal(field(db, "evicted_keys"), 0);

  // A replaced value and its successor must both fit below `memoryLimit`, but not below `maxmemory`.
  const copy = opened(t, { ...LIMITS, memoryLimit: "24mb" });
  await importRdb(copy, readFileSync(aof));
  assert.deepEqual(snapshotOf(copy), expected);
  await importRdb(copy, readFileSync(sample), { replace: true });
  assert.deepEqual(snapshotOf(copy), expected);
  assert.equal(field(copy, "evicted_keys"), 0);

  const stored = await open({ storage: files(store) });
  stored.set("hash", "previous");
  await stored.close();
  await succeeds("import", sample, "--storage", store, "--replace");
  await succeeds("export", rdb, "--storage", store);
  assert.deepEqual(stateOfFile(rdb), expected);
});

test("import --replace deletes the previous value first only if the new one then fits", async (t) => {
  const db = opened(t, { memoryLimit: "32mb" });
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close());
  const importOf = (count, letter) => {
    const file = join(directory, "replace.rdb");
    const fill = (source) => {
      for (let page = 0; page < count; page++) source.hset("pages", `page:${page}`, letter.repeat(100_000));
    };
    writeFileSync(file, fileOf(fill));
    return ["import", file, "-p", listener.port, "--replace"];
  };
  const state = () => [db.dbsize(), db.hlen("pages"), db.hget("pages", "page:0")[0]];
  await succeeds(...importOf(160, "a"));
  await succeeds(...importOf(170, "b"));
  assert.deepEqual(state(), [1, 170, "b"]);

  await fails(/OOM.* The key is unchanged/, ...importOf(320, "c"));
  assert.deepEqual(state(), [1, 170, "b"]);

  db.call("CONFIG", "SET", "maxmemory", "20mb", "maxmemory-policy", "volatile-lru");
  db.set("session", "1", { ex: 3600 });
  await fails(/OOM.* The key is unchanged/, ...importOf(170, "d"));
  assert.deepEqual(state(), [2, 170, "b"]);
});

test("MIGRATE refuses a value that does not fit, without evicting or connecting", async (t) => {
  let connections = 0;
  const target = createServer((socket) => (connections++, socket.destroy())).listen(0, "127.0.0.1");
  await once(target, "listening");
  t.after(() => target.close());
  const db = opened(t, LIMITS);
  addSmallKeys(db, 500);
  addLargeKey(db, "set", 8 * MB);
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close());
  const socket = connect(listener.port, "127.0.0.1");
  t.after(() => socket.destroy());
  socket.write(`MIGRATE 127.0.0.1 ${target.address().port} "" 0 5000 KEYS key:0 set\r\n`);
  assert.match(String((await once(socket, "data"))[0]), /^-OOM/);
  assert.deepEqual([db.dbsize(), connections], [501, 0]);
});
