// Commands on a very large string beside other keys, most of them at a quarter of a Worker's limits.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";

const SESSIONS = 2250;

/** A value that takes as much of this heap as `megabytes` take of a Worker's. */
const value = (letter, megabytes) => letter.repeat(megabytes << 18);

async function openCache(t, key, megabytes) {
  const config = { maxmemory: "12mb", "maxmemory-policy": "allkeys-lru", appendfsync: "always" };
  const db = await open({ storage: memory(), memoryLimit: "24mb", seed: 1, now: () => 1e12, config });
  t.after(() => db.close());
  for (let at = 0; at < SESSIONS; at++) db.set(`session:${at}`, "x".repeat(1000), "EX", 3600);
  db.set(key, value("o", megabytes), "EX", 9999);
  await db.durable();
  return db;
}

/** Returns the reply to SET, or "OOM". */
function trySet(db, ...args) {
  try {
    return db.call("SET", ...args);
  } catch (error) {
    assert.match(error.message, /OOM|out of memory/);
    return "OOM";
  }
}

test("SET evicts nothing for a copy that it does not make", async (t) => {
  for (const options of [[], ["EX", 5], ["XX", "KEEPTTL"]]) {
    const db = await openCache(t, "page", 14);
    assert.equal(trySet(db, "page", value("n", 18), ...options), "OK");
    assert.equal(db.dbsize(), SESSIONS + 1);
  }
});

test("a conditional SET does not evict the key that it examines", async (t) => {
  for (const oldSize of [14, 20, 24]) {
    for (const size of [15, 17, 20, 22]) {
      const db = await openCache(t, "page", oldSize);
      assert.notEqual(trySet(db, "page", value("n", size), "NX"), "OK");
      assert.notEqual(trySet(db, "page", value("n", size), "XX", "KEEPTTL"), null);
      assert.equal(db.ttl("page"), 9999);
    }
  }
});

test("SET succeeds if it evicts, also when a recently used value is in its way", async (t) => {
  const replies = new Set();
  for (const key of ["page", "other"]) {
    for (const [oldSize, newSize] of [
      [14, 22],
      [17, 22],
      [20, 20],
      [20, 22],
      [24, 18],
      [24, 22],
      [20, 26],
    ]) {
      const db = await openCache(t, key, oldSize);
      const reply = trySet(db, "page", value("n", newSize));
      replies.add(reply);
      if (reply === "OOM") assert.equal(db.dbsize(), SESSIONS + 1, `${key}, ${oldSize} MB and ${newSize} MB`);
    }
  }
  assert.deepEqual([...replies].sort(), ["OK", "OOM"]);
});

test("GETEX with an invalid time evicts nothing for its reply", async (t) => {
  const config = { "maxmemory-policy": "volatile-lru" };
  const db = await open({ memoryLimit: "16mb", seed: 1, now: () => 1e12, config });
  t.after(() => db.close());
  db.setrange("page", 2 << 20, "x");
  for (let at = 0; at < 20_000; at++) db.set(`session:${at}`, "x".repeat(1000), "EX", 3600);
  const keys = db.dbsize();
  assert.throws(() => db.call("GETEX", "page", "PX", "abc"), /not an integer/);
  assert.equal(db.dbsize(), keys);
  assert.equal(db.call("GETEX", "page", "PX", 100).length, (2 << 20) + 1);
  assert.ok(db.dbsize() < keys);
});
