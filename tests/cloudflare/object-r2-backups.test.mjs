// The backups that Durable Objects and clusters write to R2, in workerd.
// needs: redis-server
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { gunzipSync } from "node:zlib";
import { parseInfo } from "../../dist/redis-files/dump.js";
import { folder, loaded } from "../clients/_redis.mjs";
import { addLargeKey, addSmallKeys, fileOf, MB, stateOfFile, TYPES } from "../persistence/backup/large-keys.mjs";
import { sampleFile, summaryOf } from "../persistence/backup/transfer.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const path = JSON.stringify(join(import.meta.dirname, "backup-worker.mjs"));
const worker = startWorker(await bundleWorker(`export * from ${path}; export { default } from ${path};`), {
  durableObjects: { STATE: "State", OTHER: "Other" },
  r2Buckets: ["BACKUPS"],
  compatibilityFlags: ["experimental"],
  production: { plan: "free" },
});
after(() => worker.dispose());

async function request(query, body) {
  const response = await fetch(new URL(query, await worker.ready), { method: "POST", body });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

const ask = async (...args) => (await request("/", JSON.stringify(args))).json();
const download = async (key) => Buffer.from(await (await request(`/?file=${key}`)).arrayBuffer());

/** The backup fields of INFO, once they pass `isReady`. The object may be restarting. */
const infoWhen = (name, isReady) =>
  until(
    `the backup of ${name}`,
    async () => {
      const info = Object.fromEntries(parseInfo(await ask("call", name, "INFO", "persistence").catch(() => "")));
      return info.backup_last_status && isReady(info) && info;
    },
    { timeoutMs: 120_000, intervalMs: 100 },
  );

const nextBackup = (name, previous = "") =>
  infoWhen(name, (info) => info.backup_last_key > previous && info.backup_last_status === "ok");

/** Fills a database, and then deploys a class with backups. Returns the first backup. */
async function backUp(name, file, { beforehand, ...setup } = {}) {
  await ask("setUp", name, setup);
  await request(`/?import=${name}`, file);
  await beforehand?.();
  await ask("setUp", name, { backup: {} });
  const shards = Array.from({ length: setup.shards }, (_, shard) => `${name}:${shard}`);
  const restart = () => ask("restart", ...(setup.shards ? [...shards, `${name}:map`] : [name]));
  await restart();
  const info = await infoWhen(name, (info) => info.backup_last_key !== "" || info.backup_last_status === "err");
  assert.equal(info.backup_last_error, "");
  assert.deepEqual(await ask("list", `${name}-`), [info.backup_last_key]);
  const bytes = await download(info.backup_last_key);
  assert.equal(info.backup_last_bytes, String(bytes.length));
  // This frees the engines' memory for the next test.
  await restart();
  return bytes;
}

/** The number of keys that redis-server loads, after redis-check-rdb has accepted the file. */
async function keysInRedis(bytes) {
  const file = join(folder(), "backup.rdb");
  writeFileSync(file, bytes);
  return (await loaded(file)).size;
}

const maxstorage = { maxstorage: "1gb" };

for (const [name, config] of Object.entries({ memory: {}, storage: maxstorage })) {
  test(`small and large keys of every type and database, in ${name}`, async () => {
    const file = sampleFile(3_000, (db) => {
      for (const type of TYPES)
        for (const bytes of [2_000, 20_000, 600_000]) addLargeKey(db, type, bytes, type + bytes);
      // Sampling underestimates this hash.
      for (let field = 0; field < 5_000; field++) db.hset("uneven", { [field]: field === 77 ? "x".repeat(MB) : "" });
      db.set("\0\n", Uint8Array.of(0, 255));
      db.set("long".repeat(150_000), "name");
      db.swapdb(0, 5);
      addSmallKeys(db, 1_500, "{one tag}");
    });
    const beforehand = () => config.maxstorage && ask("call", name, "DEBUG", "UNLOAD-KEYS");
    const backup = await backUp(name, file, { config, beforehand });
    assert.deepEqual(summaryOf(backup), summaryOf(file));
    assert.deepEqual(stateOfFile(backup), stateOfFile(file));
  });
}

test("a backup continues after restarts and errors, also inside a large key that is being written", async () => {
  const addKeys = (db) => (addSmallKeys(db, 12_000), addLargeKey(db, "zset", 12 * MB, "board"));
  const write = {
    commands: [
      ["ZADD", "board", "XX", "GT", -1, "none"],
      ["SET", "new", 1],
      ["DEL", "new"],
    ],
  };
  const faults = {
    uploadPart: ["restart", write, "error", write, "restart", "lost reply", write],
    put: [undefined, undefined, "lost reply"],
    complete: ["lost reply"],
  };
  const file = fileOf(addKeys);
  const backup = await backUp("restarts", file, { config: maxstorage, faults });
  assert.deepEqual(summaryOf(backup), summaryOf(file));
  assert.equal(await keysInRedis(backup), 12_001);
  const calls = await ask("calls", "restarts");
  assert.deepEqual([calls.createMultipartUpload, calls.complete], [1, 1]);
});

test("a cluster that grows, restarts its map and shrinks during a backup has each key once", async () => {
  const file = sampleFile(1, (db) => (addSmallKeys(db, 26_000), addLargeKey(db, "list", 2 * MB)));
  const faults = { uploadPart: [{ reshard: 5 }, undefined, "restart", { reshard: 2 }] };
  const backup = await backUp("resized", file, { shards: 1, config: maxstorage, faults });
  assert.deepEqual(summaryOf(backup), summaryOf(file));
  await until(async () => !(await ask("status", "resized")).isBusy);
  assert.equal((await ask("status", "resized")).shards.length, 2);
});

test("a backup wakes many shards within the limits on subrequests and their depth", async () => {
  const file = sampleFile(500);
  const backup = await backUp("wide", file, { shards: 24 });
  assert.deepEqual(summaryOf(backup), summaryOf(file));
  assert.equal(await keysInRedis(backup), 500);
  assert.deepEqual(await ask("calls", "wide"), { get: 1, list: 2, put: 1, delete: 1 });
  assert.equal((await ask("method", "wide:1", "storage")).alarm, null);
});

test("a backup continues from a status and a checkpoint in format 1", async () => {
  const example = (name) => readFileSync(join(import.meta.dirname, "../released/backup-1", name));
  await ask("setUp", "released", {});
  await ask("call", "released", "MSET", ...Array.from({ length: 2_000 }, (_, n) => [`key:${n}`, "new"]).flat());
  await ask("method", "released", "sql", "STATE", String(example("status.sql")));
  await ask("put", "example/in-progress", [...gunzipSync(example("in-progress.gz"))]);
  await ask("setUp", "released", { backup: {} });
  await ask("restart", "released");
  await nextBackup("released");
  const backup = await download("example/2027-01-05T00-12-34Z.rdb");
  assert.equal(await keysInRedis(backup), 2_000);
  assert.equal(backup.toString("latin1").match(/key:\d+.new/gs).length, 2_000 - 397);
});

describe("schedules and failures", { concurrency: true }, () => {
  test("only the database's own oldest backups are deleted, and none after a failure", async () => {
    await ask("setUp", "kept", { backup: { interval: "1s" } });
    await ask("method", "kept", "call", "OTHER", "SET", "a", "other");
    await ask("call", "kept", "SET", "a", 1);
    const first = (await nextBackup("kept")).backup_last_key;
    const prefix = first.slice(0, first.indexOf("/") + 1);
    const foreign = ["2001-01-01.rdb", "copy/2001-01-01T00-00-00Z.rdb"].map((name) => prefix + name);
    for (const key of foreign) await ask("put", key);
    const own = async () => (await ask("list", prefix)).filter((key) => !foreign.includes(key));
    await until("the first backup is deleted", async () => !(await own()).includes(first));

    await ask("setUp", "kept", { always: { put: "error" } });
    const failed = await infoWhen("kept", (info) => info.backup_last_status === "err");
    assert.equal(failed.backup_last_error, "put failed on purpose");
    const left = await own();
    assert.deepEqual([left.length, left[1]], [2, failed.backup_last_key]);
    assert.ok((await ask("logs")).some((line) => line.includes(`${prefix} failed`) && line.includes("on purpose")));
    await ask("restart", "kept");
    assert.equal((await infoWhen("kept", () => true)).backup_last_status, "err");

    await ask("setUp", "kept", { always: {} });
    assert.equal((await nextBackup("kept", failed.backup_last_key)).backup_last_error, "");
    const all = await ask("list", "kept-");
    assert.equal(all.filter((key) => foreign.includes(key)).length, 2);
    assert.equal(all.filter((key) => !key.startsWith(prefix)).length, 2, "the other class has its own backups");
    await ask("call", "kept", "FLUSHALL");
    await ask("method", "kept", "call", "OTHER", "FLUSHALL");
  });

  test("a backup that keeps restarting its object fails, and the next one removes its parts", async () => {
    await ask("setUp", "crashing", { config: maxstorage });
    await request(
      "/?import=crashing",
      fileOf((db) => addLargeKey(db, "list", 6 * MB)),
    );
    await ask("setUp", "crashing", { backup: { interval: "1s" }, always: { uploadPart: "restart" } });
    await ask("restart", "crashing");
    const failed = await infoWhen("crashing", (info) => info.backup_last_status === "err");
    assert.deepEqual([failed.backup_last_error, failed.backup_last_key], ["the object kept restarting", ""]);
    assert.deepEqual(
      (await ask("list", "crashing-")).filter((key) => key.endsWith(".rdb")),
      [],
    );
    await ask("setUp", "crashing", { always: {} });
    await nextBackup("crashing");
    await ask("call", "crashing", "FLUSHALL");
    const { abort, createMultipartUpload, complete } = await ask("calls", "crashing");
    assert.ok(abort > 0 && createMultipartUpload - abort - complete <= 1, "only a running backup has parts");
  });

  test("without its binding, a cluster works, and INFO names the cause", async () => {
    await ask("setUp", "unbound", { backup: {}, hasNoBucket: true, shards: 2 });
    assert.equal(await ask("call", "unbound", "SET", "a", 1), "OK");
    const info = await infoWhen("unbound", ({ backup_last_status }) => backup_last_status === "err");
    assert.match(info.backup_last_error, /not an R2 binding/);
  });

  test("a call to R2 that never returns is repeated", async () => {
    await ask("setUp", "hanging", { backup: {}, faults: { put: ["hang"] } });
    await ask("call", "hanging", "SET", "a", 1);
    await nextBackup("hanging");
    assert.equal((await ask("calls", "hanging")).put, 2);
  });

  test("a cluster that has been flushed keeps its backups", async () => {
    await ask("setUp", "flushed", { backup: { interval: "1s", keep: 1 }, shards: 2 });
    await ask("call", "flushed", "SET", "a", 1);
    await nextBackup("flushed");
    await ask("call", "flushed", "FLUSHALL");
    const { get } = await ask("calls", "flushed");
    await until("three more backups have begun", async () => (await ask("calls", "flushed")).get >= get + 3);
    const [file, ...others] = await ask("list", "flushed-");
    assert.deepEqual([summaryOf(await download(file)).keys, others], [1, []]);
    await ask("setUp", "flushed", { backup: undefined });
    await ask("restart", "flushed:map");
  });

  test("invalid options are refused by name", async () => {
    for (const backup of [
      { keep: 0 },
      { keep: "7" },
      { interval: 86_400 },
      { interval: "1 day" },
      { interval: "0s" },
    ]) {
      const name = crypto.randomUUID();
      await ask("setUp", name, { backup });
      await assert.rejects(ask("call", name, "PING"), new RegExp(`cacheletBackup\\.${Object.keys(backup)} must be`));
    }
  });

  test("an object without keys stores nothing, does not wake, and keeps its backups", async () => {
    await ask("setUp", "empty", { backup: { interval: "1s", keep: 1 } });
    await ask("call", "empty", "GET", "a");
    assert.deepEqual(await ask("method", "empty", "storage"), { alarm: null, tables: 0 });
    let last = "";
    for (const empty of [
      ["call", "empty", "FLUSHALL"],
      ["method", "empty", "deleteAll"],
    ]) {
      await ask("call", "empty", "SET", "a", 1);
      await nextBackup("empty", last);
      await ask(...empty);
      await until("no alarm is left", async () => (await ask("method", "empty", "storage")).alarm === null);
      last = (await infoWhen("empty", (info) => info.backup_in_progress === "0")).backup_last_key;
      assert.deepEqual(await ask("list", "empty-"), [last]);
    }
  });

  test("an object whose SQLite is full is backed up", async () => {
    await ask("setUp", "full", { backup: {} });
    await ask("method", "full", "storeLastKey");
    assert.equal(summaryOf(await download((await nextBackup("full")).backup_last_key)).keys, 1);
    assert.ok((await ask("logs")).some((line) => /status of backups lasts only.*SQLITE_FULL/.test(line)));
  });

  test("an object that has lost its status does not repeat the period's backup", async () => {
    await ask("setUp", "restored", { backup: {} });
    await ask("call", "restored", "SET", "a", 1);
    const { backup_last_key } = await nextBackup("restored");
    await ask("method", "restored", "deleteAll");
    await ask("restart", "restored");
    await ask("call", "restored", "SET", "a", 2);
    assert.equal((await nextBackup("restored")).backup_last_key, backup_last_key);
    assert.equal((await ask("calls", "restored")).put, 1);
  });
});
