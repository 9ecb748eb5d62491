// DEBUG EVICTIONS reports the real choices of each eviction policy.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";

const VALUE = "x".repeat(10_000);

/** Writes 60 keys, one a second, into room for about 20. */
async function filled(policy, records) {
  let now = 1e12;
  const db = await open({ seed: 1, now: () => now, config: { "enable-debug-command": "yes" } });
  db.call("DEBUG", "EVICTIONS", records);
  db.set("key:0", VALUE, { ex: 1000 });
  const used = Number(/used_memory:(\d+)/.exec(db.info("memory"))[1]);
  db.call("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", used + 19.5 * VALUE.length);
  for (let n = 1; n < 60; n++) {
    now += 1000;
    db.set(`key:${n}`, VALUE, { ex: 1000 });
    for (let reads = n % 7; reads > 0; reads--) db.get(`key:${n}`);
  }
  const result = { keys: db.keys("*").toSorted(), log: db.call("DEBUG", "EVICTIONS") };
  await db.close();
  return result;
}

for (const [policy, order, sign] of [
  ["allkeys-lru", "lru", 1],
  ["allkeys-lfu", "lfu", -1],
  ["volatile-ttl", "ttl", -1],
]) {
  test(`${policy}: each victim is the best candidate, and recording does not change it`, async () => {
    const [plain, { keys, log }] = [await filled(policy, 0), await filled(policy, 10)];
    assert.deepEqual([plain.log, plain.keys], [[], keys]);
    assert.equal(log.length, 10);
    for (const [index, [number, name, [victim, value], sampled, pool]] of log.entries()) {
      assert.deepEqual([number, name, keys.includes(victim)], [60 - keys.length - index, order, false]);
      assert.ok(sampled.length >= 5);
      assert.ok([...sampled, ...pool].every(([, other]) => sign * (value - other) >= 0));
    }
  });
}

test("the number of records is limited", async () => {
  await assert.rejects(filled("allkeys-lru", 101), /between 0 and 100/);
});
