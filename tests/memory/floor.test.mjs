// Temporary needs never empty a cache: only stored data displaces data below the floor, a request evicts only what it
// lacks, and a value that is too large to move to storage is refused instead of evicting. See docs/memory-reference.md.
import assert from "node:assert/strict";
import { test } from "node:test";
import { requestBytes } from "../simulator/wire.mjs";
import { Cache, FORMS, text } from "./support/cache.mjs";
import { runsAllCases } from "./support/selection.mjs";
import { STORES } from "./support/stores.mjs";
import { MB, range } from "./support/values.mjs";

const TOO_LARGE = /^-(?:EXECABORT .*)?OOM value too large to move to storage.*(?:maxmemory|memoryLimit|maxstorage)/;

/** Upper bounds of the fixed memory that counts toward `maxmemory` and toward `memoryLimit`. */
const STARTUP_BYTES = MB / 4;
const FIXED_BYTES = MB;

/** In a cache at `maxmemory`, small buffers and the script engine displace up to this much. */
const BUFFER_BYTES = 320 << 10;

const floorOf = ({ options: { memoryLimit, config } }) =>
  Math.min((config.maxmemory || Infinity) - STARTUP_BYTES, (memoryLimit - FIXED_BYTES) / 2);

/** Fills a cache with equal keys. Returns a check that they keep the floor, and lose at most `maxEvicted` bytes. */
async function fillEvenly(cache, valueBytes, { batch } = {}) {
  const { db } = cache;
  const [nameOf, value] = [(at) => `key:${String(at).padStart(7, "0")}`, text(0, valueBytes)];
  await cache.fill((at) => ["SET", nameOf(at), value], batch);
  db.set(nameOf(0), value);
  const [keys, keyBytes] = [db.dbsize(), db.call("MEMORY", "USAGE", nameOf(0))];
  return (maxEvicted = Infinity) => {
    const left = db.dbsize();
    const message = `${keys - left} of ${keys} keys were evicted`;
    assert.ok(left * keyBytes >= 0.9 * floorOf(cache), `${message}, which crosses the floor`);
    assert.ok((keys - left) * keyBytes <= maxEvicted, `${message}, which is more than was lacking`);
  };
}

/** With 32 MB, this is the class in docs/maxstorage.md. */
async function openWithPages(t, memoryLimit, pages, config) {
  const cache = await Cache.open(t, {
    memoryLimit,
    storage: STORES.memory(),
    loadOnDemand: true,
    config: { maxmemory: memoryLimit / 2, maxstorage: "5gb", "maxmemory-policy": "allkeys-auto", ...config },
  });
  await cache.load(pages, (at) => ["SET", `page:${at}`, text(at, 20_000)], 10);
  return cache;
}

function assertPages({ db }, pages) {
  const intact = range(pages).filter((at) => db.get(`page:${at}`) === text(at, 20_000));
  assert.equal(intact.length, pages, `${intact.length} of ${pages} pages are left`);
}

const ELEMENT_BYTES = 100_000;
const element = (at) => text(at, ELEMENT_BYTES);
const elementsIn = (bytes) => Math.floor(bytes / ELEMENT_BYTES);
const stringLength = (db) => db.strlen("large") / ELEMENT_BYTES;

/** How to add an element to the key "large", and how to count its elements. */
const GROWTH = {
  XADD: [(at) => ["XADD", "large", "*", "field", element(at)], (db) => db.xlen("large")],
  RPUSH: [(at) => ["RPUSH", "large", element(at)], (db) => db.llen("large")],
  HSET: [(at) => ["HSET", "large", at, element(at)], (db) => db.hlen("large")],
  SADD: [(at) => ["SADD", "large", element(at)], (db) => db.scard("large")],
  ZADD: [(at) => ["ZADD", "large", at, element(at)], (db) => db.zcard("large")],
  "JSON.ARRAPPEND": [
    (at) =>
      at ? ["JSON.ARRAPPEND", "large", "$", `"${element(at)}"`] : ["JSON.SET", "large", "$", `["${element(0)}"]`],
    (db) => db.call("JSON.ARRLEN", "large"),
  ],
  APPEND: [(at) => ["APPEND", "large", element(at)], stringLength],
  SETRANGE: [(at) => ["SETRANGE", "large", at * ELEMENT_BYTES, element(at)], stringLength],
};

/** Extends "large" until that is refused, which must evict and change nothing. Returns the number of elements. */
async function outgrow(cache, name, form) {
  const [add, count] = GROWTH[name];
  for (const at of range(elementsIn(cache.options.memoryLimit))) {
    const reply = await cache.send(add(at), form);
    assert.equal(cache.evicted, 0, `${cache.evicted} keys were evicted for element ${at}`);
    if (!reply.isError) continue;
    assert.match(reply.text, TOO_LARGE);
    assert.equal(count(cache.db), at);
    return at;
  }
  assert.fail("The value exceeds memoryLimit");
}

// Two of these streams only just fit in maxmemory, so the outcome depends on their exact size.
for (const entries of [790, 800])
  test(`appending in turn to four streams of ${entries} entries of 10 KB evicts nothing`, async (t) => {
    const cache = await openWithPages(t, 32 * MB, 300);
    let length = entries;
    for (const stream of range(4))
      await cache.load(length, (at) => ["XADD", stream, "*", "field", text(at, 10_000)], 50);
    for (const rounds of [3, 2]) {
      for (const turn of range(4 * rounds)) {
        await cache.run(["XADD", turn % 4, "*", "field", text(turn, 12)]);
        for (let tick = 0; tick < 10; tick++) await cache.settle(100);
        assert.equal(cache.db.dbsize(), 304, `${cache.db.dbsize()} keys are left after append ${turn + 1}`);
      }
      length += rounds;
      await cache.restart();
      for (const stream of range(4)) assert.equal(cache.db.call("XLEN", stream), length);
      assertPages(cache, 300);
    }
  });

test("a hash that would grow past 16 MB is refused, and evicts nothing", async (t) => {
  const cache = await openWithPages(t, 32 * MB, 1000);
  const length = await outgrow(cache, "HSET");
  assert.ok(length > elementsIn(13 * MB) && length <= elementsIn(16 * MB), `${length} fields`);
  await cache.restart();
  assert.equal(cache.db.hlen("large"), length);
  assertPages(cache, 1000);
  await cache.run(["HDEL", "large", ...cache.db.hkeys("large").slice(10)]);
  await cache.run(GROWTH.HSET[0](length));
});

const openLarge = (t, config) => Cache.open(t, { memoryLimit: 96 * MB, storage: STORES.files(t), config });

for (const [name, megabytes] of [
  ["SPOP", 12],
  ["HGETALL", 24],
]) {
  test(`${name} of a stored value of ${megabytes} MB evicts nothing`, async (t) => {
    const cache = await openLarge(t, { maxmemory: 48 * MB, maxstorage: "5gb" });
    const [isPop, length] = [name === "SPOP", elementsIn(megabytes * MB)];
    const [add, count] = GROWTH[isPop ? "SADD" : "HSET"];
    await cache.load(length, add, 5);
    await cache.load(60_000, (at) => (at % 100 ? ["SET", `key:${at}`, text(at, 800)] : ["TOUCH", "large"]));
    const reply = await cache.send([name, "large", ...(isPop ? [length - 1] : [])]);
    assert.equal(cache.evicted, 0);
    if (reply.isError) assert.match(reply.text, /^-OOM/);
    else assert.equal(reply.value.length, isPop ? length - 1 : 2 * length);
    assert.equal(count(cache.db), isPop && !reply.isError ? 1 : length);
  });
}

test("an RPUSH of 15 MB that gets WRONGTYPE uses only working space", async (t) => {
  const cache = await openLarge(t, { maxmemory: 48 * MB });
  const check = await fillEvenly(cache, 800);
  cache.db.set("string", "value");
  assert.match((await cache.send(["RPUSH", "string", text(0, 15 * MB)])).text, /^-WRONGTYPE/);
  check(BUFFER_BYTES);
});

test("a SET of 14 MB with EX 0 evicts only its request's size from a million tiny keys", async (t) => {
  const cache = await openLarge(t, {});
  const check = await fillEvenly(cache, 60, { batch: 2000 });
  assert.ok(cache.db.dbsize() > 950_000);
  const reply = await cache.send(["SET", "large", text(0, 14 * MB), "EX", 0]);
  check(14 * MB + floorOf(cache) / 10);
  assert.match(reply.text, /^-ERR invalid expire time/);
});

/** Writes that store nothing, and their replies. The key "string" exists. */
const FUTILE_WRITES = {
  "an invalid TTL": [(value) => ["SET", "new", value, "EX", 0], /^-ERR invalid expire/],
  "an unknown option": [(value) => ["SET", "new", value, "UNKNOWN"], /^-ERR syntax/],
  "a missing argument": [(value) => ["HSET", "new", "field", value, "other"], /^-ERR wrong number/],
  "RPUSH on a string": [(value) => ["RPUSH", "string", value], /^-WRONGTYPE/],
  "HSET on a string": [(value) => ["HSET", "string", "field", value], /^-WRONGTYPE/],
  "NX on an existing key": [(value) => ["SET", "string", value, "NX"], /^(?:_|\$-1)\r/],
  "XX on a missing key": [(value) => ["SET", "new", value, "XX"], /^(?:_|\$-1)\r/],
  "RPUSHX on a missing key": [(value) => ["RPUSHX", "new", value], /^:0/],
  "an invalid stream ID": [(value) => ["XADD", "new", "0-0", "field", value], /^-ERR The ID/],
  "an invalid score": [(value) => ["ZADD", "new", "score", value], /^-ERR value is not a valid float/],
  "invalid JSON": [(value) => ["JSON.SET", "new", "$", `["${value}",`], /^-invalid JSON/],
  "a corrupt payload": [(value) => ["RESTORE", "new", 0, value], /^-ERR DUMP payload/],
};

const SMALL_LIMIT = 16 * MB;

/** The short form takes every second item, starting with another one for each `turn`. */
const alternate = (items, turn) => items.filter((_, at) => runsAllCases || (at + turn) % 2 === 0);

for (const [turn, [name, [commandOf, expected]]] of Object.entries(FUTILE_WRITES).entries())
  for (const form of FORMS)
    for (const maxmemory of alternate([SMALL_LIMIT / 2, 0], turn + FORMS.indexOf(form)))
      test(`ten large writes with ${name} keep the floor: ${form}, ${maxmemory ? "with" : "no"} maxmemory`, async (t) => {
        const cache = await Cache.open(t, {
          memoryLimit: SMALL_LIMIT,
          storage: STORES.memory(),
          config: { maxmemory },
        });
        const check = await fillEvenly(cache, 4000);
        const value = text(0, (SMALL_LIMIT - FIXED_BYTES) / (form === "script" ? 8.2 : 6.2));
        for (let round = 0; round < 10; round++) {
          cache.db.set("string", "value");
          const reply = await cache.send(commandOf(value), form);
          // A script's copies may not fit in the working space.
          if (form !== "script" || !/OOM|memory/.test(reply.text)) assert.match(reply.text, expected);
        }
        // A transaction and a script also need their copies of the request before they can validate it.
        if (form === "MULTI" || form === "script") check();
        else check(maxmemory ? BUFFER_BYTES : value.length + floorOf(cache) / 10);
        assert.deepEqual([cache.db.get("string"), cache.db.exists("new")], ["value", 0]);
      });

/** These values live in parts, so they are never too large to move. */
const IN_PARTS = ["XADD", "RPUSH", "ZADD"];

for (const [turn, name] of IN_PARTS.entries())
  for (const form of alternate(FORMS, turn))
    test(`${name} grows a value past memoryLimit, and evicts nothing: ${form}`, async (t) => {
      const cache = await openWithPages(t, SMALL_LIMIT, 100, { maxmemory: 8 * MB });
      const [add, count] = GROWTH[name];
      const length = elementsIn(1.25 * SMALL_LIMIT);
      for (const at of range(length)) await cache.run(add(at), form);
      await cache.restart();
      assert.equal(count(cache.db), length);
      assertPages(cache, 100);
    });

const WHOLE_GROWTH = Object.entries(GROWTH).filter(([name]) => !IN_PARTS.includes(name));

for (const [turn, [name, [, count]]] of WHOLE_GROWTH.entries())
  for (const form of alternate(FORMS, turn))
    test(`${name} cannot grow an unmovable value past maxmemory: ${form}`, async (t) => {
      // A growing string is copied, so it reaches only a low maxmemory.
      const maxmemory = count === stringLength ? 2 * MB : 8 * MB;
      const cache = await openWithPages(t, SMALL_LIMIT, 100, { maxmemory });
      const length = await outgrow(cache, name, form);
      assert.ok(length > elementsIn((count === stringLength ? 0.45 : 0.7) * maxmemory), `${length} elements`);
      await cache.restart();
      assert.equal(count(cache.db), length);
      assertPages(cache, 100);
    });

test("without maxmemory, an unmovable value cannot grow past memoryLimit", async (t) => {
  const cache = await openWithPages(t, SMALL_LIMIT, 100, { maxmemory: 0 });
  assert.ok((await outgrow(cache, "HSET")) > elementsIn(SMALL_LIMIT / 2));
  assertPages(cache, 100);
});

for (const maxmemory of [SMALL_LIMIT / 2, 0])
  test(`unmovable pending entries stop growing, and can be drained: ${maxmemory ? "with" : "no"} maxmemory`, async (t) => {
    const cache = await openWithPages(t, SMALL_LIMIT, 10, { maxmemory, "maxmemory-policy": "volatile-lru" });
    const session = (at) => ["SET", `session:${at}`, text(at, 300), "EX", 100_000];
    await cache.load(4000, session);
    await cache.run(["XGROUP", "CREATE", "jobs", "workers", 0, "MKSTREAM"]);
    const produce = (at) => ["XADD", "jobs", "*", "job", text(at, 20)];
    await cache.load(5000, produce);
    const deliver = ["XREADGROUP", "GROUP", "workers", "stuck", "COUNT", 99, "STREAMS", "jobs", ">"];
    const growth = cache.load(SMALL_LIMIT / 32, (at) => (at % 100 < 99 ? produce(at) : deliver));
    await assert.rejects(growth, /OOM value too large/);
    assert.equal(cache.evicted, 0);
    await cache.fill(session);
    for (let round = 0; round < 50; round++) {
      const reply = await cache.run(["XREADGROUP", "GROUP", "workers", "one", "COUNT", 100, "STREAMS", "jobs", ">"]);
      const ids = reply.text.match(/^\d+-\d+/gm);
      assert.equal(cache.db.call("XACK", "jobs", "workers", ...ids), 100);
    }
    // Without maxmemory, the stream alone exceeds the floor, so the rule guarantees other keys only the slack.
    const minKeys = maxmemory ? 4000 : floorOf(cache) / 10 / 400;
    t.diagnostic(`${cache.db.dbsize()} keys`);
    assert.ok(cache.db.dbsize() > minKeys);
  });

for (const command of [
  ["COPY", "large", "new"],
  ["SUNIONSTORE", "new", "large"],
  ["SETRANGE", "new", 5 * MB, "end"],
  ["SET", "new", text(0, 5 * MB)],
])
  test(`${command[0]} cannot create a second value above maxstorage that does not fit in maxmemory`, async (t) => {
    const cache = await openWithPages(t, 64 * MB, 10, { maxmemory: 8 * MB, maxstorage: 4 * MB });
    await cache.load(elementsIn(5 * MB), GROWTH.SADD[0], 5);
    const reply = await cache.send(command);
    assert.deepEqual([cache.evicted, cache.db.exists("new")], [0, 0]);
    assert.match(reply.text, TOO_LARGE);
    assertPages(cache, 10);
  });

// These values end within the slack of a maxmemory of 8 MB, where a client's write is refused.
for (const name of ["XADD", "RPUSH", "HSET"]) {
  const [add, count] = GROWTH[name];
  // A stream takes more memory for each element.
  const length = elementsIn((name === "XADD" ? 7.1 : 7.5) * MB);

  test(`replay accepts ${name} on an unmovable value`, async (t) => {
    const config = { maxmemory: 10 * MB, save: "", "auto-aof-rewrite-percentage": 0 };
    const cache = await openWithPages(t, 20 * MB, 10, config);
    await cache.load(length, add, 1);
    await cache.restart({ maxmemory: 8 * MB });
    assert.equal(count(cache.db), length);
    assertPages(cache, 10);
  });

  test(`a replica accepts ${name} on an unmovable value`, async (t) => {
    const cache = await openWithPages(t, 64 * MB, 10);
    const config = { ...cache.options.config, maxmemory: 8 * MB };
    await cache.addReplica({ memoryLimit: 20 * MB, storage: STORES.memory(), config });
    await cache.load(length, add, 1);
    assert.equal(count(cache.replica), length);
    assert.match(cache.db.info("stats"), /^sync_full:1\r/m);
    assertPages({ db: cache.replica }, 10);
  });
}

for (const maxmemory of alternate([SMALL_LIMIT / 2, 0], 0))
  for (const [what, count, request] of [
    ["a replica", 1, "PSYNC ? -1"],
    ["replicas", 5, "PSYNC ? -1"],
    ["subscribers", 12, "SUBSCRIBE news"],
  ])
    test(`the unread output of ${what} does not block writes: ${maxmemory ? "with" : "no"} maxmemory`, async (t) => {
      const cache = await Cache.open(t, { memoryLimit: SMALL_LIMIT, config: { maxmemory } });
      let isReading = true;
      for (let at = 0; at < count; at++)
        cache.db.instance.connect({ write: () => isReading, close() {} }).receive(Buffer.from(`${request}\r\n`));
      const check = await fillEvenly(cache, 1000);
      isReading = false;
      for (const at of range(SMALL_LIMIT / 1000)) {
        await cache.run(["SET", `key:${String(at).padStart(7, "0")}`, text(at, 1000)]);
        if (what === "subscribers") await cache.send(["PUBLISH", "news", text(at, 100)]);
      }
      // The backlog of a master lowers the floor.
      if (what === "subscribers") check();
    });

/** Each command gets as many numbers as this, which are far shorter than their overhead in an estimate. */
const SHORT_ARGUMENTS = 105_000;

for (const [head, form] of [
  [["SADD", "wide"], "socket"],
  [["SADD", "wide"], "plain"],
  [["RPUSH", "wide"], "socket"],
  [["HSET", "wide"], "socket"],
  [["ZADD", "wide"], "socket"],
  [["MSET"], "socket"],
])
  test(`${head[0]} with very many short arguments evicts only its own size below the floor: ${form}`, async (t) => {
    const config = { maxmemory: 0, "maxmemory-policy": "volatile-lru" };
    const cache = await Cache.open(t, { memoryLimit: 16 * MB, storage: STORES.files(t), config });
    const { db } = cache;
    const names = range(17_000).map((at) => `key:${at}`);
    await cache.load(names.length, (at) => ["SET", names[at], text(at, 800), "EX", 9999]);
    const keyBytes = db.call("MEMORY", "USAGE", names.at(-1));
    const command = [...head, ...range(SHORT_ARGUMENTS).map((at) => String(1_000_000 + at))];
    await cache.run(command, form);
    const left = names.filter((name) => db.exists(name)).length * keyBytes;
    const stored = head[0] === "MSET" ? 0 : db.call("MEMORY", "USAGE", "wide", "SAMPLES", 0);
    const own = Math.max(stored, requestBytes([command]).length);
    t.diagnostic(`${left} bytes are left, and ${stored} are stored`);
    assert.ok(left + own >= 0.9 * floorOf(cache), `${left} bytes are left after a write of ${own}`);
  });
