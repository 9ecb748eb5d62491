// `allkeys-auto` and `volatile-auto`. Every run is seeded and has a manual clock.
import assert from "node:assert/strict";
import { openSync } from "../../dist/platform/node.js";
import { Place, range, text } from "../persistence/maxstorage/place.mjs";
import { bytesFor, hitRatio, mixedValue, request, WORKLOADS } from "../support/cache-workloads.mjs";
import { infoField } from "./endurance/engine.mjs";
import { sampledTest } from "./support/selection.mjs";

const test = sampledTest(/can be read after/, /only keys with a TTL/, /RESTORE/);

const HELD = 1000;
const maxmemory = bytesFor(openSync, HELD);
const ZIPF = WORKLOADS["Zipf 0.99"](30_000, HELD);

function cache(t, config, now = () => 1_800_000_000_000) {
  const all = { maxmemory, "maxmemory-policy": "allkeys-auto", ...config };
  const db = openSync({ seed: [1, 2], now, config: all });
  t.after(() => db.close());
  return db;
}

const gain = (keys, options) =>
  hitRatio(openSync, keys, { ...options, policy: "allkeys-auto" }) -
  hitRatio(openSync, keys, { ...options, policy: "allkeys-lru" });

const MIN_GAINS = {
  "Zipf 0.99 and scans": 5,
  loop: 30,
  "shifting Zipf 0.9": 1,
  "read twice": -0.3,
  "recency only": -0.3,
};
for (const [name, min] of Object.entries(MIN_GAINS)) {
  test(`${name}: the hit ratio is at least ${min} points above LRU's`, () => {
    const points = gain(WORKLOADS[name](100_000, HELD), { maxmemory });
    assert.ok(points >= min, `${points} points`);
  });
}

test("mixed value sizes increase the gain", () => {
  const mixed = gain(ZIPF, { maxmemory: bytesFor(openSync, HELD, mixedValue), makeValue: mixedValue });
  assert.ok(mixed > gain(ZIPF, { maxmemory }) + 1);
});

test("the request rate has no effect, although it changes which reads the read cache serves", () => {
  const ratios = [0.01, 100, 1e6].map((rate) => hitRatio(openSync, ZIPF, { policy: "allkeys-auto", maxmemory, rate }));
  assert.equal(new Set(ratios).size, 1, String(ratios));
});

test("the policy adapts to a feed whose misses are not written back", (t) => {
  for (const distance of [() => HELD / 2, (index) => (index * 7919) % (0.6 * HELD)]) {
    const [lru, auto] = ["allkeys-lru", "allkeys-auto"].map((policy) => {
      let now = 1_800_000_000_000;
      const db = cache(t, { "maxmemory-policy": policy }, () => now);
      const hits = range(10 * HELD).map((index) => {
        now += 100;
        db.set(`item:${index}`, text(0, 200));
        return db.get(`item:${index - distance(index)}`) !== null;
      });
      return hits.slice(5 * HELD).filter(Boolean).length;
    });
    assert.ok(auto >= 0.997 * lru, `${auto} hits, against ${lru}`);
  }
});

const WRITERS = {
  SET: (db, key) => db.set(key, text(0, 200)),
  "SET and GET": (db, key) => [db.set(key, text(0, 200)), db.get(key)],
  "HSET and EXPIRE": (db, key) => [db.hset(key, { a: text(0, 60), b: text(1, 60) }), db.expire(key, 100)],
  "SET with one hash tag": (db, key) => db.set(`{tag}${key}`, text(0, 200)),
};
for (const [name, write] of Object.entries(WRITERS)) {
  test(`popular keys survive a scan of ten times the cache by ${name}`, (t) => {
    const [db, popular] = [cache(t), range(HELD / 3)];
    for (let round = 0; round < 5; round++) for (const key of popular) request(db, key);
    for (const index of range(10 * HELD)) write(db, `scan:${index}`);
    const left = db.exists(...popular.map((key) => `key:${key}`));
    assert.ok(left >= 0.98 * popular.length, `${left} are left`);
  });
}

test("a key can be read after it was written, and a large key stays once it is in regular use", (t) => {
  const db = cache(t);
  for (const key of ZIPF) request(db, key);
  db.set("large", text(0, 30_000));
  for (const [index, key] of ZIPF.entries()) {
    request(db, key);
    assert.equal(db.exists(`key:${key}`), 1);
    if (index % 50 !== 0 || db.strlen("large") === 30_000) continue;
    // A new key is on probation. With about one seed in five, this one is evicted a few times before it is protected.
    assert.ok(index < HELD / 2, `evicted after ${index} requests`);
    db.set("large", text(0, 30_000));
  }
});

test("volatile-auto evicts only keys with a TTL", (t) => {
  const db = cache(t, { "maxmemory-policy": "volatile-auto" });
  for (const key of range(HELD / 2)) request(db, key);
  for (const index of range(5 * HELD)) db.set(`volatile:${index}`, text(0, 200), { ex: 100 });
  assert.equal(db.keys("key:*").length, HELD / 2);
  assert.throws(() => range(2 * HELD).forEach((key) => request(db, key)), { code: "OOM" });
  assert.deepEqual(db.keys("volatile:*"), []);
});

test("after a change from LRU, the unused old keys leave first", (t) => {
  const db = cache(t, { "maxmemory-policy": "allkeys-lru" });
  for (const key of range(HELD)) request(db, key);
  db.configSet("maxmemory-policy", "allkeys-auto");
  for (const index of range(HELD / 2)) db.set(`new:${index}`, text(0, 200));
  assert.equal(db.keys("new:*").length, HELD / 2);
});

test("OBJECT and RESTORE use the level", (t) => {
  const db = cache(t);
  db.set("a", "1");
  db.call("RESTORE", "b", 0, db.dump("a"), "FREQ", 200);
  db.set("c", "1");
  assert.deepEqual([db.objectFreq("b"), db.objectFreq("c"), db.objectIdletime("missing")], [15, 0, null]);
  assert.throws(() => db.objectIdletime("a"), /auto maxmemory policy/);
});

/** Replays requests on a store, and calls `pause` after every 200. */
async function replay(policy, loadOnDemand, pause) {
  const config = { maxstorage: 0, maxmemory: maxmemory + 100_000, "maxmemory-policy": policy };
  const place = new Place({ seed: [1, 2], loadOnDemand, config });
  let hits = 0;
  place.wake();
  for (const [index, key] of ZIPF.entries()) {
    hits += Number(request(place.db, key));
    if (index % 200 > 0) continue;
    await place.pass(9000);
    pause?.(place, { seed: [index, 3] });
  }
  place.sleep();
  return { percent: (100 * hits) / ZIPF.length, writes: place.calls.write };
}

test("the history survives hibernation, with no more writes than LRU", async () => {
  const hibernate = (place, options) => place.wake(options);
  const [auto, lru] = [await replay("allkeys-auto", true, hibernate), await replay("allkeys-lru", true, hibernate)];
  const awake = await replay("allkeys-auto", true);
  const results = JSON.stringify({ auto, lru, awake });
  assert.ok(auto.percent > lru.percent + 3 && auto.percent > awake.percent - 0.5, results);
  assert.ok(auto.writes <= lru.writes, results);
});

test("a snapshot stores the history", async () => {
  const restarted = await replay("allkeys-auto", false, (place, options) => [
    place.db.call("SAVE"),
    place.wake(options),
  ]);
  const saved = await replay("allkeys-auto", false, (place) => place.db.call("SAVE"));
  assert.ok(restarted.percent > saved.percent - 0.5, JSON.stringify({ restarted, saved }));
});

test("maxstorage keeps more popular values, both in the store and in memory", () => {
  const [lru, auto] = ["allkeys-lru", "allkeys-auto"].map((policy) => {
    const place = new Place({ seed: [1, 2], config: { maxstorage: "10mb", "maxmemory-policy": policy } });
    const db = place.wake();
    const { get, put } = place.counted(() => {
      for (const key of ZIPF.subarray(0, 15_000)) {
        place.now += 10;
        request(db, key, () => text(key, 10_000));
      }
    });
    assert.ok(infoField(db, "stats", "evicted_keys") > HELD);
    place.sleep();
    return { misses: put, outsideMemory: get + put };
  });
  assert.ok(
    auto.misses < 0.95 * lru.misses && auto.outsideMemory < 0.95 * lru.outsideMemory,
    JSON.stringify({ lru, auto }),
  );
});
