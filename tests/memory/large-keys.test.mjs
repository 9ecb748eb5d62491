// Commands on one large key at a Worker's limits. They must not evict, fail or change data for memory that they do not need.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { open as openStored, openSync } from "../../dist/platform/node.js";
import { open as openSlim } from "cachelet/slim";
import { files } from "../../dist/storage/files.js";
import { memory } from "../../dist/storage/memory.js";
import { EngineConnection } from "../simulator/wire.mjs";
import { sampledTest } from "./support/selection.mjs";

const MB = 1 << 20;
const WORKER = { memoryLimit: 96 * MB, maxmemory: 48 * MB };
const member = (index, size = 85) => String(index).padStart(size, "m");

function open(t, policy, { maxmemory = 0, ...options }) {
  const config = { maxmemory, "maxmemory-policy": policy, "enable-debug-command": "yes" };
  const db = openSync({ ...options, seed: 1, config });
  t.after(() => db.close());
  return db;
}

const stat = (db, name) => Number(new RegExp(`^${name}:(\\d+)`, "m").exec(db.call("INFO"))[1]);

/** Runs a command for `count` elements, in batches. `argsOf` returns the arguments for one element. */
function fill(db, command, count, argsOf) {
  for (let first = 0; first < count; first += 1000) {
    const indexes = Array.from({ length: Math.min(1000, count - first) }, (_, at) => first + at);
    db.call(...command, ...indexes.flatMap(argsOf));
  }
}

const fillStrings = (db, count, size = 1000) => fill(db, ["MSET"], count, (at) => [`key:${at}`, member(at, size)]);

/** Runs `work`, and checks that it evicts nothing and takes at most `limit` bytes of working memory. */
function assertFrugal(db, work, limit = MB) {
  const [evicted, peak] = [stat(db, "evicted_keys"), stat(db, "used_memory_peak")];
  work();
  assert.equal(stat(db, "evicted_keys"), evicted);
  assert.ok(stat(db, "used_memory_peak") - peak <= limit, `peak grew by ${stat(db, "used_memory_peak") - peak}`);
}

const assertOom = (db, ...command) => assert.throws(() => db.call(...command), /OOM|out of memory/, command[0]);

test("small results from a large sorted set", (t) => {
  const db = open(t, "allkeys-lru", WORKER);
  fillStrings(db, 10_000);
  fill(db, ["ZADD", "board"], 180_000, (at) => [at, member(at)]);
  db.call("SADD", "friends", member(7), member(9));
  assertFrugal(db, () => {
    assert.equal(db.call("ZRANGESTORE", "top", "board", 0, 9), 10);
    assert.deepEqual(db.call("ZINTER", 2, "friends", "board"), [member(7), member(9)]);
    assert.equal(db.call("ZINTERSTORE", "both", 2, "friends", "board"), 2);
    assert.equal(db.call("ZINTERCARD", 2, "board", "board"), 180_000);
    assert.deepEqual(db.call("ZDIFF", 2, "board", "board"), []);
    assert.deepEqual(db.call("SORT", "board", "ALPHA", "LIMIT", 0, 1), [member(100_000)]);
    assert.equal(db.call("SORT", "board", "BY", "weight:*", "DESC", "LIMIT", 2, 3, "STORE", "page"), 3);
    assert.equal(db.call("ZRANDMEMBER", "board", 5).length, 5);
    assert.match(db.call("DEBUG", "OBJECT", "board"), /serializedlength:\d{7}/);
    assert.equal(db.call("EXPIRE", "board", 1000), 1);
    db.call("RENAME", "board", "renamed");
  });
});

test("small results from a large set", (t) => {
  const db = open(t, "allkeys-lru", WORKER);
  fillStrings(db, 10_000);
  fill(db, ["SADD", "big"], 250_000, (at) => [member(at)]);
  db.call("SADD", "few", member(1), "other");
  assertFrugal(db, () => {
    assert.equal(db.call("SINTERCARD", 1, "big", "LIMIT", 1), 1);
    assert.equal(db.call("SINTERSTORE", "common", "big", "few"), 1);
    assert.equal(db.call("SDIFFSTORE", "rest", "few", "big"), 1);
    assert.equal(db.call("SDIFFSTORE", "none", "big", "big"), 0);
    assert.equal(db.call("SMOVE", "few", "big", "other"), 1);
    assert.equal([...db.call("SPOP", "big", 3)].length, 3);
  });
  // Large replies are not data, so they cause no eviction below maxmemory.
  assertFrugal(
    db,
    () => {
      assert.equal([...db.call("SUNION", "big", "common")].length, 249_998);
      assert.ok(db.dump("big").length > MB);
      assert.equal(db.call("EVAL", "return #redis.call('SRANDMEMBER', KEYS[1], 150000)", 1, "big"), 150_000);
      db.call("SET", "next", "write");
    },
    Infinity,
  );
});

test("a union in a full cache needs memory only for the members that differ", (t) => {
  for (const [last, count] of [
    ["board", 37_000],
    ["others", 37_300],
  ]) {
    const db = open(t, "volatile-lru", { memoryLimit: 8 * MB });
    fill(db, ["ZADD", "board"], 37_000, (at) => [at, at]);
    fill(db, ["SADD", "others"], 500, (at) => [36_800 + at]);
    for (let at = 0; at < 2000; at++) db.set(`key:${at}`, member(at, 5000), "EX", 1000);
    assert.equal(db.call("ZUNION", 3, "board", "board", last).length, count);
    assert.ok(db.dbsize() > 300, `${db.dbsize()} keys are left`);
  }
});

test("without eviction, a 32 MB key can be searched and read again", (t) => {
  const places = open(t, "noeviction", WORKER);
  fill(places, ["GEOADD", "places"], 240_000, (at) => [10 + (at % 500) / 997, 50 + at / 499_000, member(at)]);
  assertFrugal(places, () => {
    const search = ["FROMLONLAT", 10, 50, "BYRADIUS", 500, "km", "COUNT", 5];
    assert.deepEqual(places.call("GEOSEARCH", "places", ...search)[0], member(0));
    assert.equal(places.call("GEOSEARCHSTORE", "near", "places", ...search), 5);
  });

  const stream = open(t, "noeviction", WORKER);
  for (let at = 1; at <= 32_000; at++) stream.call("XADD", "s", at, "f", member(at, 1000));
  stream.call("XGROUP", "CREATE", "s", "g", 0);
  assertFrugal(stream, () => {
    stream.call("XREADGROUP", "GROUP", "g", "c", "COUNT", 3, "STREAMS", "s", ">");
    assert.match(JSON.stringify(Object.values(stream.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", 0))), /3-0/);
    stream.call("XAUTOCLAIM", "s", "g", "d", 0, 0, "COUNT", 1_000_000);
  });
});

test("XREADGROUP CLAIM gives the same entries without memory for its index", (t) => {
  let now = 1_700_000_000_000;
  const [tight, ample] = [16 * MB, 512 * MB].map((memoryLimit) => {
    const db = openSync({ memoryLimit, seed: 1, now: () => now });
    t.after(() => db.close());
    return db;
  });
  const both = (...command) => {
    const reply = ample.call(...command);
    assert.deepEqual(tight.call(...command), reply);
    return reply;
  };
  const claim = (count) => both("XREADGROUP", "GROUP", "g", "d", "COUNT", count, "CLAIM", 5, "STREAMS", "s", ">");
  for (let at = 1; at <= 100_000; at++) both("XADD", "s", at, "f", "v");
  both("XGROUP", "CREATE", "s", "g", 0);
  for (let at = 0; at < 100; at++, now++) both("XREADGROUP", "GROUP", "g", "c", "COUNT", 1000, "STREAMS", "s", ">");
  for (let at = 3; at < 9000; at += 7) both("XCLAIM", "s", "g", "c", 0, at, "IDLE", at % 300);
  both("XNACK", "s", "g", "FAIL", "IDS", 2, 90_000, 50_000);
  both("XDEL", "s", 2);
  fillStrings(tight, Math.floor((12 * MB - stat(tight, "used_memory")) / 1050));
  const used = stat(tight, "used_memory");
  assert.match(JSON.stringify(Object.values(claim(3))), /"90000-0".*"50000-0"/);
  assert.ok(stat(tight, "used_memory") - used < 64 << 10, "no index was built");
  for (const count of [5000, 3000, 1]) claim(count);
});

test("SORT takes little memory for a page at any offset", (t) => {
  const db = open(t, "allkeys-lru", WORKER);
  // Periodic, with many ties.
  const numbers = Array.from({ length: 300_000 }, (_, at) => (at % 1024) * 7 + (at % 3));
  fill(db, ["RPUSH", "list"], numbers.length, (at) => [numbers[at]]);
  const ascending = numbers.toSorted((a, b) => a - b).map(String);
  const orders = [
    [[], ascending],
    [["DESC"], ascending.toReversed()],
    [["ALPHA"], ascending.toSorted()],
  ];
  assertFrugal(db, () => {
    for (const [options, sorted] of orders) {
      for (const offset of [8193, 149_990, 299_995, 300_000])
        assert.deepEqual(db.call("SORT", "list", ...options, "LIMIT", offset, 400), sorted.slice(offset, offset + 400));
    }
    // All weights are missing, so the elements keep their order.
    const page = db.call("SORT", "list", "BY", "weight:*", "ALPHA", "LIMIT", 200_000, 3);
    assert.deepEqual(page, numbers.slice(200_000, 200_003).map(String));
  });
});

test("a JSONPath takes memory for its matches, not for the values that it visits", (t) => {
  const db = open(t, "allkeys-lru", WORKER);
  db.call("JSON.SET", "doc", "$", "[]");
  fill(db, ["JSON.ARRAPPEND", "doc", "$"], 150_000, (at) => [
    JSON.stringify({ id: at, tags: [{}], ...(at === 7 && { rare: 1 }) }),
  ]);
  assertFrugal(db, () => {
    for (const path of ["$..rare", "$[*].rare", "$..[?(@.id==7)].rare", "$..*..rare"])
      assert.equal(db.call("JSON.GET", "doc", path), "[1]", path);
    assert.equal(db.call("JSON.DEL", "doc", "$..rare"), 1);
    // A legacy path replies with its first match only.
    assert.equal(db.call("JSON.GET", "doc", ".[*].id"), "0");
    assert.deepEqual(db.call("JSON.TYPE", "doc", "..id"), ["integer"]);
    assert.deepEqual(db.call("JSON.MGET", "doc", "..id"), ["0"]);
  });
});

test("a value that is too large once it is decoded evicts nothing", async (t) => {
  const config = { "maxmemory-policy": "allkeys-lru" };
  const db = await openStored({ memoryLimit: 32 * MB, storage: memory(), config, seed: 1 });
  t.after(() => db.close());
  fillStrings(db, 16_000);
  await db.asyncClient().save();
  // The request fits in the free memory, but not with its copies for the log.
  assertOom(db, "JSON.SET", "doc", "$", `[${"[0],".repeat(MB + MB / 2)}0]`);
  assert.equal(db.dbsize(), 16_000);
});

test("HSETEX stores a large value without a second copy", (t) => {
  const db = open(t, "noeviction", { memoryLimit: 12 * MB });
  assert.equal(db.call("HSETEX", "hash", "EX", 100, "FIELDS", 1, "field", new Uint8Array(3.5 * MB)), 1);
  assert.equal(db.call("HSTRLEN", "hash", "field"), 3.5 * MB);
  assert.ok(db.call("HTTL", "hash", "FIELDS", 1, "field")[0] > 0);
});

test("a large value finds room when every hole is smaller than the blocks around it", (t) => {
  // The slow log's entries shift the other blocks, so the default threshold would make the layout depend on timing.
  const cases = [24_000, 200_000].flatMap((size) => [-1, 0].map((slowMicroseconds) => [size, slowMicroseconds]));
  for (const [size, slowMicroseconds] of cases) {
    const db = open(t, "noeviction", { memoryLimit: 12 * MB });
    db.call("CONFIG", "SET", "slowlog-log-slower-than", slowMicroseconds);
    let count = 0;
    assert.throws(() => {
      for (; ; count++) db.mset({ [`value:${count}`]: member(count, size), [`hole:${count}`]: member(0, size / 5) });
    }, /OOM|out of memory/);
    for (let at = 0; at < count; at++) db.del(`hole:${at}`);
    assert.equal(db.call("SET", "large", new Uint8Array(650_000)), "OK");
    for (let at = 0; at < count; at++) assert.equal(db.get(`value:${at}`), member(at, size));
  }
});

test("scripts that were compiled in a full cache leave room for a large value, and still run", (t) => {
  const db = open(t, "allkeys-random", { memoryLimit: 16 * MB });
  const scripts = [];
  for (let round = 0; round < 60; round++) {
    fill(db, ["MSET"], 1000, (at) => [`key:${round}:${at}`, member(at, 40 + ((at * 37) % 900))]);
    const source = `local function make(n) return function() return n + ${round} end end
      local first, second = make(1), make(2)
      if ARGV[1] then redis.call('SET', 'large', ARGV[1]) end
      return first() + second()`;
    scripts.push(db.call("SCRIPT", "LOAD", source));
  }
  assert.equal(db.call("EVALSHA", scripts[0], 0, new Uint8Array(1.5 * MB)), 3);
  assert.equal(db.call("SET", "larger", new Uint8Array(4 * MB)), "OK");
  for (const [round, sha] of scripts.entries()) assert.equal(db.call("EVALSHA", sha, 0), 3 + 2 * round);
});

test("functions that were loaded into a full cache still run after compaction", (t) => {
  const db = open(t, "allkeys-lru", { memoryLimit: 16 * MB });
  fillStrings(db, 20_000);
  const numbers = Array.from({ length: 300 }, (_, at) => at);
  const register = (at) =>
    `redis.register_function{function_name='Fn${at}', description='${member(at, 900)}', callback=function() return ${at} end}`;
  db.call("FUNCTION", "LOAD", `#!lua name=numbers\n${numbers.map(register).join("\n")}`);
  const listed = db.call("FUNCTION", "LIST");
  for (let round = 0; round < 4; round++) {
    fillStrings(db, 10_000);
    assert.equal(db.call("SET", `large:${round}`, "x".repeat(2 * MB)), "OK");
  }
  assert.deepEqual(db.call("FUNCTION", "LIST"), listed);
  for (const at of numbers) assert.equal(db.call("FCALL", `fn${at}`, 0), at);
});

test("the slim engine's slow log leaves room for a large value", async (t) => {
  const config = { "maxmemory-policy": "allkeys-random", "slowlog-log-slower-than": 0 };
  const db = await openSlim({ memoryLimit: 16 * MB, seed: 1, config });
  t.after(() => db.close());
  for (let at = 0; at < 40_000; at += 10) {
    db.call("MSET", ...Array.from({ length: 10 }, (_, key) => [at + key, member(key, (at * key) % 1999)]).flat());
  }
  assert.equal(db.call("SET", "large", "x".repeat(2 * MB)), "OK");
});

test("a request that can never fit evicts nothing", (t) => {
  for (const maxmemory of [0, 8 * MB]) {
    let time = 1_800_000_000_000;
    const db = open(t, "allkeys-lru", { memoryLimit: 16 * MB, maxmemory, now: () => time });
    fillStrings(db, 20_000);
    // LRU counts in seconds, and the next two keys must be newer than the rest.
    time += 2_000;
    db.call("SET", "large", "x".repeat(2 * MB));
    db.call("JSON.SET", "doc", "$", JSON.stringify(Array(2000).fill(0)));
    for (let at = 0; at < 100; at++) db.call("PING");
    const evicted = stat(db, "evicted_keys");
    assertOom(db, "SET", "huge", "x".repeat(9 * MB));
    assertOom(db, "SETRANGE", "huge", 20 * MB, "x");
    assertOom(db, "SETBIT", "huge", 200 * MB, 1);
    assertOom(db, "MGET", ...Array(10).fill("large"));
    assertOom(db, "JSON.SET", "doc", "$[*]", JSON.stringify("x".repeat(12_000)));
    assert.ok(stat(db, "evicted_keys") - evicted < 100, `${stat(db, "evicted_keys") - evicted} keys were evicted`);
  }
});

test("a value above maxmemory is refused rather than evicted after all other keys", (t) => {
  const db = open(t, "allkeys-lru", { memoryLimit: 96 * MB, maxmemory: 8 * MB });
  fillStrings(db, 5000);
  assertOom(db, "SET", "huge", "x".repeat(9 * MB));
  assertOom(db, "SETBIT", "huge", 80 * MB, 1);
  assert.equal(db.call("DBSIZE"), 5000);
});

test("a full cache accepts large writes and serves large reads", (t) => {
  for (const size of [3 * MB, 4 * MB]) {
    const db = open(t, "allkeys-lru", { memoryLimit: 16 * MB });
    const value = "x".repeat(size);
    for (let round = 0; round < 3; round++) {
      fillStrings(db, 20_000);
      db.call("SET", "large", value);
      fillStrings(db, 3000);
      if (db.call("EXISTS", "large")) assert.equal(db.call("GET", "large"), value);
      assert.ok(db.call("DBSIZE") > (size === 3 * MB ? 4000 : 2000));
    }
  }
});

async function fullCacheWith(t, value) {
  const db = await openStored({
    memoryLimit: 16 * MB,
    seed: 1,
    now: () => 1e12,
    storage: memory(),
    config: { "maxmemory-policy": "volatile-lru" },
  });
  t.after(() => db.close());
  db.set("large", value);
  for (let at = 0; at < 14_000; at++) db.set(`key:${at}`, member(at, 1000), "EX", 1000);
  return db;
}

test("GETSET and SET GET replace a value of an eighth of the limit in a full cache", async (t) => {
  // docs/memory-reference.md subtracts 1 MB and the memory that is not data. Larger values fit only in some layouts of the heap.
  const size = (14.5 * MB) / 8;
  for (const [name, ...options] of [["GETSET"], ["SET", "GET"], ["SET", "EX", 100, "GET"]]) {
    const db = await fullCacheWith(t, member(0, size));
    assert.ok(db.call(name, "large", member(1, size), ...options) === member(0, size), name);
    assert.ok(db.get("large") === member(1, size), name);
  }
});

test("GETSET evicts only for its request if the old value has no room in the reply", async (t) => {
  const db = await fullCacheWith(t, member(0, 3.5 * MB));
  const keys = db.dbsize();
  assertOom(db, "GETSET", "large", member(1, 2.1 * MB));
  assert.ok(db.dbsize() > 0.6 * keys, `${db.dbsize()} of ${keys} keys are left`);
  assert.ok(db.get("large") === member(0, 3.5 * MB));
});

test("the reply to a large read takes no memory from the next request", (t) => {
  const db = open(t, "noeviction", { memoryLimit: 8 * MB });
  fillStrings(db, 4000);
  const keys = db.keys("*").slice(0, 2200);
  assert.equal(db.mget(keys).length, keys.length);
  assert.equal(db.set("large", member(0, 1.2 * MB)), "OK");
});

test("the buffers of a large request are freed, whatever the size of the next one", (t) => {
  const requests = {
    bytes: (size) => ["EXISTS", "x".repeat(size)],
    arguments: (size) => ["EXISTS", ...Array(Math.ceil(size / 80)).fill("")],
  };
  for (const [name, request] of Object.entries(requests)) {
    for (const next of [10, 100_000, 300_000]) {
      const db = open(t, "noeviction", WORKER);
      db.call(...request(next));
      const before = stat(db, "used_memory");
      db.call(...request(8 * MB));
      db.call(...request(next));
      const kept = stat(db, "used_memory") - before;
      assert.ok(kept < MB / 2, `${name}, then ${next}: ${kept} bytes stay in use`);
    }
  }
});

test("JSON documents of mixed sizes cause proportionate eviction", (t) => {
  const db = open(t, "allkeys-lru", { memoryLimit: 16 * MB });
  const documentOf = (items) =>
    JSON.stringify(Array.from({ length: items }, (_, id) => ({ id, name: `item number ${id}`, tags: ["a", "b"] })));
  const [small, large] = [documentOf(115), documentOf(7500)];
  for (let at = 0; at < 3000; at++) {
    const before = db.call("DBSIZE");
    assert.equal(db.call("JSON.SET", `doc:${at}`, "$", at % 100 === 99 ? large : small), "OK");
    assert.ok(db.call("DBSIZE") > before * 0.6, `write ${at} left ${db.call("DBSIZE")} of ${before} keys`);
  }
});

test("a write whose reply does not fit removes nothing", (t) => {
  const elements = (at) => [member(at, 1000)];
  const cases = [
    [(db) => fill(db, ["RPUSH", "k"], 9000, elements), ["LPOP", "k", 9000], ["LMPOP", 1, "k", "RIGHT", "COUNT", 8000]],
    [(db) => fill(db, ["SADD", "k"], 9000, elements), ["SPOP", "k", 9000], ["SPOP", "k", 8000]],
    [(db) => fill(db, ["ZADD", "k"], 9000, (at) => [at, ...elements(at)]), ["ZPOPMIN", "k", 9000]],
    [
      (db) => Array.from({ length: 9 }, (_, at) => db.call("HSET", "k", at, "x".repeat(MB))),
      ["HGETDEL", "k", "FIELDS", 9, 0, 1, 2, 3, 4, 5, 6, 7, 8],
    ],
    [
      (db) => db.call("SETRANGE", "k", 9 * MB, "x"),
      ["GETDEL", "k"],
      ["GETSET", "k", "new"],
      ["SET", "k", "new", "GET"],
      ["GETEX", "k", "PXAT", 1],
    ],
    [
      (db) => {
        for (let at = 1; at <= 9000; at++) db.call("XADD", "k", at, "f", ...elements(at));
        db.call("XGROUP", "CREATE", "k", "g", 0);
      },
      ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"],
    ],
  ];
  for (const [prepare, ...commands] of cases) {
    const db = open(t, "noeviction", { memoryLimit: 16 * MB });
    prepare(db);
    const changes = stat(db, "rdb_changes_since_last_save");
    for (const command of commands) assertOom(db, ...command);
    assert.equal(stat(db, "rdb_changes_since_last_save"), changes);
  }
});

test("a write that would need most of the heap evicts nothing", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-large-"));
  const config = { maxmemory: WORKER.maxmemory, "maxmemory-policy": "allkeys-lru" };
  const db = await openStored({ memoryLimit: WORKER.memoryLimit, storage: files(directory), config, seed: 1 });
  t.after(async () => {
    await db.close();
    rmSync(directory, { recursive: true });
  });
  fillStrings(db, 22_000, 2000);
  await db.asyncClient().save();
  const count = db.dbsize();
  for (const size of [28, 29, 30, 31]) assertOom(db, "SET", "big", new Uint8Array(size * MB));
  assert.equal(db.dbsize(), count);
  assert.equal(db.call("SET", "big", new Uint8Array(14 * MB)), "OK");
  assert.ok(db.dbsize() > count / 2, `${db.dbsize()} keys are left`);
});

test("a SET of about a quarter of the heap either evicts nothing, or succeeds and keeps a third of the keys", async () => {
  for (const size of [19, 20, 21, 22, 24, 25, 26, 27]) {
    const config = { maxmemory: WORKER.maxmemory, "maxmemory-policy": "allkeys-lru" };
    const options = { memoryLimit: WORKER.memoryLimit, storage: memory(), config, seed: 1, now: () => 1e12 };
    const db = await openStored(options);
    try {
      fillStrings(db, 22_000, 2000);
      await db.asyncClient().save();
      const count = db.dbsize();
      const reply = await db
        .asyncClient()
        .call("SET", "big", new Uint8Array(size * MB))
        .catch(String);
      assert.match(reply, /^OK$|OOM|out of memory/);
      const left = db.dbsize();
      assert.ok(reply === "OK" ? left > count / 3 : left === count, `${size} MB: ${reply}, ${left} keys are left`);
    } finally {
      await db.close();
    }
  }
});

test("a full cache with a log accepts values of up to a sixth of its memory, and keeps most keys", async (t) => {
  for (const size of [12, 14, 15]) {
    const config = { maxmemory: WORKER.maxmemory, "maxmemory-policy": "allkeys-lru" };
    const db = await openStored({ memoryLimit: WORKER.memoryLimit, storage: memory(), config, seed: size });
    t.after(() => db.close());
    fillStrings(db, 50_000);
    await db.asyncClient().save();
    const count = db.dbsize();
    // The deletions of evicted keys lengthen the log while room is made for it.
    assert.equal(db.call("SET", "big", new Uint8Array(size * MB)), "OK");
    assert.ok(db.dbsize() > count / 2, `${db.dbsize()} of ${count} keys are left`);
  }
});

test("without eviction, a write does not wait for a replaced value to be freed", (t) => {
  const db = open(t, "noeviction", WORKER);
  fill(db, ["ZADD", "board"], 220_000, (at) => [at, member(at)]);
  db.call("ZUNIONSTORE", "board", 1, "board", "WEIGHTS", 2);
  assert.equal(db.incr("counter"), 1);
});

test("a transaction starts when memory is full", (t) => {
  const db = open(t, "noeviction", { memoryLimit: 8 * MB });
  assert.throws(() => {
    for (let at = 0; ; at++) db.set(`key:${at}`, member(at, 3000));
  }, /OOM/);
  assert.deepEqual(db.multi().exists("key:0").del("key:0").exec(), [1, 1]);
});

test("an evicted key stays gone after closing a store without a log", async () => {
  const options = { storage: memory(), config: { appendonly: "no", "maxmemory-policy": "allkeys-lru" } };
  const db = await openStored(options);
  db.set("key", new Uint8Array(MB));
  await db.asyncClient().save();
  db.call("CONFIG", "SET", "maxmemory", MB);
  assert.equal(db.del("key"), 0);
  await db.close();
  const reopened = await openStored(options);
  assert.equal(reopened.dbsize(), 0);
  await reopened.close();
});

// Each of these allocates more at once than its largest argument, or writes a long reply before it stores that argument.
const LONG = (letter, kilobytes) => letter.repeat(kilobytes << 10);
for (const [name, command] of Object.entries({
  "HSET with a long field and a long value": ["HSET", "hash", LONG("f", 400), LONG("v", 500)],
  "HSET with a field of 15 KB": ["HSET", "hash", LONG("f", 15), LONG("v", 500)],
  "XADD with two long values": ["XADD", "stream", "*", "a", LONG("a", 513), "b", LONG("b", 1)],
  "GETSET of a long value": ["GETSET", "old", LONG("n", 600)],
  "SET with GET of a long value": ["SET", "old", LONG("n", 600), "GET"],
  "APPEND to a long key": ["APPEND", LONG("k", 500), "more"],
})) {
  // Memory is freed in one growing hole, or in scattered ones that compaction has to join.
  for (const stride of [1, 7919])
    test(`${name} is refused until it fits, as keys ${stride} apart are deleted`, (t) => {
      const db = open(t, "noeviction", { memoryLimit: 8 * MB });
      db.set("old", LONG("o", 1500));
      db.set(LONG("k", 500), "short");
      let count = 0;
      assert.throws(() => {
        for (;;) db.set(`key:${count++}`, LONG("v", 8));
      }, /OOM/);
      let refusals = 0;
      for (; refusals < count; db.del(`key:${count - 1 - ((refusals * stride) % count)}`)) {
        try {
          db.call(...command);
          break;
        } catch (error) {
          assert.match(error.message, /OOM|out of memory for a request/);
          refusals++;
        }
      }
      assert.ok(refusals > 0 && refusals < count, `${refusals} refusals with ${count} keys`);
    });
}

test("APPEND and SETRANGE evict nothing if they then fail", async (t) => {
  const db = await openStored({
    memoryLimit: 8 * MB,
    seed: 1,
    storage: memory(),
    config: { "maxmemory-policy": "allkeys-lru" },
  });
  t.after(() => db.close());
  db.call("SADD", "set", "member");
  for (let at = 0; at < 4000; at++) db.set(`key:${at}`, member(at, 1000));
  await db.flush();
  const evicted = stat(db, "evicted_keys");
  assert.throws(() => db.call("APPEND", "set", LONG("v", 900)), /WRONGTYPE/);
  assertOom(db, "SETRANGE", "key:0", 7 * MB, LONG("v", 900));
  assert.equal(stat(db, "evicted_keys"), evicted);
});

for (const command of [["FLUSHALL"], ["SWAPDB", 0, 1]]) {
  test(`${command[0]} of a full database breaks a watch and wakes a blocked client`, async (t) => {
    const db = open(t, "noeviction", { memoryLimit: 16 * MB });
    const watcher = db.client();
    db.call("XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM");
    const read = db.asyncClient().xreadgroup("group", "consumer", { stream: ">" }, { block: 0 });
    while (stat(db, "blocked_clients") === 0) await new Promise(setImmediate);
    assert.throws(() => fillStrings(db, 1_000_000, 1), /OOM/);
    watcher.call("WATCH", "key:0");
    db.call(...command);
    await assert.rejects(read, /NOGROUP|UNBLOCKED/);
    watcher.call("MULTI");
    assert.equal(watcher.call("EXEC"), null);
  });
}

test("a full cache evicts, expires and lists keys with long names", (t) => {
  let now = 1_700_000_000_000;
  const config = { "maxmemory-policy": "allkeys-lru", "notify-keyspace-events": "KEA" };
  const db = openSync({ memoryLimit: 8 * MB, seed: 1, now: () => now, config });
  t.after(() => db.close());
  db.subscribe("other", () => {});
  for (let round = 0; round < 60; round++) {
    db.call("SET", `${round}`.padEnd(300_000, "k"), "value", "PX", 5000);
    for (let at = 0; at < 500; at++) db.set(`key:${round}:${at}`, member(at, 1000));
    now += 400;
    assert.ok(db.call("SCAN", 0, "MATCH", "key:*", "COUNT", 100_000)[1].length > 500 * Math.min(round, 3));
  }
  assert.ok(stat(db, "evicted_keys") > 0);
  now += 5000;
  assert.deepEqual(db.call("KEYS", "*kkk"), []);
});

test("a database that is too full for writes still accepts subscriptions and WATCH", (t) => {
  const db = open(t, "noeviction", { memoryLimit: 16 * MB });
  assert.throws(() => {
    for (let at = 0; ; at++) db.set(`key:${at}`, member(at, 500));
  }, /OOM/);
  db.subscribe("news", () => {});
  assert.equal(db.call("WATCH", "key:1"), "OK");
  assert.equal(db.call("PUBLISH", "news", "hello"), 1);
});

test("large requests and replies of many clients do not empty the cache", (t) => {
  const encode = (...words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
  const value = "v".repeat(3 * MB);
  for (const request of [encode("GET", "large").repeat(6), encode("SET", "large", value)]) {
    const db = open(t, "allkeys-lru", { memoryLimit: 32 * MB, maxmemory: 16 * MB });
    fillStrings(db, 11_000);
    db.set("large", value);
    const count = db.dbsize();
    // These clients never read their replies.
    const sessions = Array.from({ length: 15 }, () => db.instance.connect({ write: () => false, close() {} }));
    const bytes = Buffer.from(request);
    for (let at = 0; at < bytes.length; at += 65_536)
      for (const session of sessions) session.receive(bytes.subarray(at, at + 65_536));
    assert.equal(db.set("small", "value"), "OK");
    assert.ok(db.dbsize() > count / 2, `${db.dbsize()} of ${count} keys are left`);
    for (const session of sessions) session.close();
    assert.equal(db.set("large", value), "OK");
  }
});

test("a large request to a full cache gets TRYAGAIN during a pause, and succeeds afterwards", (t) => {
  const db = open(t, "allkeys-lru", { memoryLimit: 8 * MB });
  // A shutdown pauses writes if there is a replica.
  const [replica, admin] = [db.instance.door.open(true), db.instance.door.open(true)];
  const send = (session, line) => db.instance.work(() => db.instance.door.receive(session, Buffer.from(`${line}\r\n`)));
  fillStrings(db, 9000);
  send(replica, "PSYNC ? -1");
  send(admin, "SHUTDOWN NOSAVE");
  db.instance.door.rarely((engine) => engine.may_end());
  const [value, keys] = [member(0, MB), db.keys("*").slice(0, 1500)];
  assert.throws(() => db.set("large", value), { code: "TRYAGAIN" });
  assert.throws(
    () => db.multi().set("large", member(0, 200_000)).exec(),
    (error) => [error.code, error.cause?.code].includes("TRYAGAIN"),
  );
  assert.throws(() => db.mget(keys), { code: "TRYAGAIN" });
  db.call("SHUTDOWN", "ABORT");
  db.instance.door.end(replica);
  db.instance.door.rarely((engine) => engine.may_end());
  assert.equal(db.mget(keys).length, keys.length);
  assert.equal(db.set("large", value), "OK");
});

test("writes that pile up in a paused, full cache run in order afterwards", async (t) => {
  const db = open(t, "allkeys-lru", { memoryLimit: 8 * MB });
  const resume = async (isAnswered) => {
    await Promise.resolve();
    db.call("CLIENT", "UNPAUSE");
    for (let ticks = 0; ticks < 100 && !isAnswered(); ticks++) db.instance.tick();
  };
  const clients = Array.from({ length: 20 }, () => new EngineConnection(db, resume));
  fillStrings(db, 9000);
  db.call("CLIENT", "PAUSE", 100_000, "WRITE");
  const values = Array.from({ length: 10 }, (_, at) => member(at, 20_000));
  const pipeline = (id) =>
    values.flatMap((value, at) => [
      ["SET", `page:${id}:${at}`, value],
      ["ECHO", String(at)],
    ]);
  const expected = values.flatMap((_, at) => ["OK", String(at)]);
  for (const replies of await Promise.all(clients.map((client, id) => client.send(pipeline(id)))))
    assert.deepEqual(
      replies.map(({ value }) => value),
      expected,
    );
});

test("RESTORE of an expired value evicts nothing", (t) => {
  const db = open(t, "allkeys-lru", { memoryLimit: 16 * MB });
  db.call("SETRANGE", "zeros", 4 * MB, "x");
  const payload = db.dump("zeros");
  db.set("zeros", "old");
  fillStrings(db, 12_000);
  assert.equal(db.call("RESTORE", "zeros", 50, payload, "REPLACE", "ABSTTL"), "OK");
  assert.equal(db.dbsize(), 12_000);
});

test("writes leave no room for a large element that was deleted", (t) => {
  const db = open(t, "volatile-lru", { memoryLimit: 16 * MB });
  const measureCapacity = () => {
    for (let at = 0; at < 20_000; at++) db.call("SET", `key:${at}`, member(at, 1000), "EX", 9999);
    return db.dbsize();
  };
  const before = measureCapacity();
  db.call("HSET", "hash", "field", LONG("v", 3000));
  assert.ok(measureCapacity() < 0.7 * before);
  db.del("hash");
  const after = measureCapacity();
  assert.ok(after > 0.95 * before, `${after} keys fit, and ${before} did before`);
});

const sortTest = sampledTest(/STORE/);

for (const options of ["BY w*", "GET w* GET #", "BY w* GET # GET #", "BY w* GET w* GET # STORE sorted"]) {
  sortTest(`SORT ${options} checks for the events of long names`, async () => {
    for (const [count, kilobytes, expires] of [
      [1, 300],
      [3, 300],
      [30, 15],
      [1, 300, true],
    ]) {
      let accepted = 0;
      for (let free = 0; free < 40; free += 2) {
        let now = 1e12;
        const config = { "notify-keyspace-events": "KEAm" };
        const db = await openStored({ memoryLimit: 10 * MB, seed: 1, now: () => now, storage: memory(), config });
        try {
          await db.psubscribe("nothing:*", () => {});
          for (let at = 0; at < count; at++) db.call("RPUSH", "list", LONG("e", kilobytes) + at);
          if (expires) db.call("SET", `w${LONG("e", kilobytes)}0`, 1, "EX", 1);
          await db.durable();
          let keys = 0;
          assert.throws(() => {
            for (;;) db.call("SETRANGE", `key:${keys++}`, 20_000, "x");
          }, /OOM/);
          for (let at = 0; at < (free * free) / 4; at++) db.del(`key:${at}`);
          now += 2000;
          db.call("SORT", "list", "ALPHA", ...options.split(" "));
          accepted++;
        } catch (error) {
          if (error.code !== "OOM") throw error;
          assert.equal(db.llen("list"), count);
        } finally {
          await db.close();
        }
      }
      assert.ok(accepted > 0, `${count} names of ${kilobytes} KB`);
    }
  });
}
