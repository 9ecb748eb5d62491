// @ts-check
// Imports into a database that has an eviction policy and is too small for the file.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { openSync } from "../../../dist/platform/node.js";
import { exportRdb, importParts, importRdbSync } from "../../../dist/rdb.js";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { infoField, MB, noiseSource } from "./large-keys.mjs";
import { Raw, startServer } from "../../clients/_server.mjs";

const KEYS = Array.from({ length: 12 }, (_, at) => `list:${at}`);
const LENGTH = 500;
const EVICTING = { config: { maxmemory: 3 * MB, "maxmemory-policy": "allkeys-lru" } };

const noise = noiseSource();
/** Encodes `count` rounds of commands. Each round appends 1 KB to every key. */
const rounds = (/** @type {number} */ count) =>
  encodeCommands(Array.from({ length: count }, () => KEYS.map((key) => ["RPUSH", key, noise(1024)])).flat());

const [head, tail] = [rounds(LENGTH - 1), rounds(1)];
const log = Buffer.concat([head, tail]);

/** @param {Uint8Array} file */
function toRdb(file) {
  const db = openSync();
  importRdbSync(db, file);
  const rdb = Buffer.concat([...exportRdb(db)]);
  db.close();
  return rdb;
}

const base = toRdb(head);

/** @param {import("node:test").TestContext} t @param {Parameters<typeof openSync>[0]} options */
function opened(t, options) {
  const db = openSync(options);
  t.after(() => db.close());
  return db;
}

for (const [kind, parts] of Object.entries({
  "an RDB file": [toRdb(log)],
  "an AOF": [log],
  "a multi-part AOF": [base, tail],
}))
  test(`${kind} that exceeds maxmemory leaves each key complete or evicted`, async (t) => {
    const db = opened(t, EVICTING);
    await importParts(db, parts);
    assert.deepEqual(new Set(KEYS.map((key) => db.llen(key))), new Set([0, LENGTH]));
    assert.equal(infoField(db.info("memory"), "maxmemory"), 3 * MB);
    assert.ok(infoField(db.info("memory"), "used_memory") < 3.5 * MB);
  });

for (const [kind, file, options, message] of /** @type {const} */ ([
  ["exceeds memoryLimit", log, { memoryLimit: "5mb", ...EVICTING }, /does not fit in memory.*memoryLimit/],
  ["has a preamble that exceeds maxmemory", Buffer.concat([base, tail]), EVICTING, /does not fit in memory.*maxmemory/],
  [
    "has too few keys that may be evicted",
    log,
    { config: { ...EVICTING.config, "maxmemory-policy": "volatile-lru" } },
    /cannot evict exceed maxmemory/,
  ],
  ["is corrupt", Buffer.concat([tail, Buffer.from("?")]), EVICTING, /expected RDB data or a command/],
]))
  test(`an AOF that ${kind} is refused, and the database is as before`, (t) => {
    const db = opened(t, options);
    assert.throws(() => importRdbSync(db, file), { name: "ImportError", message });
    assert.deepEqual([db.dbsize(), infoField(db.info("memory"), "maxmemory")], [0, 3 * MB]);
    importRdbSync(db, tail);
    assert.equal(db.dbsize(), KEYS.length);
  });

test("a server that starts with a preamble above maxmemory has no incomplete keys", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-import-"));
  writeFileSync(join(directory, "appendonly.aof"), Buffer.concat([base, tail]));
  const limits = Object.entries(EVICTING.config).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const server = await startServer({ args: ["--dir", directory, ...limits] });
  t.after(() => server.stop().then(() => rmSync(directory, { recursive: true })));
  const client = await Raw.open(server.port);
  t.after(() => client.close());
  for (const key of KEYS) assert.ok([0, LENGTH].includes(await client.call("LLEN", key)), key);
  assert.deepEqual(await client.call("CONFIG", "GET", "maxmemory"), ["maxmemory", String(3 * MB)]);
});
