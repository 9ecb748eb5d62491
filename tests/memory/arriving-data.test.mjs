// Data that fits below `maxmemory` must arrive complete. The buffers that carry it are no reason to evict or refuse keys.
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { exportRdb, importRdb } from "../../dist/rdb.js";
import { memory } from "../../dist/storage/memory.js";
import { Migration } from "./support/migration.mjs";
import { assertState, stateOf } from "./support/state.mjs";
import { noise } from "./support/values.mjs";

const MAXMEMORY = 8 << 20;
const LARGE = 3_800_000;
const SMALL_KEYS = 3_300;

/** Incompressible text, so that it is as large in transit as in memory. */
const text = (id, size) => noise(id, size / 2).toString("hex");

/** Commands that replace the key with one that has a single large element. */
const WRITES = {
  string: (key, value) => ["SET", key, value],
  hash: (key, value) => ["HSET", key, "field", value],
  list: (key, value) => ["RPUSH", key, value],
  set: (key, value) => ["SADD", key, value],
  "sorted set": (key, value) => ["ZADD", key, 1, value],
  stream: (key, value) => ["XADD", key, "*", "field", value],
  JSON: (key, value) => ["JSON.SET", key, "$", `"${value}"`],
};

async function openCache(t, policy) {
  const config = { maxmemory: MAXMEMORY, "maxmemory-policy": policy, "enable-debug-command": "yes" };
  const db = await open({ memoryLimit: "48mb", storage: memory(), config });
  t.after(() => db.close());
  return db;
}

/** A database that is nine tenths full, and a function that replaces its large key. */
async function openSource(t, type, key) {
  const db = await open({ config: { "enable-debug-command": "yes" } });
  t.after(() => db.close());
  const overwrite = (version) => {
    db.del(key);
    db.call(...WRITES[type](key, text(version, LARGE)));
  };
  overwrite(0);
  for (let at = 0; at < SMALL_KEYS; at++) db.set(`key:${at}`, text(at, 1_000));
  return { db, overwrite };
}

for (const [type, policy] of [...Object.keys(WRITES).map((type) => [type, "allkeys-auto"]), ["hash", "noeviction"]]) {
  test(`slot migration under ${policy} keeps every key while a large ${type} is sent again`, async (t) => {
    const { db: source, overwrite } = await openSource(t, type, "large");
    const target = await openCache(t, policy);
    const migration = new Migration(source, target);
    for (let round = 0; round < 3; round++) {
      if (round > 0) overwrite(round);
      do migration.transfer();
      while (!migration.isCaughtUp);
    }
    migration.commit();
    assertState(target, stateOf(source));
  });
}

for (const [name, clientOf] of [
  ["an import", (db) => db],
  ["an async client's import", (db) => db.asyncClient()],
]) {
  test(`${name} keeps every key beside a large hash`, async (t) => {
    // A file lists keys by segment, and this one is in the last.
    const { db: source } = await openSource(t, "hash", "large:411");
    const target = await openCache(t, "allkeys-auto");
    await importRdb(clientOf(target), exportRdb(source));
    assertState(target, stateOf(source));
  });
}
