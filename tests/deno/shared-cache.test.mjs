// Stampede protection of `cachelet/cache` between instances whose reads come from memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCache, withLock } from "../../dist/cache/index.js";
import { Fleet } from "./fleet.mjs";
import { until } from "../support/wait.mjs";

const tags = ["a", "b", "c", "d"];

for (const shards of [1, 4]) {
  // The fleet's clock stands still, so memory never becomes too old.
  const pair = async (t) => {
    const fleet = new Fleet(t, { shards, maxStale: 60_000 });
    return [await fleet.open(), await fleet.open()];
  };

  test(`a caller that waits for another instance's load gets its value, with ${shards} shards`, async (t) => {
    const [a, b] = await pair(t);
    let finish;
    const loaded = createCache(a).wrap("key", () => new Promise((resolve) => (finish = resolve)), { tags });
    await until(() => finish);
    const waited = createCache(b, { loadTimeout: "10s" }).wrap("key", assert.fail, { tags });
    await until("the caller waits", async () => (await a.keys("cache:o:*")).length > 0);
    finish("value");
    assert.deepEqual(await Promise.all([loaded, waited]), ["value", "value"]);
  });

  test(`a lock's holder reads the previous holder's writes, with ${shards} shards`, async (t) => {
    const [a, b] = await pair(t);
    const increment = (db) => Promise.all(tags.map(async (key) => db.set(key, Number(await db.get(key)) + 1)));
    for (const db of [a, b, a, b]) await withLock(db, "job", () => increment(db));
    assert.deepEqual(await b.mget(tags), ["4", "4", "4", "4"]);
  });

  test(`a waiter for a lock commits its place in line, but no poll, with ${shards} shards`, async (t) => {
    const fleet = new Fleet(t, { shards });
    const [a, b] = [await fleet.open(), await fleet.open()];
    let requests = 0;
    let waiter;
    b.trace((_, run) => (requests++, run()));
    const work = async () => {
      waiter = withLock(b, "job", () => "ran");
      await until(() => requests >= 3);
      const { commits } = await fleet.count(() => until(() => requests >= 8));
      assert.deepEqual([commits, await a.dbsize()], [0, 2]);
    };
    await withLock(a, "job", work, { ttl: "1h" });
    assert.equal(await waiter, "ran");
  });

  test(`an entry is not loaded again because its tags are newer than memory, with ${shards} shards`, async (t) => {
    const [a, b] = await pair(t);
    await createCache(a).wrap("key", () => "value", { tags });
    await b.del("{cache:k:key}absent");
    assert.equal(await createCache(b).wrap("key", () => "loaded again", { tags }), "value");
  });
}
