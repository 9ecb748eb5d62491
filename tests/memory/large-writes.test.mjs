// @ts-check
// Large writes to a cache that is full of small keys. The tests count evicted keys and moved blocks instead of time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";

const KB = 1 << 10;
const MB = 1 << 20;

/** A cache with a fixed seed and a manual clock. */
class Cache {
  now = 1_700_000_000_000;
  #keys = 0;

  /**
   * @param {import("node:test").TestContext} t
   * @param {number} memoryLimit
   * @param {number} maxmemory
   */
  constructor(t, memoryLimit, maxmemory, policy = "allkeys-lru") {
    const config = { maxmemory, "maxmemory-policy": policy };
    this.db = openSync({ memoryLimit, config, seed: [1, 2], now: () => this.now });
    t.after(() => this.db.close());
  }

  /** @param {string} name A numeric field of INFO. */
  stat(name) {
    return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(String(this.db.call("INFO")))?.[1]);
  }

  /**
   * Writes new keys, a second after the previous ones.
   * @param {number} count
   * @param {number} size
   */
  add(count, size) {
    this.now += 1000;
    const value = "v".repeat(size);
    for (let index = 0; index < count; index++) this.db.set(`key:${this.#keys++}`, value);
  }

  /**
   * Writes small keys until some are evicted.
   * @param {number} size
   */
  fill(size) {
    while (this.stat("evicted_keys") === 0) this.add(2000, size);
  }

  /**
   * Writes one value, and counts the work that it caused.
   * @param {number} size
   */
  measureWrite(size) {
    const [evicted, moved] = [this.stat("evicted_keys"), this.stat("active_defrag_hits")];
    this.add(1, size);
    return { evicted: this.stat("evicted_keys") - evicted, moved: this.stat("active_defrag_hits") - moved };
  }
}

test("a series of large writes shares the eviction of small keys, and moves few blocks", (t) => {
  const cache = new Cache(t, 48 * MB, 24 * MB);
  // Small keys replace some of the older values, so that both are spread over the heap.
  cache.add(100, 500 * KB);
  for (let round = 0; round < 10; round++) cache.add(5000, 120);
  const work = Array.from({ length: 30 }, (_, index) => {
    const result = cache.measureWrite(1500 * KB + ((index * 7) % 16) * 100 * KB);
    assert.ok(cache.stat("used_memory") < 1.25 * 24 * MB, "the excess is at most a quarter of maxmemory");
    return result;
  });
  assert.ok(cache.db.dbsize() < 100, "the small keys have been evicted");
  assert.deepEqual(
    work.filter(({ evicted, moved }) => evicted > 10_000 || moved > 4000),
    [],
  );
  for (let turn = 0; turn < 100; turn++) cache.db.set("small", "v");
  assert.ok(cache.stat("used_memory") < 24 * MB + 64 * KB, "later commands finish evicting");
});

test("a single large write leaves eviction to the commands after it", (t) => {
  const cache = new Cache(t, 16 * MB, 6 * MB);
  cache.fill(120);
  const { evicted } = cache.measureWrite(1200 * KB);
  assert.ok(evicted < 2500, `${evicted} keys were evicted`);
  for (let turn = 0; turn < 30; turn++) cache.db.set("small", "v");
  assert.ok(cache.stat("used_memory") < 6 * MB + 64 * KB);
});

test("room for a large value is made by moving a few large blocks instead of many small ones", (t) => {
  const cache = new Cache(t, 18 * MB, 0, "noeviction");
  // The first half of the heap is sparse, with many blocks. The second is denser, with few.
  cache.add(50_000, 120);
  cache.add(32, 200 * KB);
  const isKept = (/** @type {number} */ index) => (index < 50_000 ? index % 4 === 0 : index % 2 === 0);
  for (let index = 0; index < 50_032; index++) if (!isKept(index)) cache.db.del(`key:${index}`);
  const { moved } = cache.measureWrite(2000 * KB);
  assert.ok(moved > 0 && moved < 100, `${moved} blocks were moved`);
  for (let index = 0; index < 50_032; index++) {
    if (isKept(index)) assert.equal(cache.db.get(`key:${index}`), "v".repeat(index < 50_000 ? 120 : 200 * KB));
  }
});

/** Its tree takes many times the size of its text. */
const DOCUMENT = JSON.stringify(Array.from({ length: 12_000 }, (_, index) => ({ a: [index % 10] })));

/** @type {Record<string, [string, ...string[]]>} */
const JSON_WRITES = {
  "a new document": ["JSON.SET", "new", "$", DOCUMENT],
  "a part of a document": ["JSON.SET", "doc", "$[0]", DOCUMENT],
  "a value at many matches": ["JSON.SET", "doc", "$[*]", JSON.stringify("v".repeat(10 * KB))],
};

for (const [name, write] of Object.entries(JSON_WRITES)) {
  test(`at memoryLimit, a JSON write evicts keys for ${name}`, (t) => {
    const cache = new Cache(t, 8 * MB, 0);
    cache.fill(500);
    cache.now += 1000;
    cache.db.call("JSON.SET", "doc", "$", JSON.stringify(Array(200).fill(0)));
    const before = cache.db.dbsize();
    assert.equal(cache.db.call(...write), "OK");
    assert.ok(cache.db.dbsize() > before / 3, "many keys remain");
  });
}

test("a JSON write that can never fit fails, changes nothing and does not empty the cache", (t) => {
  const cache = new Cache(t, 8 * MB, 0);
  cache.fill(500);
  cache.now += 1000;
  const zeros = JSON.stringify(Array(2000).fill(0));
  cache.db.call("JSON.SET", "doc", "$", zeros);
  const before = cache.db.dbsize();
  assert.throws(() => cache.db.call("JSON.SET", "doc", "$[*]", JSON.stringify("v".repeat(10 * KB))), { code: "OOM" });
  assert.equal(cache.db.call("JSON.GET", "doc"), zeros);
  assert.ok(cache.db.dbsize() > before / 3);
});
