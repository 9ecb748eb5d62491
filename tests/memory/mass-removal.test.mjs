// Many names are removed at once from a full database, and each removal is copied into the log and into events.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { open } from "../../dist/platform/node.js";
import { files } from "../../dist/storage/files.js";
import { attempt } from "../support/attempt.mjs";
import { MB, noise, range } from "./support/values.mjs";
import { sampledTest } from "./support/selection.mjs";

const test = sampledTest(/^keys with names/, /^recovery/, /^commands whose effects/, /^a replay/);

const POOL = noise(1, MB).toString("base64");
const nameOf = (index, length) => `${index}:${POOL.slice(index % 1000, (index % 1000) + length)}`;

/** A database in a directory, with a clock that the test moves. */
async function stored(t, options = {}) {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-removal-"));
  const state = { now: 1e12 };
  state.reopen = async (changes = {}) => {
    await state.db?.close();
    const config = { "notify-keyspace-events": "KEA" };
    const all = { memoryLimit: 16 * MB, seed: 1, now: () => state.now, config, ...options, ...changes };
    return (state.db = await open({ ...all, storage: files(directory) }));
  };
  t.after(async () => {
    await state.db.close();
    rmSync(directory, { recursive: true });
  });
  await state.reopen();
  return state;
}

/** Repeats a command until it is refused, and returns how often it was accepted. */
function repeat(db, commandOf) {
  let count = 0;
  while (attempt(db, ...commandOf(count))) count++;
  return count;
}

/** Fills the remaining memory with keys that do not expire, and returns their number. */
async function topUp(db) {
  await db.durable();
  return repeat(db, (index) => ["SET", `key:${index}`, "v".repeat(500 + (index % 7) * 300)]);
}

async function reclaim(state, expected) {
  for (let round = 0; round < 5000 && state.db.dbsize() > expected; round++) {
    state.now += 100;
    state.db.ping();
    await setImmediate();
  }
  assert.equal(state.db.dbsize(), expected);
  assert.equal((await state.reopen()).dbsize(), expected);
}

for (const [keyLength, fieldLength, batch] of [
  [1, 200, 100],
  [1, 100_000, 1],
  [5000, 100, 3000],
]) {
  test(`fields of ${fieldLength} bytes expire at once, under a key of ${keyLength} bytes`, async (t) => {
    const state = await stored(t);
    const [{ db }, key] = [state, nameOf(0, keyLength)];
    const pairs = (first) => range(batch, (at) => [nameOf(first + at, fieldLength), "1"]).flat();
    assert.ok(repeat(db, (index) => ["HSETEX", key, "PX", 1000, "FIELDS", batch, ...pairs(index * batch)]) > 10);
    const others = await topUp(db);
    state.now += 2000;
    assert.equal(db.call("HRANDFIELD", key), null);
    await reclaim(state, others);
  });
}

test("keys with names of 4,000 bytes expire at once", async (t) => {
  const state = await stored(t);
  const { db } = state;
  repeat(db, (index) => ["SET", nameOf(index, 4000), "1", "PX", 1000]);
  const others = await topUp(db);
  state.now += 2000;
  db.call("SCAN", 0, "COUNT", 100_000, "MATCH", "none");
  await reclaim(state, others);
});

test("eviction stays proportionate if the log takes back the memory of the names", async (t) => {
  const { db } = await stored(t);
  const count = repeat(db, (index) => ["SET", nameOf(index, 4000), "1"]);
  await db.durable();
  db.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
  for (let tries = 0; tries < 5 && !attempt(db, "SET", "large", "x".repeat(MB)); tries++) await db.durable();
  assert.equal(db.strlen("large"), MB);
  assert.ok(db.dbsize() > count / 2, `${db.dbsize()} of ${count} keys are left`);
  db.call("CONFIG", "SET", "maxmemory", "2mb");
  for (let round = 0; round < 1000 && db.dbsize() > 512; round++) await (db.set("small", "1"), db.durable());
  assert.ok(db.dbsize() <= 512);
});

test("recovery evicts keys with long names", async (t) => {
  const state = await stored(t, { memoryLimit: 32 * MB });
  const count = repeat(state.db, (index) => ["SET", nameOf(index, 100_000), "1"]);
  await state.db.asyncClient().save();
  const db = await state.reopen({ memoryLimit: 16 * MB, recover: "evict" });
  assert.ok(db.dbsize() > count / 8 && db.dbsize() < count / 2, `${db.dbsize()} of ${count} keys are left`);
});

test("commands whose effects repeat a long key or many groups are refused if those do not fit", async (t) => {
  const state = await stored(t);
  const [{ db }, hash] = [state, nameOf(0, 5000)];
  const [ids, pairs] = [range(3000, (at) => `${at + 1}-1`), range(3000, (at) => [`field:${at}`, "1"]).flat()];
  for (const id of ids) db.call("XADD", "stream", id, "field", "value");
  for (const group of range(20, (at) => `group:${at}`)) {
    db.call("XGROUP", "CREATE", "stream", group, 0);
    db.call("XREADGROUP", "GROUP", group, "consumer", "STREAMS", "stream", ">");
  }
  db.call("HSETEX", hash, "EX", 1000, "FIELDS", 3000, ...pairs);
  const others = await topUp(db);
  for (let index = 0; index < 1000; index++) db.del(`key:${index}`);
  assert.ok(!attempt(db, "HSETEX", hash, "KEEPTTL", "FIELDS", 3000, ...pairs));
  assert.ok(!attempt(db, "XDELEX", "stream", "DELREF", "IDS", ids.length, ...ids));
  assert.equal(db.xlen("stream"), ids.length);

  for (let index = 1000; index < others; index++) db.del(`key:${index}`);
  await db.asyncClient().save();
  db.call("XACKDEL", "stream", "group:3", "DELREF", "IDS", 1100, ...ids.slice(0, 1100));
  const reopened = await state.reopen();
  assert.equal(reopened.xlen("stream"), 1900);
  for (const group of ["group:3", "group:19"]) assert.equal(reopened.call("XPENDING", "stream", group)[0], 1900);
});

const KEYS = range(10_000, (at) => `wide:${at}`);
const WIDE_COMMANDS = {
  "MSET of new keys": { command: ["MSET", ...KEYS.flatMap((key) => [key, "1"])] },
  DEL: { setUp: (key) => ["SET", key, "1"], command: ["DEL", ...KEYS] },
  "MGET of missing keys": { command: ["MGET", ...KEYS] },
  "EXISTS of hashes with expired fields": {
    setUp: (key) => ["HSETEX", key, "PX", 1000, "FIELDS", 1, "field", "1"],
    command: ["EXISTS", ...KEYS],
  },
  "SORT by missing keys": { setUp: (key) => ["RPUSH", "list", key], command: ["SORT", "list", "BY", "none:*"] },
};

for (const [name, { setUp, command }] of Object.entries(WIDE_COMMANDS)) {
  test(`${name} is refused until there is memory for its ${KEYS.length} events`, async (t) => {
    const state = await stored(t, { config: { "notify-keyspace-events": "KEAmn", "enable-debug-command": "yes" } });
    const { db } = state;
    db.call("DEBUG", "SET-ACTIVE-EXPIRE", 0);
    db.client().psubscribe("__keyspace@0__:none", () => {});
    if (setUp) for (const key of KEYS) db.call(...setUp(key));
    let left = await topUp(db);
    state.now += 2000;
    assert.ok(!attempt(db, ...command));
    while (!attempt(db, ...command)) {
      assert.ok(left > 0, "it is refused in an empty database");
      for (const end = Math.max(0, left - 150); left > end;) db.del(`key:${--left}`);
      await db.asyncClient().save();
    }
  });
}

for (const removal of [
  ["UNLINK", "board"],
  ["ZREMRANGEBYRANK", "board", 0, -1000],
  ["FLUSHALL", "ASYNC"],
]) {
  test(`a replay frees the members that ${removal[0]} has removed before it stores other data`, async (t) => {
    const state = await stored(t, { memoryLimit: 64 * MB, config: { save: "", "auto-aof-rewrite-percentage": 0 } });
    const memoryOf = (db, field) => Number(new RegExp(`^${field}:(\\d+)`, "m").exec(db.call("INFO", "memory"))[1]);
    const { db } = state;
    for (let first = 0; first < 100_000; first += 1000) {
      db.call("ZADD", "board", ...range(1000, (at) => [first + at, nameOf(first + at, 30)]).flat());
    }
    db.call(...removal);
    db.call("MEMORY", "PURGE");
    for (let index = 0; index < 2000; index++) db.call("SET", `key:${index}`, nameOf(index, 3000));
    await db.durable();
    const [keys, used] = [db.dbsize(), memoryOf(db, "used_memory")];

    const reopened = await state.reopen();
    assert.ok(reopened.recovered.effects > 2000);
    assert.equal(reopened.dbsize(), keys);
    assert.ok(memoryOf(reopened, "used_memory") < used + MB);
  });
}
