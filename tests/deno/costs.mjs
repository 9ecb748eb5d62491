// Measures the cost of a shared database as a cache, in KV reads and sequential round trips. The scenarios run in Node
// on a FakeKv, and in Deno on a real KV.
import assert from "node:assert/strict";
import { Hono } from "hono";
import { createCache } from "cachelet/cache";
import { openShared } from "cachelet/deno";
import { cache as honoCache } from "cachelet/hono";
import { meter } from "./meter.mjs";

const MB = 1_000_000;
const MAX_ROUND_TRIPS = 15;

/** Both windows of `js/deno/read-ahead.ts`. */
const MAX_READ_AHEAD_BYTES = 16 << 20;

const range = (length) => Array.from({ length }, (_, at) => at);

let state = 1;
const POOL = new Uint8Array(1 << 21).map(() => (state = (Math.imul(state, 1_103_515_245) + 12_345) | 0) >>> 24);

/** Bytes that do not compress, and that differ for each `index`. */
const noise = (length, index) => POOL.subarray(index % MB, (index % MB) + length);

/** Writes the keys `PREFIX0` and following, with `batch` of them in each commit. */
async function fill(db, prefix, count, size, { batch = 1, ...options } = {}) {
  for (let first = 0; first < count; first += batch) {
    const indexes = range(Math.min(batch, count - first)).map((at) => first + at);
    await Promise.all(indexes.map((at) => db.binary().set(prefix + at, noise(size, at), options)));
  }
}

async function assertFilled(db, prefix, count, size) {
  const values = await db.binary().mget(range(count).map((at) => prefix + at));
  values.forEach((value, at) => assert.deepEqual(value, noise(size, at)));
}

class World {
  now = 1_800_000_000_000;
  #clients = [];

  constructor(kv, module, report) {
    Object.assign(this, { kv, module, report });
  }

  async open(options) {
    // Without a timeout, the size of the read-ahead does not depend on the machine's load.
    const common = { kv: this.kv, module: this.module, now: () => this.now, commandTimeout: 0 };
    const db = await openShared("app", { ...common, ...options });
    this.#clients.push(db);
    return db;
  }

  /** Opens an instance with a `count` method for its own requests. */
  async openMetered(options) {
    const kv = meter(this.kv);
    return Object.assign(await this.open({ ...options, kv }), { count: kv.count });
  }

  /** Opens an instance, reads a key, calls `verify` and closes it. `total` includes the background work. */
  async coldStart(verify) {
    const kv = meter(this.kv);
    let db;
    const first = await kv.count(async () => (db = await this.open({ kv })).get("absent"));
    const rest = await kv.count(async () => (await verify?.(db), db.close()));
    this.report(`cold start: ${JSON.stringify(first)}`);
    return { ...first, total: { commits: first.commits + rest.commits } };
  }

  /** Stores 20 MB as a snapshot, after which the log can grow as large without a compaction. */
  async withSnapshot(options) {
    const db = await this.open(options);
    await fill(db, "base", 200, 100_000, { batch: 200 });
    await db.compact();
    return db;
  }

  close() {
    return Promise.all(this.#clients.map((db) => db.close()));
  }
}

function assertOverlapped({ roundTrips, maxBytes }) {
  assert.ok(roundTrips <= MAX_ROUND_TRIPS, `${roundTrips} round trips`);
  assert.ok(maxBytes <= MAX_READ_AHEAD_BYTES, `${maxBytes} bytes at once`);
}

const SCENARIOS = {};

for (const shards of [1, 4]) {
  SCENARIOS[`cache hits within maxStale read nothing, with ${shards} shard(s)`] = async (world) => {
    const db = await world.openMetered({ shards, maxStale: 5000 });
    const cache = createCache(db, { ttl: "1h" });
    const app = new Hono().use(honoCache(db, { ttl: "1h" })).get("/", (c) => c.text("value"));
    const calls = [
      () => cache.wrap("plain", () => "value"),
      () => cache.wrap("tagged", () => "value", { tags: ["a", "b", "c"], stale: "1h" }),
      () => cache.get("tagged"),
      () => createCache(db.client()).wrap("plain", assert.fail),
      async () => (await app.request("/")).text(),
    ];
    for (const call of calls) {
      await call();
      await db.durable();
      const { reads, commits } = await db.count(async () => {
        for (let hit = 0; hit < 100; hit++) assert.equal(await call(), "value");
      });
      assert.deepEqual({ reads, commits }, { reads: 0, commits: 0 }, String(call));
    }

    await cache.deleteByTag("b");
    assert.equal(await cache.wrap("tagged", () => "own", { tags: ["a", "b", "c"] }), "own");
    const other = createCache(await world.open());
    await other.set("plain", "foreign");
    await other.set("new", "foreign");
    assert.equal(await cache.wrap("new", assert.fail), "foreign", "a miss in memory checks KV before it loads");
    world.now += 5000;
    assert.equal(await cache.wrap("plain", assert.fail), "foreign");
  };

  SCENARIOS[`a cold start overlaps the reads of a 20 MB snapshot, with ${shards} shard(s)`] = async (world) => {
    await (await world.withSnapshot({ shards })).close();
    const counts = await world.coldStart((db) => assertFilled(db, "base", 200, 100_000));
    assertOverlapped(counts);
    assert.ok(counts.reads <= 31 + 4 * shards, `${counts.reads} reads`);
    assert.equal(counts.total.commits, 0, "live data is not compacted again");
  };
}

SCENARIOS["without maxStale, a cache hit is one read"] = async (world) => {
  const db = await world.openMetered();
  const wrap = () => createCache(db).wrap("key", () => "value", { tags: ["a"] });
  await wrap();
  assert.deepEqual(await db.count(wrap), { reads: 1, commits: 0, roundTrips: 1, bytes: 0, maxBytes: 0 });
};

/** Each backlog is a list of `[number of writes, bytes per write]`. */
const BACKLOGS = {
  "100 writes of 100 KB": [[100, 100_000]],
  "19 MB of large writes": [[190, 100_000]],
  "19 MB in writes that fit a log entry": [[320, 60_000]],
  "small writes, and then larger ones": [
    [3000, 10],
    [250, 60_000],
    [2, MB],
  ],
};

for (const [name, writes] of Object.entries(BACKLOGS)) {
  SCENARIOS[`a read and a cold start overlap their reads after ${name}`] = async (world) => {
    const writer = await world.withSnapshot();
    const reader = await world.openMetered();
    for (const [count, size] of writes) await fill(writer, `${size}:`, count, size);
    const verify = async (db) => {
      for (const [count, size] of writes) await assertFilled(db, `${size}:`, count, size);
    };
    const counts = await reader.count(() => reader.get("absent"));
    world.report(`read: ${JSON.stringify(counts)}`);
    assertOverlapped(counts);
    const written = writes.reduce((sum, [count, size]) => sum + count * (size + 40), 0);
    assert.ok(counts.bytes < 1.1 * written, `${counts.bytes} bytes read for ${written}`);
    await verify(reader);
    assertOverlapped(await world.coldStart(verify));
  };
}

for (const [count, size] of [
  [100, 100_000],
  [50_000, 200],
]) {
  SCENARIOS[`only one cold start reads ${count} expired values of ${size} bytes`] = async (world) => {
    const db = await world.open();
    await fill(db, "live", 10, 1000);
    await fill(db, "expiring", count, size, { ex: 60, batch: count / 20 });
    await db.close();
    world.now += 61_000;
    assert.ok((await world.coldStart()).bytes > 10 * MB);
    const { bytes, reads, total } = await world.coldStart((cold) => assertFilled(cold, "live", 10, 1000));
    assert.deepEqual([bytes < 20_000, reads, total.commits], [true, 5, 0]);
  };
}

/** Each stores 10 MB, and returns a function that makes them obsolete. */
const REMOVALS = {
  async expired(db, world) {
    await fill(db, "k", 100, 100_000, { ex: 60, batch: 100 });
    return () => ((world.now += 61_000), db.get("absent"));
  },
  async deleted(db) {
    await fill(db, "k", 100, 100_000, { batch: 100 });
    return () => db.unlink(range(100).map((at) => `k${at}`));
  },
  async overwritten(db) {
    await fill(db, "k", 100, 100_000, { batch: 100 });
    return () => fill(db, "k", 100, 1, { batch: 100 });
  },
  async "trimmed from a list"(db) {
    await db.call("RPUSH", "list", ...range(1000).map((at) => noise(10_000, 997 * at)));
    return () => db.ltrim("list", 0, 0);
  },
  async "unlinked as one hash"(db) {
    await db.call("HSET", "hash", ...range(20_000).flatMap((at) => [at, noise(500, at)]));
    return () => db.unlink("hash");
  },
};

for (const [how, store] of Object.entries(REMOVALS)) {
  SCENARIOS[`a cold start does not read 10 MB that were ${how}`] = async (world) => {
    const db = await world.open();
    const remove = await store(db, world);
    await fill(db, "live", 20, 100_000, { batch: 20 });
    await db.compact();
    await remove();
    await db.close();
    const { bytes } = await world.coldStart((cold) => assertFilled(cold, "live", 20, 100_000));
    assert.ok(bytes < 2.1 * MB, `${bytes} bytes`);
  };
}

SCENARIOS["deleting less than half of the data starts no compaction"] = async (world) => {
  const db = await world.openMetered();
  await fill(db, "k", 40, 100_000, { batch: 40 });
  await db.compact();
  world.now += 60_000;
  const counts = await db.count(async () => (await db.del(range(18).map((at) => `k${at}`)), db.close()));
  assert.deepEqual([counts.commits, counts.reads], [1, 0]);
};

/** Matches the scenarios that are too slow for CI. */
export const SLOW = /19 MB|then larger|50000|snapshot, with 4/;

/** The tests by name. Each takes an empty KV, the engine, and a function that prints a measurement. */
export const COST_TESTS = Object.entries(SCENARIOS).map(([name, scenario]) => [
  name,
  async (kv, module, report) => {
    const world = new World(kv, module, report);
    try {
      await scenario(world);
    } finally {
      await world.close();
    }
  },
]);
