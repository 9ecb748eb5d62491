// Replacing a large value in a full cache takes several temporary copies. They must not displace the other keys.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";

const LIMIT = 24 << 20;
const SMALL = 1000;
const text = (version, size) => String(version).padStart(size, "m");

function transaction(db, ...commands) {
  for (const command of [["MULTI"], ...commands]) db.call(...command);
  for (const reply of db.call("EXEC")) assert.ok(!(reply instanceof Error), reply);
}

const get = (db) => db.get("large");
const hget = (db) => db.hget("large", "field");

/** How to write the large value and how to read it. */
const WRITES = {
  SET: [(db, value) => db.set("large", value), get],
  MSET: [(db, value) => db.call("MSET", "small", 1, "large", value), get],
  "SET KEEPTTL": [(db, value) => db.set("large", value, "KEEPTTL"), get],
  "SET in MULTI": [(db, value) => transaction(db, ["SET", "large", value], ["EXPIRE", "large", 100]), get],
  HSET: [(db, value) => db.hset("large", "field", value), hget],
  "HSET in MULTI": [(db, value) => transaction(db, ["HSET", "large", "field", value], ["SET", "small", 1]), hget],
  HSETEX: [(db, value) => db.call("HSETEX", "large", "EX", 100, "FIELDS", 2, "field", value, "other", 1), hget],
  LSET: [
    (db, value) => (db.exists("large") ? db.lset("large", 0, value) : db.rpush("large", value)),
    (db) => db.lindex("large", 0),
  ],
  XADD: [
    (db, value) => db.call("XADD", "large", "MAXLEN", 1, "*", "field", value, "other", 1),
    (db) => db.call("XRANGE", "large", "-", "+")[0][1][1],
  ],
  "XADD IDMP": [
    (db, value) => db.call("XADD", "large", "IDMP", "producer", value.slice(-2), "MAXLEN", 1, "*", "field", value),
    (db) => db.call("XRANGE", "large", "-", "+")[0][1][1],
  ],
  "JSON.SET": [
    (db, value) => db.call("JSON.SET", "large", "$", `"${value}"`),
    (db) => JSON.parse(db.call("JSON.GET", "large")),
  ],
};

async function openCache(t, storage, more) {
  const config = { maxmemory: LIMIT / 2, "maxmemory-policy": "allkeys-lfu", ...more };
  const db = await open({ memoryLimit: LIMIT, seed: 1, now: () => 1e12, storage, config });
  t.after(() => db.close());
  return db;
}

/** Fills the cache around the large key, and returns the number of keys. */
function fill(db) {
  for (let at = 0; at < 14_000; at++) {
    db.set(`key:${at}`, text(at, SMALL));
    db.touch("large");
  }
  return db.dbsize();
}

/** Overwrites the value three times, and checks how many bytes of other keys that evicts. */
function checkOverwrites(db, name, size, maxEvicted) {
  const [write, read] = WRITES[name];
  write(db, text(0, size));
  const keys = fill(db);
  for (const version of [1, 2, 3]) write(db, text(version, size));
  assert.ok((keys - db.dbsize()) * SMALL < maxEvicted, `${db.dbsize()} of ${keys} keys are left`);
  assert.ok(read(db) === text(3, size));
}

for (const [name, [, read]] of Object.entries(WRITES)) {
  test(`${name} of a ninth of the limit evicts almost nothing`, async (t) => {
    checkOverwrites(await openCache(t, memory()), name, LIMIT / 9, LIMIT / 100);
  });

  test(`${name} of nearly a sixth of the limit evicts less than its size, and survives a restart`, async (t) => {
    const [storage, size] = [memory(), 0.15 * LIMIT];
    const db = await openCache(t, storage);
    checkOverwrites(db, name, size, /^M?SET$/.test(name) ? LIMIT / 100 : size);
    await db.close();
    assert.ok(read(await openCache(t, storage)) === text(3, size));
  });
}

for (const name of ["SET in MULTI", "HSET", "HSETEX", "XADD"]) {
  test(`${name} evicts the old value first if the new one has no room beside it`, async (t) => {
    checkOverwrites(await openCache(t), name, 0.28 * LIMIT, LIMIT / 100);
  });
}

test("nothing is evicted for a script that could not store its argument", async (t) => {
  const [db, size] = [await openCache(t), LIMIT / 5];
  db.set("large", text(0, size));
  const keys = fill(db);
  const script = "return redis.call('SET', KEYS[1], ARGV[1])";
  assert.throws(() => db.call("EVAL", script, 1, "large", text(1, size)), /OOM/);
  assert.ok(db.dbsize() > 0.99 * keys, `${db.dbsize()} of ${keys} keys are left`);
  assert.ok(get(db) === text(0, size));
});

/** Runs a command, and returns false if it lacked memory. */
function attempt(db, ...command) {
  try {
    db.call(...command);
    return true;
  } catch (error) {
    assert.match(error.message, /^OOM/);
    return false;
  }
}

test("the copies of a write that has many steps evict about a fifth of the limit at most", async (t) => {
  const script = "return redis.call('XADD', KEYS[1], 'IDMPAUTO', 'producer', 'MAXLEN', 1, '*', 'field', ARGV[1])";
  for (const share of [0.07, 0.08, 0.09, 0.1]) {
    const db = await openCache(t, memory());
    const write = (version) => attempt(db, "EVAL", script, 1, "large", text(version, share * LIMIT));
    assert.ok(write(0));
    const keys = fill(db);
    for (const version of [1, 2, 3]) write(version);
    assert.ok((keys - db.dbsize()) * SMALL < 0.22 * LIMIT, `${share}: ${db.dbsize()} of ${keys} keys are left`);
  }
});

test("loading a stream of large entries from storage never stops the engine", async (t) => {
  for (const first of [7, 8, 9, 10]) {
    const db = await openCache(t, memory(), { maxstorage: 2 * LIMIT, "maxmemory-policy": "noeviction" });
    for (let at = 0; at < 10_000; at++) db.set(`key:${at}`, text(at, 500));
    let added = 0;
    for (const parts of [first, 7, 10, 14, 11, 10, 14, 2]) {
      if (attempt(db, "XADD", "large", "MAXLEN", 3, "*", "field", text(parts, (parts * LIMIT) / 96))) added++;
      await db.durable();
    }
    assert.ok(added >= 3);
    assert.equal(db.xlen("large"), 3);
  }
});
