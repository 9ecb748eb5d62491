// `cachelet serve --maxstorage` with more data than memory: a crash, a replica, and an export of its directory.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { importRdbSync } from "../../dist/rdb.js";
import { snapshotOf, succeeds } from "../persistence/backup/transfer.mjs";
import { Raw, startServer } from "../clients/_server.mjs";
import { until } from "../support/wait.mjs";

const root = mkdtempSync(join(tmpdir(), "cachelet-maxstorage-"));
const servers = [];
after(async () => {
  await Promise.all(servers.map((server) => server.stop("SIGKILL")));
  rmSync(root, { recursive: true, force: true });
});

/** 12 MB. */
const expected = new Map(Array.from({ length: 300 }, (_, at) => [`key:${at}`, randomBytes(20_000).toString("hex")]));

async function serve(name, ...args) {
  const limits = ["--maxstorage", "1gb", "--maxmemory", "4mb"];
  const server = await startServer({
    args: [...limits, "--storage", join(root, name), "--appendonly", "yes", ...args],
  });
  servers.push(server);
  const client = await Raw.open(server.port);
  await until("the data is loaded", async () => (await client.call("PING")) === "PONG");
  return { ...server, call: (...command) => client.call(...command) };
}

async function checkAll(db) {
  assert.equal(await db.call("DBSIZE"), expected.size);
  for (const [key, value] of expected) assert.ok((await db.call("GET", key)) === value, key);
}

async function change(server, first) {
  const [overwritten, appended, deleted] = [0, 1, 2].map((at) => `key:${first + at}`);
  expected.set(overwritten, "x".repeat(40_000)).set(appended, `${expected.get(appended)}more`);
  expected.delete(deleted);
  assert.equal(await server.call("SET", overwritten, expected.get(overwritten)), "OK");
  assert.equal(await server.call("APPEND", appended, "more"), 40_004);
  assert.equal(await server.call("DEL", deleted), 1);
}

let master;

test("acknowledged writes survive kill -9", async () => {
  const first = await serve("master", "--appendfsync", "always");
  await Promise.all(Array.from(expected, (entry) => first.call("SET", ...entry)));
  await change(first, 297);
  await first.stop("SIGKILL");
  master = await serve("master", "--repl-diskless-sync-delay", "0");
  await checkAll(master);
});

test("a replica receives the values, and stores them itself", async () => {
  const replica = await serve("replica", "--replicaof", "127.0.0.1", String(master.port));
  await until("the replica is in sync", async () => /master_link_status:up/.test(await replica.call("INFO")));
  await change(master, 0);
  assert.equal(await master.call("WAIT", 1, 30_000), 1);
  await checkAll(replica);
  assert.ok(/stored_values_bytes:(\d+)/.exec(await replica.call("INFO"))[1] > 7_000_000);
});

test("cachelet export reads the directory of a killed server, and leaves it unchanged", async () => {
  assert.equal((await master.call("WAITAOF", 1, 0, 30_000))[0], 1);
  await master.stop("SIGKILL");
  const [directory, file] = [join(root, "master"), join(root, "backup.rdb")];
  const before = snapshotOf(directory);
  await succeeds("export", file, "--storage", directory);
  assert.deepEqual(snapshotOf(directory), before);
  const db = openSync();
  importRdbSync(db, readFileSync(file));
  await checkAll(db);
  await db.close();
});
