// `maxstorage`: what it reads, writes and deletes, its limits and its failures. The simulator compares it with a model.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, openSync } from "../../dist/platform/node.js";
import { exportRdb, importRdb } from "../../dist/rdb.js";
import { open as openSlim } from "../../dist/slim/node.js";
import { memory } from "../../dist/storage/memory.js";
import { minimalStorage } from "../memory/support/stores.mjs";
import { attempt } from "../support/attempt.mjs";
import { DEBUG, MB, Place, range, text } from "./maxstorage/place.mjs";

const KEYS = 1_000;

/** A name that is too long for its key to leave memory. */
const resident = (index) => text(index, 10_300);

/** A database of 20 MB in 8 MB of memory. */
function filled(options) {
  const place = new Place(options);
  const db = place.wake();
  for (const index of range(KEYS)) db.set(`key:${index}`, text(index));
  return place;
}

function checkAll(db, from = 0) {
  for (let index = from; index < KEYS; index++) assert.ok(db.get(`key:${index}`) === text(index), `key:${index}`);
}

/** Checks that the store has the values that keys refer to, and no others. */
function checkNoLeak(place) {
  place.pass();
  place.db.call("BGREWRITEAOF");
  place.pass();
  assert.deepEqual([place.size, place.info("stored_values_orphaned_bytes")], [place.info("stored_values_bytes"), 0]);
}

/** The highest format version among the frames that begin the store's manifest and logs. */
const formatOf = ({ objects }) =>
  Math.max(...[...objects].filter(([name]) => /^(manifest|log)/.test(name)).map(([, bytes]) => bytes[13]));

/** Commands that build a value of each type, which is stored whole: 6 KB if it could have parts, and otherwise 20 KB. */
const BUILDERS = {
  hash: (key, n) => ["HSET", key, ...range(100).flatMap((at) => [`f${at}`, text(n + at, 200)])],
  list: (key, n) => ["RPUSH", key, ...range(30).map((at) => text(n + at, 200))],
  set: (key, n) => ["SADD", key, ...range(100).map((at) => text(n + at, 200))],
  zset: (key, n) => ["ZADD", key, ...range(30).flatMap((at) => [at, text(n + at, 200)])],
  stream: (key, n) => ["XADD", key, "1-1", ...range(30).flatMap((at) => [`f${at}`, text(n + at, 200)])],
  json: (key, n) => ["JSON.SET", key, "$", JSON.stringify(range(100).map((at) => text(n + at, 200)))],
};

for (const loadOnDemand of [true, false]) {
  test(`strings exceed memory, are written once and survive a restart (loadOnDemand: ${loadOnDemand})`, () => {
    const place = filled({ loadOnDemand });
    assert.equal(place.calls.put, KEYS);
    assert.ok([...place.objects.values()].reduce((sum, bytes) => sum + bytes.length, 0) < MB / 4);
    assert.equal(place.counted(() => checkAll(place.db)).put, 0);
    assert.equal(place.counted(() => place.wake()).get, 0);
    checkAll(place.db);
    assert.equal(place.info("stored_values_bytes"), place.size);
    assert.equal(place.info("stored_values_storage_hits"), KEYS);
  });

  test(`values of every type move out, and take writes again (loadOnDemand: ${loadOnDemand})`, () => {
    const [place, model] = [new Place({ loadOnDemand }), openSync({ config: DEBUG })];
    place.wake();
    const both = (...args) => assert.deepEqual(place.db.call(...args), model.call(...args), String(args.slice(0, 2)));
    const keys = range(80).flatMap((n) => Object.keys(BUILDERS).map((type) => [type, `${type}:${n}`, n]));
    for (const [type, key, n] of keys) both(...BUILDERS[type](key, n));
    const writes = {
      hash: (key) => ["HINCRBY", key, "count", 1],
      list: (key) => ["LMOVE", key, `list:${key.at(-1)}`, "LEFT", "RIGHT"],
      set: (key) => ["SUNIONSTORE", `${key}:copy`, key],
      zset: (key) => ["ZPOPMIN", key],
      stream: (key) => ["XADD", key, "2-*", "a", "b"],
      json: (key) => ["JSON.ARRAPPEND", key, "$", "1"],
    };
    for (const _ of range(2)) {
      for (const [type, key] of keys) both(...writes[type](key));
      for (const [, key] of keys.filter((_, at) => at % 7 === 0)) both("OBJECT", "ENCODING", key);
      place.wake();
      both("DEBUG", "DIGEST");
    }
    checkNoLeak(place);
    place.wake();
    both("DEBUG", "DIGEST");
  });
}

test("commands on names, types and TTLs read no value, and neither does expiration", () => {
  const place = filled();
  const db = place.wake();
  const { get } = place.counted(() => {
    assert.equal([...db.scanIterator({ type: "string" })].length, KEYS);
    assert.deepEqual([db.dbsize(), db.exists("key:1"), db.type("key:1"), db.ttl("key:1")], [KEYS, 1, "string", -1]);
    assert.deepEqual([db.expire("key:0", 1), db.del("key:1"), db.rename("key:2", "key:3")], [1, 1, "OK"]);
    db.set("key:4", "small", { keepttl: true });
    place.pass();
    assert.equal(db.dbsize(), KEYS - 3);
  });
  assert.deepEqual([get, place.rows.size], [0, KEYS - 4]);
  assert.equal(place.wake().get("key:3"), text(2));
});

test("an overwrite stores one value and deletes one", () => {
  const place = filled();
  const calls = place.counted(() =>
    range(KEYS).forEach((index) => place.db.set(`key:${index}`, text(index), { ex: 99 })),
  );
  assert.deepEqual([calls.get, calls.put, calls.delete, place.rows.size], [0, KEYS, KEYS, KEYS]);
  assert.equal(place.wake().ttl("key:7"), 99);
});

test("a write that changes nothing stores nothing, and unloading is invisible", async () => {
  const place = new Place({ config: { "notify-keyspace-events": "KEA" } });
  const db = place.wake();
  db.call(...BUILDERS.set("set", 0));
  const events = [];
  const subscription = db.psubscribe("*", (message) => events.push(message));
  db.call("WATCH", "set");
  db.call("DEBUG", "UNLOAD-VALUES");
  const { get, put } = place.counted(() => {
    assert.deepEqual([db.sadd("set", text(0, 200)), db.srem("set", "none")], [0, 0]);
    db.call("DEBUG", "UNLOAD-VALUES");
  });
  db.call("MULTI");
  db.call("SCARD", "set");
  assert.deepEqual([get, put, db.call("EXEC")], [1, 0, [100]]);
  await db.asyncClient().ping();
  assert.deepEqual(events, []);
  await subscription.unsubscribe();
});

test("hot values stay in memory through a scan of all others, a dump and an export", async () => {
  const place = filled();
  const db = place.wake();
  const readHot = () => place.counted(() => range(50).forEach((index) => db.strlen(`key:${index}`))).get;
  assert.deepEqual([readHot(), readHot()], [50, 0]);
  for (let index = 50; index < KEYS; index++) {
    db.strlen(`key:${index}`);
    if (index % 100 === 0) assert.equal(readHot(), 0);
  }
  for (const index of range(KEYS)) db.call("DUMP", `key:${index}`);
  const file = [...exportRdb(db)];
  assert.equal(readHot(), 0);

  const target = new Place();
  await importRdb(target.wake(), file);
  await target.db.durable();
  checkAll(target.wake());
});

test("SORT reads the stored values that its patterns name", () => {
  const place = filled();
  place.db.rpush("ids", 3, 1, 2);
  const db = place.wake();
  db.call("SORT", "ids", "BY", "key:*", "ALPHA", "DESC", "GET", "key:*", "STORE", "sorted");
  db.del("key:1", "key:2", "key:3");
  assert.deepEqual(place.wake().lrange("sorted", 0, -1), [text(3), text(2), text(1)]);
});

test("a command whose values do not fit returns OOM and evicts nothing", () => {
  const place = filled({ config: { "maxmemory-policy": "allkeys-lru" } });
  for (const count of [KEYS, 390]) {
    const keys = range(count).map((index) => `key:${index}`);
    assert.throws(() => place.db.call("BITOP", "OR", "result", ...keys), /^ReplyError: OOM/);
  }
  assert.equal(place.db.dbsize(), KEYS);
  checkAll(place.db);
});

const addFields = (db, count, key = "large") =>
  range(count).forEach((index) => db.call("HSET", key, index, text(index, 1_000)));

test("a large value stays readable when keys fill memory, whether it is stored or too large for that", () => {
  for (const [length, isStored] of [
    [2_200, true],
    [4_000, false],
  ]) {
    const place = new Place({ config: { ...DEBUG, maxstorage: "1gb" } });
    let db = place.wake();
    addFields(db, length);
    db.call("DEBUG", "UNLOAD-VALUES");
    assert.equal(place.size > 0, isStored);
    db = place.wake();
    assert.throws(() => range(1e3).forEach((index) => db.set(resident(index), 1)), /OOM/);
    assert.deepEqual(db.call("HGETDEL", "large", "FIELDS", 1, 0), [text(0, 1_000)]);
    assert.equal(place.wake().hlen("large"), length - 1);
  }
});

/** Adds keys until a write is refused, and returns the memory in use. */
function fillMemory(place) {
  for (let index = place.db.dbsize(); attempt(place.db, "SET", resident(index), 1);) index++;
  return place.info("used_memory");
}

for (const [event, change] of Object.entries({
  "was deleted": ({ db }) => db.del("large"),
  "was deleted from a full database": (place) => (fillMemory(place), place.db.del("large")),
  "was deleted before a restart": (place) => (place.db.del("large"), place.wake()),
  "was flushed": ({ db }) => db.flushall(),
  "has expired": (place) => (place.db.pexpire("large", 1), place.pass()),
  "has shrunk": ({ db }) => db.call("HDEL", "large", ...range(1_990)),
  "has grown too large to be stored": ({ db }) => addFields(db, 3_000),
  "has received a field TTL": ({ db }) => db.call("HEXPIRE", "large", 1_000, "FIELDS", 1, 0),
})) {
  test(`writes leave no room for a stored value that ${event}`, () => {
    const place = new Place();
    const db = place.wake();
    addFields(db, 2_000);
    db.call("DEBUG", "UNLOAD-VALUES");
    assert.ok(place.size > MB);
    change(place);
    const used = fillMemory(place);
    assert.ok(used > 5.5 * MB, `${used} bytes in use`);
  });
}

for (const policy of ["noeviction", "allkeys-lru"]) {
  test(`a write to the largest stored value needs room for it only once (${policy})`, () => {
    const place = new Place();
    const db = place.wake();
    addFields(db, 2_000);
    // A running snapshot holds memory until it ends.
    range(3).forEach(() => (fillMemory(place), place.pass()));
    range(46).forEach((index) => db.del(resident(index)));
    place.pass();
    db.call("CONFIG", "SET", "maxmemory-policy", policy);
    assert.deepEqual([db.call("HSET", "large", "new", 1), place.info("evicted_keys")], [1, 0]);
  });
}

test("the second largest value stays readable after the largest is deleted", () => {
  const place = new Place();
  const db = place.wake();
  addFields(db, 2_300);
  db.set("second", text(0, 700_000));
  fillMemory(place);
  db.del("large");
  fillMemory(place);
  assert.ok(db.get("second") === text(0, 700_000));
});

test("DEBUG DIGEST makes room for stored values", () => {
  const [place, model] = [new Place(), openSync({ config: DEBUG })];
  for (const db of [place.wake(), model]) {
    for (const key of ["a", "b"]) addFields(db, 2_200, key);
    range(233).forEach((index) => db.set(resident(index), 1));
    db.hlen("a");
  }
  assert.equal(place.db.call("DEBUG", "DIGEST"), model.call("DEBUG", "DIGEST"));
});

test("a value that is too large for maxstorage stays in memory", () => {
  const place = new Place({ config: { maxstorage: "400kb", "maxmemory-policy": "allkeys-lru" } });
  const db = place.wake();
  db.set("small", text(0));
  assert.equal(place.counted(() => db.set("large", text(1, 1.1 * MB))).put, 0);
  assert.equal(db.dbsize(), 2);
});

test("values above half of maxmemory evict no stored key", () => {
  const place = filled({ memoryLimit: 16 * MB, config: { maxmemory: "3mb", "maxmemory-policy": "allkeys-lru" } });
  for (const index of range(3)) place.db.set(`large:${index}`, text(index, 1.7 * MB));
  place.pass();
  assert.equal(place.db.dbsize(), KEYS + 3);
});

const BUSY = {
  hashes: { add: (db, key, index, value) => db.call("HSET", key, index, value), length: (db, key) => db.hlen(key) },
  lists: { add: (db, key, _, value) => db.rpush(key, value), length: (db, key) => db.llen(key) },
};

for (const [type, maxmemory, policy, lengths] of [
  ["hashes", "8mb", "allkeys-lru", [3_000, 300, 100]],
  ["hashes", "8mb", "noeviction", [3_000, 300, 100]],
  ["hashes", 0, "allkeys-lru", [2_000]],
  ["hashes", 0, "noeviction", [2_000]],
  ["lists", "8mb", "allkeys-lru", [3_000, 300, 100]],
  ["lists", "8mb", "noeviction", [3_000, 300, 100]],
]) {
  const busy = BUSY[type];
  test(`busy ${type} stay loaded when keys fill memory (maxmemory ${maxmemory}, ${policy})`, () => {
    const place = new Place({ memoryLimit: 16 * MB, config: { maxmemory, "maxmemory-policy": policy } });
    const db = place.wake();
    for (const length of lengths)
      range(length).forEach((index) => busy.add(db, `queue:${length}`, index, text(index, 1_000)));
    let count = 0;
    const addKey = () => attempt(db, "SET", resident(count++), 1);
    const use = (work) => lengths.forEach((length) => work(`queue:${length}`));
    while (count < 1_600 && addKey()) {
      if (count % 40 > 0) continue;
      place.pass(1_000);
      use((key) => busy.length(db, key));
    }
    if (policy === "noeviction") range(120).forEach((index) => db.del(resident(index)));
    const rounds = (first, end) => {
      for (let round = first; round < end; round++) {
        use((key) => (round < 20 ? busy.length(db, key) : busy.add(db, key, `new:${round}`, "job")));
        if (round % 12 === 0) assert.ok(addKey());
        place.pass(100);
      }
    };
    rounds(0, 3);
    const { get, put } = place.counted(() => rounds(3, 100));
    // The pushes may fill one part.
    assert.ok(get === 0 && put <= (type === "lists" ? 1 : 0), `${get} reads and ${put} writes`);
    place.wake();
    for (const length of lengths) assert.equal(busy.length(place.db, `queue:${length}`), length + 80);
  });
}

test("a busy value makes way for another large one, and no key is evicted", () => {
  const place = new Place({ memoryLimit: 32 * MB, config: { maxmemory: "16mb", "maxmemory-policy": "allkeys-lru" } });
  const db = place.wake();
  for (const key of ["a", "b"]) db.set(key, text(0, 7 * MB));
  for (const index of range(800)) db.set(resident(index), 1);
  place.pass();
  assert.deepEqual([db.strlen("a"), db.append("b", "!"), place.info("evicted_keys")], [7 * MB, 7 * MB + 1, 0]);
});

test("old copies of values are deleted even if no timer runs", () => {
  const place = new Place({ config: { maxstorage: "1gb" } });
  const db = place.wake();
  range(8).forEach((index) => db.set(`key:${index}`, text(index, MB / 2)));
  let peak = 0;
  for (const index of range(120)) {
    db.append(`key:${index % 8}`, "!");
    db.call("DEBUG", "UNLOAD-VALUES");
    peak = Math.max(peak, place.size);
  }
  assert.ok(place.calls.put > 60 && peak < 16 * MB, `${place.calls.put} values were stored, in up to ${peak} bytes`);
  assert.ok(place.wake().get("key:0") === text(0, MB / 2) + "!".repeat(15));
  checkNoLeak(place);
});

test("noeviction refuses writes at maxstorage, and a policy evicts without reading", () => {
  const place = new Place({ config: { maxstorage: "10mb" } });
  const db = place.wake();
  assert.throws(() => range(KEYS).forEach((index) => db.set(`key:${index}`, text(index))), /OOM .*'maxstorage'/);
  assert.throws(() => db.eval("return redis.call('set', 'a', 'b')", []), /OOM .*'maxstorage'/);
  assert.deepEqual([db.get("key:0"), db.del("key:1", "key:2"), db.set("a", "b")], [text(0), 2, "OK"]);
  db.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
  const { get } = place.counted(() => range(KEYS).forEach((index) => db.set(`new:${index}`, text(index))));
  assert.ok(get === 0 && place.size > 9.9 * MB && place.size < 10.1 * MB, `${get} reads, ${place.size} bytes`);
});

test("keys that fill maxmemory displace all values before any key is evicted", () => {
  const place = filled({ config: { maxmemory: "3mb", "maxmemory-policy": "allkeys-random" } });
  for (let index = 0; place.info("evicted_keys") === 0; index++) place.db.set(resident(index), 1);
  assert.equal(place.info("stored_values_cached_bytes"), 0);
});

test("a stored string stays readable when keys fill memory", () => {
  const place = new Place({ config: { maxstorage: "1gb" } });
  const db = place.wake();
  db.set("large", text(0, MB));
  assert.throws(() => range(1e3).forEach((index) => db.set(resident(index), 1)), /OOM/);
  assert.equal(place.info("stored_values_cached_bytes"), 0);
  assert.ok(db.get("large") === text(0, MB));
});

test("a cached string is overwritten by one of the same length", () => {
  const place = new Place({ config: { maxstorage: "1gb" } });
  const db = place.wake();
  for (const index of range(3)) assert.ok(db.set("key", text(index)) === "OK" && db.get("key") === text(index));
  assert.ok(place.wake().get("key") === text(2));
  checkNoLeak(place);
});

test("a corrupt or missing value fails only its own key, even if the log has a write to it", () => {
  const place = filled();
  place.db.append("key:0", "more");
  place.sleep();
  for (const id of [1, 2]) place.rows.get(id)[0][100] ^= 1;
  place.rows.delete(3);
  place.rows.set(4, place.rows.get(5));
  const db = place.wake();
  for (const index of range(4))
    assert.throws(() => db.get(`key:${index}`), new RegExp(`IOERR .* key 'key:${index}': it is missing or corrupt`));
  assert.throws(() => [...exportRdb(db)], /cannot read the stored value of key/);
  checkAll(db, 4);
  for (const index of range(4)) db.set(`key:${index}`, text(index));
  checkAll(db);
});

test("a failing store loses nothing", () => {
  const place = filled();
  place.db.append("key:0", "more");
  const failing =
    (...names) =>
    (name) => {
      if (names.includes(name)) throw new Error("disk I/O error");
    };
  place.onCall = failing("get", "put", "delete");
  assert.throws(() => place.db.get("key:1"), /IOERR .*disk I\/O error/);
  place.db.set("key:2", text(2));
  for (const recover of ["refuse", "salvage", "empty"])
    assert.throws(() => place.wake({ loadOnDemand: false, recover }), /disk I\/O error/);
  place.onCall = undefined;
  assert.equal(place.wake().get("key:0"), `${text(0)}more`);
  checkAll(place.db, 1);
  checkNoLeak(place);
});

test("a crash at any call to the store loses no acknowledged write, and leaks nothing", () => {
  const steps = [
    (db) => db.set("a", text(1)),
    (db) => db.mset({ b: text(2), c: text(3) }),
    (db) => db.append("a", "more"),
    (db) => db.call("COPY", "b", "d"),
    (db) => db.del("b"),
    (db, place) => place && db.call("DEBUG", "UNLOAD-VALUES"),
    (db) => db.rename("c", "a"),
    (db, place) => place && (db.call("BGREWRITEAOF"), place.pass()),
    (db) => db.setrange("d", 1, "x"),
    (db) => db.set("a", text(4)),
    (db, place) => (db.flushall(), place?.pass()),
    (db) => db.set("a", text(5)),
  ];
  const model = openSync({ config: DEBUG });
  const digests = [model.call("DEBUG", "DIGEST"), ...steps.map((step) => (step(model), model.call("DEBUG", "DIGEST")))];
  const [place, crashes] = [new Place(), []];
  place.wake();
  for (const [index, step] of steps.entries()) {
    place.onCall = () => crashes.push([place.copy(), digests.slice(index, index + 2)]);
    step(place.db, place);
  }
  assert.ok(crashes.length > 30);
  for (const [crashed, allowed] of crashes) {
    assert.ok(allowed.includes(crashed.wake().call("DEBUG", "DIGEST")));
    checkNoLeak(crashed);
    crashed.sleep();
  }
});

test("flushed, orphaned and wiped values leave the store without a request", async () => {
  const place = filled();
  for (const index of range(KEYS / 2)) place.db.append(`key:${index}`, "x");
  place.pass();
  assert.ok(place.size < 1.15 * place.info("stored_values_bytes"));
  place.wake().flushall();
  place.wake();
  place.pass();
  assert.equal(place.rows.size, 0);
  place.wake();
  assert.equal(place.counted(() => place.pass()).write, undefined);
  place.db.set("a", text(1));
  await place.db.wipe();
  assert.equal(place.rows.size, 0);
  place.db.set("a", text(2));
  assert.equal(place.wake().get("a"), text(2));
});

test("a sweep that is due waits for the request that opens the database", () => {
  const place = filled();
  place.db.call("SAVE");
  place.db.call("SELECT", 1);
  place.db.set("flushed", text(0));
  place.db.flushdb();
  place.wake();
  place.pass(0);
  assert.deepEqual([place.info("aof_rewrites"), place.rows.size], [0, KEYS + 1]);
  place.pass();
  assert.equal(place.rows.size, KEYS);
});

test("an existing store can turn it on, and off again if the data fits", () => {
  const [place, off] = [new Place({ memoryLimit: 64 * MB }), { config: { maxstorage: 0 } }];
  place.wake(off);
  for (const index of range(KEYS)) place.db.set(`key:${index}`, text(index));
  place.db.call("CONFIG", "SET", "maxstorage", "1gb");
  assert.ok(formatOf(place) < 7);
  place.db.call("CONFIG", "SET", "maxmemory", "3mb");
  place.db.call("SAVE");
  place.pass();
  assert.throws(() => place.db.call("CONFIG", "SET", "maxstorage", 0), /restart without maxstorage/);
  checkAll(place.wake({ memoryLimit: 8 * MB }));
  assert.equal(formatOf(place), 7);

  for (const small of [{ ...off, memoryLimit: 8 * MB }, { config: { maxstorage: 0, maxmemory: "10mb" } }])
    assert.throws(() => place.wake(small), /do not fit in memory. Nothing was changed. Set maxstorage/);
  checkAll(place.wake(off));
  place.pass();
  assert.deepEqual([place.rows.size, formatOf(place) < 7], [0, true]);
  checkAll(place.wake(off));
});

test("it is refused without a store for values, and the slim build refuses its stores", async () => {
  const config = { maxstorage: "1gb" };
  await assert.rejects(open({ config }), /maxstorage requires files\(\)/);
  await assert.rejects(open({ config, storage: minimalStorage() }), /maxstorage requires files\(\)/);
  await assert.rejects(openSlim({ config, storage: memory() }), /maxstorage requires the full build/);
  const storage = memory();
  const db = await open({ config, storage });
  db.set("a", text(1));
  await db.close();
  await assert.rejects(openSlim({ storage }), /maxstorage, which require the full build/);
  await (await openSlim({ storage: memory() })).close();
});

test("a client cannot restore a reference", () => {
  const place = filled();
  const log = Buffer.concat([...place.objects].filter(([name]) => name.startsWith("log")).map(([, bytes]) => bytes));
  const payload = log.subarray(log.indexOf("REPLACE") - 24, log.indexOf("REPLACE") - 1);
  assert.equal(payload[0], 200);
  assert.throws(() => place.db.call("RESTORE", "stolen", 0, payload), /Bad data format/);
});
