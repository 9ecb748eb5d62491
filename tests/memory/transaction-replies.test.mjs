// A transaction applies all its writes, however much memory the replies to its reads take.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cache, text } from "./support/cache.mjs";
import { STORES } from "./support/stores.mjs";
import { MB, range } from "./support/values.mjs";

const LIMIT = 8 * MB;

const SETUPS = {
  "memory only": () => ({}),
  storage: () => ({ storage: STORES.memory() }),
  maxstorage: () => ({ storage: STORES.memory(), config: { maxstorage: "1gb" } }),
};

for (const [setup, optionsOf] of Object.entries(SETUPS))
  for (const size of [2000, 50_000, 300_000])
    test(`reads of ${size} bytes give way to the writes of their transaction: ${setup}`, async (t) => {
      const cache = await Cache.open(t, { memoryLimit: LIMIT, ...optionsOf() });
      const value = text(1, size);
      const large = text(2, MB / 2);
      const count = Math.ceil((1.2 * LIMIT) / size);
      cache.db.set("value", value);
      for (const round of range(3)) {
        const transaction = cache.db.multi().del("count", "large", "copy");
        for (let at = 0; at < count; at++) transaction.get("value").incr("count");
        const replies = transaction.set("large", large).copy("large", "copy").exec({ keepErrors: true }).slice(1);

        for (const at of range(count)) {
          const read = replies[2 * at];
          assert.ok(read === value || read.code === "OOM", `round ${round}, read ${at}`);
          assert.equal(replies[2 * at + 1], at + 1);
        }
        assert.ok(replies.filter((reply) => reply === value).length * size > LIMIT / 8, "too many replies are lost");
        assert.ok(cache.db.get("copy") === large, replies.slice(-2).join());
        await cache.settle();
      }
      if (setup !== "memory only") await cache.restart();
      assert.equal(cache.db.get("count"), String(count));
    });

test("scripts that only read give way too", async (t) => {
  const { db } = await Cache.open(t, { memoryLimit: LIMIT });
  const count = 5000;
  const value = text(1, 2000);
  db.set("value", value);
  const transaction = db.multi();
  for (let at = 0; at < count; at++) transaction.call("EVAL", "return redis.call('GET', 'value')", 0).incr("count");
  const replies = transaction.exec({ keepErrors: true });
  assert.equal(replies.at(-1), count);
  assert.equal(db.get("count"), String(count));
});

test("if not even errors fit beside the replies to writes, EXEC says that it has run", async (t) => {
  const { db } = await Cache.open(t, { memoryLimit: LIMIT });
  db.set("value", text(1, 2000));
  const transaction = db.multi().incr("count");
  for (let at = 0; at < 10_000; at++) transaction.call("GETEX", "value", "EX", 1000);
  assert.throws(() => transaction.incr("count").exec({ keepErrors: true }), /OOM the transaction has run/);
  assert.equal(db.get("count"), "2");
});
