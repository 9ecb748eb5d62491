// Databases opened with `loadOnDemand`: what they read, and that nothing else differs from loading everything.
// tests/persistence/crash/on_demand.rs compares the two on random commands.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, openSync } from "../../dist/platform/node.js";
import { exportRdb, importRdb } from "../../dist/rdb.js";
import { memory } from "../../dist/storage/memory.js";
import { minimalStorage } from "../memory/support/stores.mjs";
import { Chance } from "../js/oracle/generate.mjs";

const MB = 1 << 20;
const KEYS = 20_000;

const chance = new Chance(1);
const POOL = Array.from({ length: 4096 }, () => String.fromCharCode(33 + chance.below(94))).join("");
const value = (index) => POOL.slice(index % 3800, (index % 3800) + 200);

/** A store with a manual clock, which is opened again and again like a Durable Object's. */
class Place {
  now = 1_800_000_000_000;
  /** The chunks that were read since the database was opened, and all bytes. */
  chunks = new Set();
  bytes = 0;
  failure;
  #wakes = 0;

  constructor(options = {}, objects = new Map()) {
    this.options = options;
    this.objects = objects;
  }

  copy(options) {
    const objects = new Map([...this.objects].map(([name, bytes]) => [name, bytes.slice()]));
    return Object.assign(new Place({ ...this.options, ...options }, objects), { now: this.now });
  }

  /** Drops the running database without warning, and opens the store again. */
  wake(options) {
    this.sleep();
    [this.chunks, this.bytes] = [new Set(), 0];
    const store = (this.store = memory(this.objects).open());
    const read = store.read.bind(store);
    store.read = (name, ...range) => {
      if (this.failure) throw new Error(this.failure);
      if (/^chunk\/\d+\.\d+/.test(name)) this.chunks.add(name);
      const length = read(name, ...range);
      this.bytes += length ?? 0;
      return length;
    };
    const storage = { description: "memory", open: () => store };
    const config = { appendfsync: "always", ...this.options.config, ...options?.config };
    const prepared = (instance) => (instance.onSchedule = () => {});
    // Eviction samples at random, so the chunks that it reads depend on the seed.
    const defaults = { loadOnDemand: true, seed: [1, ++this.#wakes] };
    const all = { ...defaults, ...this.options, ...options, config, storage, prepared, now: () => this.now };
    return (this.db = openSync(all));
  }

  sleep() {
    this.db?.instance.close();
    this.store?.close();
    this.db = this.store = undefined;
  }

  /** Runs the ticks that are due in the next `ms` milliseconds. */
  async pass(ms) {
    const { instance } = this.db;
    const end = this.now + ms;
    for (let at; (at = instance.door.nextTick()) >= 0 && at <= end;) {
      this.now = Math.max(this.now, at);
      await Promise.resolve();
      instance.work(() => instance.tick());
    }
    this.now = end;
    await Promise.resolve();
  }

  async fill(count) {
    const db = this.wake();
    for (let index = 0; index < count; index++) db.set(`key:${index}`, value(index));
    await this.pass(2000);
    return this;
  }
}

const usedMemory = (db) => Number(/used_memory:(\d+)/.exec(db.info("memory"))[1]);

const filled = await new Place().fill(KEYS);
const awakeMemory = usedMemory(filled.db);
filled.sleep();

test("the first command reads one chunk, also after many scattered writes and restarts", async () => {
  const place = filled.copy();
  const counts = new Map();
  for (let round = 0; round < 6; round++) {
    const db = place.wake();
    assert.equal(db.get("key:7"), value(7));
    assert.equal(place.chunks.size, 1);
    assert.ok(place.bytes < MB, `read ${place.bytes} bytes`);
    assert.equal(db.dbsize(), KEYS + counts.size);
    assert.equal(place.chunks.size, 1);
    for (let index = 0; index < 2000; index++) {
      const key = `count:${chance.below(500)}`;
      counts.set(key, (counts.get(key) ?? 0) + 1);
      assert.equal(db.incr(key), counts.get(key));
      const other = 8 + chance.below(KEYS - 8);
      db.set(`key:${other}`, value(other));
    }
    await place.pass(2000);
  }
  assert.ok([...place.objects.keys()].some((name) => name.includes(".patch")));
  for (const loadOnDemand of [true, false]) {
    const db = place.wake({ loadOnDemand });
    assert.deepEqual(db.mget(...counts.keys()).map(Number), [...counts.values()]);
  }
});

test("SCAN loads only the chunks of its page, and fills the page", () => {
  const place = filled.copy();
  assert.throws(() => place.wake().call("SCAN", "0", "COUNT", "0"), /syntax/);
  assert.equal(place.chunks.size, 0);
  assert.ok(place.wake().call("SCAN", "0", "COUNT", "100")[1].length >= 100);
  assert.equal(place.chunks.size, 1);
  const [end, all] = place.wake().call("SCAN", "0", "COUNT", KEYS + 1);
  assert.deepEqual([end, all.length], ["0", KEYS]);
  assert.ok(place.chunks.size > 10);

  const seen = new Set();
  let cursor = "0";
  do {
    const [next, keys] = place.wake().call("SCAN", cursor, "COUNT", "500");
    assert.ok(place.chunks.size <= 3, `a page loaded ${place.chunks.size} chunks`);
    assert.ok(next === "0" || keys.length >= 500, `a page has ${keys.length} keys`);
    for (const key of keys) seen.add(key);
    cursor = next;
  } while (cursor !== "0");
  assert.equal(seen.size, KEYS);
});

test("SCAN reports a chunk that cannot be read, and the same cursor works afterwards", () => {
  const place = filled.copy();
  const db = place.wake();
  const [cursor, first] = db.call("SCAN", "0", "COUNT", "10");
  place.failure = "the disk is busy";
  assert.throws(() => db.call("SCAN", cursor, "COUNT", KEYS), /cannot load stored keys/);
  place.failure = undefined;
  assert.equal(new Set([...first, ...db.call("SCAN", cursor, "COUNT", KEYS)[1]]).size, KEYS);
});

test("commands over the whole keyspace, undeclared keys and exports see every key", async () => {
  const place = filled.copy();
  assert.equal(place.wake().keys("key:*").length, KEYS);
  assert.equal(new Set(place.wake().scanIterator()).size, KEYS);
  assert.match(place.wake().randomkey(), /^key:/);
  assert.equal(place.wake().call("EVAL", "return redis.call('get', 'key:' .. 123)", 0), value(123));
  assert.equal(place.chunks.size, 1);
  place.wake().rpush("ids", 5, 9000);
  assert.deepEqual(place.wake().call("SORT", "ids", "GET", "key:*"), [value(5), value(9000)]);
  const imported = openSync();
  await importRdb(imported, Buffer.concat([...exportRdb(place.wake())]));
  assert.equal(imported.dbsize(), KEYS + 1);
  imported.close();
  place.wake().flushall();
  assert.equal(place.chunks.size, 0);
  assert.equal(place.wake().dbsize(), 0);
  await place.pass(2000);
  assert.ok(
    [...place.objects.values()].every((bytes) => bytes.length < 1000),
    "the deleted keys are still stored",
  );
});

test("keys after a repeated option, or after a name that looks like an option, are loaded", () => {
  const place = filled.copy();
  let db = place.wake();
  db.call("GEOADD", "places", 1, 1, "here");
  db.call("XGROUP", "CREATE", "events", "group", 0, "MKSTREAM");
  db.call("XADD", "events", "1-1", "field", "value");
  db.call("SAVE");
  for (let index = 0; index < 8; index++) {
    const command = index % 2 ? ["GEORADIUS", "places", 1, 1] : ["GEORADIUSBYMEMBER", "places", "here"];
    const option = index < 4 ? "STORE" : "STOREDIST";
    db = place.wake();
    assert.equal(db.call(...command, 10, "km", option, "places", option, `key:${index}`), 1);
    assert.equal(db.type(`key:${index}`), "zset");
  }
  const read = ["XREADGROUP", "COUNT", 1, "GROUP", "group", "streams", "STREAMS", "events", ">"];
  db = place.wake();
  assert.deepEqual(db.call("COMMAND", "GETKEYS", ...read), ["events"]);
  assert.match(JSON.stringify(db.call(...read)), /1-1/);
});

test("renames across the keyspace do not slow down the next open", async () => {
  const place = filled.copy();
  const db = place.wake();
  for (let index = 0; index < 30; index++) db.rename(`key:${index}`, `moved:${index}`);
  await place.pass(2000);
  assert.deepEqual(place.wake().mget("key:3", "moved:3"), [null, value(3)]);
  assert.ok(place.chunks.size <= 2);
});

test("expiring two keys reads two chunks, once", async () => {
  const place = filled.copy();
  const db = place.wake();
  db.expire("key:1", 60);
  db.expire("key:2", 120);
  let chunks = 0;
  for (const left of [KEYS - 1, KEYS - 2]) {
    place.now = place.wake().instance.door.nextTick();
    assert.equal(place.chunks.size, 0);
    await place.pass(2000);
    assert.equal(place.db.dbsize(), left);
    chunks += place.chunks.size;
  }
  assert.equal(chunks, 2);
  assert.ok(place.wake().instance.door.nextTick() < 0, "another wake-up is scheduled");
});

test("a TTL that was removed causes at most one more wake-up", async () => {
  const place = filled.copy();
  place.wake().expire("key:1", 60);
  place.wake().persist("key:1");
  place.wake();
  await place.pass(70_000);
  assert.ok(place.wake().instance.door.nextTick() < 0);
  assert.equal(place.db.get("key:1"), value(1));
});

test("maxmemory counts the keys that are not loaded", () => {
  const place = filled.copy();
  assert.ok(Math.abs(usedMemory(place.wake()) / awakeMemory - 1) < 0.1, `${usedMemory(place.db)} of ${awakeMemory}`);
  assert.throws(() => place.wake({ config: { maxmemory: awakeMemory >> 1 } }).set("new", 1), { code: "OOM" });
  assert.equal(place.chunks.size, 1);
  place.db.flushall();
  assert.equal(place.db.set("new", 1), "OK");
});

test("the memory of a long list is known without loading it", async () => {
  const place = filled.copy();
  for (const [command, ...args] of [["RPUSH", value(1)], ["LPOP"], ["RPUSH", value(2)], ["LTRIM", 0, 1100]]) {
    const db = place.wake();
    for (let index = 0; index < (command === "RPUSH" ? 10_000 : 4000); index++) db.call(command, "list", ...args);
    await place.pass(2000);
    const estimate = usedMemory(place.wake());
    place.db.keys("none");
    assert.ok(Math.abs(estimate / usedMemory(place.db) - 1) < 0.08, `${estimate} of ${usedMemory(place.db)}`);
  }
});

test("large values do not lengthen the log", async () => {
  const place = filled.copy();
  const db = place.wake();
  for (let index = 0; index < 12; index++) db.set(`large:${index}`, POOL.repeat(512));
  await Promise.resolve();
  place.wake().get("key:1");
  assert.ok(place.bytes < 12 * MB, `read ${place.bytes} bytes`);
});

for (const policy of ["allkeys-lru", "allkeys-lfu", "allkeys-auto"]) {
  test(`${policy}: keys that were read before a restart survive eviction after it`, async () => {
    const place = await new Place({ config: { "maxmemory-policy": policy } }).fill(KEYS);
    const hot = Array.from({ length: 500 }, (_, index) => `key:${index * 7}`);
    await place.pass(30_000);
    place.wake();
    const logged = () =>
      [...place.objects].reduce((sum, [name, { length }]) => sum + name.startsWith("log/") * length, 0);
    const before = logged();
    for (let round = 0; round < 3; round++) for (const key of hot) place.db.get(key);
    await Promise.resolve();
    assert.equal(logged(), before, "reads were logged one by one");
    await place.pass(9000);
    const config = { maxmemory: usedMemory(place.wake()) };
    for (let round = 0; round < 40; round++) {
      place.now += 1000;
      place.wake({ config });
      for (let index = 0; index < (round < 20 ? 5 : 400); index++) place.db.set(`new:${round}:${index}`, value(index));
      assert.ok(round >= 20 || place.chunks.size <= 8, `read ${place.chunks.size} chunks`);
      await place.pass(1000);
    }
    assert.ok(place.db.dbsize() < KEYS + 2000);
    assert.ok(place.db.exists(...hot) >= 490, `${place.db.exists(...hot)} of 500 survived`);
  });
}

for (const size of [100_000, 300_000]) {
  test(`eviction among pages of ${size} bytes reads a sample, and spares the pages in use`, async () => {
    const config = { maxmemory: 100 * size, "maxmemory-policy": "allkeys-lru" };
    const place = new Place({ config });
    const page = POOL.repeat(100).slice(0, size);
    const hot = Array.from({ length: 12 }, (_, index) => `hot:${index}`);
    place.wake();
    for (const key of [...Array.from({ length: 100 }, (_, index) => `cold:${index}`), ...hot]) {
      place.db.set(key, page);
      await place.pass(2000);
    }
    const rounds = 20;
    let sampled = 0;
    for (let round = 0; round < rounds; round++) {
      place.wake().set(`first:${round}`, page);
      sampled += place.bytes;
      await place.pass(2000);
      // The pages that have just been read must not be the only candidates.
      place.wake();
      for (const key of hot) assert.equal(place.db.get(key)?.length, size, `${key} in round ${round}`);
      for (const name of ["second", "third"]) place.db.set(`${name}:${round}`, page);
      await place.pass(9000);
    }
    assert.ok(sampled / rounds < 20 * size, `read ${sampled / rounds / size} pages for each SET`);
  });
}

for (const policy of ["allkeys-lru", "allkeys-auto"]) {
  test(`${policy}: history that waits for the log does not divide the heap`, async () => {
    const config = { appendfsync: "everysec", "maxmemory-policy": policy };
    const place = await new Place({ seed: [1, 2], memoryLimit: 8 * MB, config }).fill(2 * KEYS);
    const { db } = place;
    for (let index = 0; index < 600; index++) {
      db.get(`key:${2 * KEYS - 10 * index}`);
      db.set(`new:${index}`, value(index));
    }
    db.set("large", "x".repeat(MB));
    await place.pass(2000);
    assert.equal(place.wake().strlen("large"), MB);
    place.sleep();
  });
}

test("without maxmemory, a database grows only as far as it can be loaded again", async () => {
  const place = new Place({ memoryLimit: 8 * MB });
  let count = 0;
  await assert.rejects(
    async () => {
      for (; count < 1000; count++) {
        place.wake().setrange(`key:${count}`, 100_000, "x");
        await place.pass(2000);
      }
    },
    { code: "OOM" },
  );
  assert.equal(place.wake().keys("*").length, count);
  assert.equal(place.wake({ loadOnDemand: false }).dbsize(), count);
  assert.throws(() => place.wake({ memoryLimit: 4 * MB }), { name: "StorageError", message: /memoryLimit/ });
  assert.ok(place.wake({ memoryLimit: 4 * MB, recover: "evict" }).dbsize() < count);
});

test("a chunk that cannot be read fails only the commands that need it, and changes nothing", async () => {
  const place = filled.copy();
  const db = place.wake();
  place.failure = "the disk is busy";
  assert.throws(() => db.append("key:1", "x"), { message: "ERR cannot load stored keys: the disk is busy" });
  assert.throws(() => db.multi().set("key:2", "x").append("key:1", "x").exec(), /EXECABORT|disk is busy/);
  place.failure = undefined;
  assert.deepEqual(db.mget("key:1", "key:2"), [value(1), value(2)]);

  place.wake().get("key:1");
  const [name] = place.chunks;
  const bytes = place.objects.get(name);
  bytes[bytes.length - 10] ^= 1;
  const damaged = place.wake();
  for (let attempt = 0; attempt < 2; attempt++)
    assert.throws(() => damaged.set("key:1", "x"), { message: new RegExp(`^ERR ${name} is corrupt.*"salvage"`) });
  assert.throws(() => damaged.keys("*"), /is corrupt/);
  assert.equal(damaged.dbsize(), KEYS);
  let written = 0;
  for (let index = 0; index < 3000; index++) {
    try {
      damaged.set(`key:${index}`, value(index));
      written++;
    } catch (error) {
      assert.match(error.message, /is corrupt/);
    }
  }
  assert.ok(written > 2000 && written < 3000);
  await place.pass(2000);
  const salvaged = place.wake({ recover: "salvage" });
  assert.equal(salvaged.recovered.lost.length, 1);
  assert.ok(salvaged.dbsize() > KEYS - 100);
});

test("lowering proto-max-bulk-len does not drop logged writes", () => {
  const place = filled.copy();
  place.wake().setrange("long", 2 * MB, "x");
  place.db.append("long", "y");
  for (const loadOnDemand of [true, false])
    assert.equal(
      place
        .copy()
        .wake({ loadOnDemand, config: { "proto-max-bulk-len": "1mb" } })
        .strlen("long"),
      2 * MB + 2,
    );
});

test("asynchronous storage is refused", async () => {
  const storage = minimalStorage({ synchronous: false });
  await assert.rejects(open({ storage, loadOnDemand: true }), /loadOnDemand, which requires synchronous storage/);
});

test("a full database opens although its log would fill the journal", async () => {
  const config = { "auto-aof-rewrite-percentage": 0, save: "" };
  const options = { storage: memory(), memoryLimit: "16mb", loadOnDemand: true, config };
  let db = await open(options);
  // This effect is too large to be filed now, so the writes to its segment take no room in the journal until they are read.
  db.call("SET", "{tag}large", "x".repeat(200_000), "EX", 1_000);
  let count = 0;
  await assert.rejects(
    async () => {
      for (; ; count++) {
        db.set(`{tag}${count}`, value(count).repeat(10));
        if (count % 20 === 0) await db.durable();
      }
    },
    { code: "OOM" },
  );
  for (const step of ["from the log", "from a snapshot"]) {
    await db.close();
    db = await open(options);
    assert.equal(db.dbsize(), count + 1, step);
    for (let index = 0; index < count; index += 50) assert.equal(db.get(`{tag}${index}`), value(index).repeat(10));
    db.call("SAVE");
  }
  await db.close();
});

test("a database that has filled up since a checkpoint stored deletions as patches opens within its limit", async () => {
  const place = new Place({ memoryLimit: 16 * MB });
  const db = place.wake();
  const page = "x".repeat(12_000) + POOL.slice(0, 4000);
  for (let index = 0; index < 500; index++) db.set(`{old}:${index}`, page);
  await place.pass(2000);
  db.call("BGREWRITEAOF");
  await place.pass(2000);
  for (let index = 0; index < 300; index++) db.del(`{old}:${index}`);
  await place.pass(2000);
  assert.ok([...place.objects.keys()].some((name) => name.includes(".patch")));
  await assert.rejects(async () => {
    for (let index = 0; ; index++) {
      db.set(`{new}:${index}`, page);
      await place.pass(10);
    }
  }, /OOM/);
  await place.pass(10_000);
  const count = db.dbsize();
  assert.equal(place.wake().keys("*").length, count);
  place.sleep();
});

test("a script with very many small writes runs until memory is full, and its writes are stored", async () => {
  for (const megabytes of [8, 12, 20]) {
    const place = new Place({ memoryLimit: megabytes * MB });
    const db = place.wake();
    await place.pass(2000);
    const script = "for i = 1, 1e6 do redis.call('ZADD', 'board', i, 'player:' .. i) end";
    await assert.rejects(db.asyncClient().call("EVAL", script, 0), /OOM/);
    const count = db.zcard("board");
    assert.ok(count > 2000 * megabytes, `${count} members`);
    assert.equal(place.wake().zcard("board"), count);
    place.sleep();
  }
});

test("a script that evicts until its log cannot grow fails with OOM, and its writes are stored", async () => {
  const place = new Place({ memoryLimit: 16 * MB, config: { maxmemory: "8mb", "maxmemory-policy": "allkeys-lru" } });
  const db = place.wake();
  await place.pass(2000);
  await assert.rejects(db.asyncClient().call("EVAL", "for i = 1, 1e6 do redis.call('SET', 'k' .. i, i) end", 0), /OOM/);
  const count = db.dbsize();
  assert.ok(count > 50_000, `${count} keys`);
  assert.equal(place.wake().dbsize(), count);
  place.sleep();
});
