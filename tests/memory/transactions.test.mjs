// In a full cache, a transaction runs completely or not at all, and one that does not run evicts nothing.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cache, text } from "./support/cache.mjs";
import { runsAllCases } from "./support/selection.mjs";
import { STORES } from "./support/stores.mjs";
import { MB, range } from "./support/values.mjs";

const LIMIT = 16 * MB;

const COUNTS = [4, 40, 1000, 10_000];

const SETUPS = {
  "memory only": {},
  storage: { hasStorage: true },
  "a replica": { hasReplica: true },
  maxstorage: { hasStorage: true, config: { maxstorage: "1gb" } },
  "maxstorage, on demand": { hasStorage: true, loadOnDemand: true, config: { maxstorage: "1gb" } },
  "maxstorage, no maxmemory": { hasStorage: true, config: { maxstorage: "1gb", maxmemory: 0 } },
  "no maxmemory, on demand": { hasStorage: true, loadOnDemand: true, config: { maxmemory: 0 } },
};

const WRITES = {
  SET: (key, value) => ["SET", key, value, "EX", "1000"],
  HSET: (key, value) => ["HSET", key, "field", value],
  ZADD: (key, value) => ["ZADD", key, "1", value],
  XADD: (key, value) => ["XADD", key, "*", "field", value],
  "RPUSH to one list": (_, value) => ["RPUSH", "new:0", value],
};

async function openFull(t, { hasStorage, hasReplica, config, ...options }) {
  const cache = await Cache.open(t, {
    memoryLimit: LIMIT,
    ...options,
    ...(hasStorage && { storage: STORES.memory() }),
    config: { maxmemory: LIMIT / 2, ...config },
  });
  if (hasReplica) await cache.addReplica();
  await refill(cache);
  return cache;
}

let lastId = 0;
const refill = (cache) => cache.fill((at) => ["SET", `old:${++lastId}`, text(at, at % 200 ? 800 : 30_000)], 200);

for (const [turn, [setup, options]] of Object.entries(SETUPS).entries())
  for (const [index, [name, write]] of Object.entries(WRITES).entries())
    for (const count of runsAllCases ? COUNTS : COUNTS.slice(0, -1).filter((_, at) => (at + turn + index) % 4 === 0))
      test(`${count} × ${name} run completely or not at all: ${setup}`, async (t) => {
        const cache = await openFull(t, options);
        const keys = range(count, (at) => `new:${at}`);
        for (let bytes = MB / 4; ; bytes *= 1.3) {
          const commands = keys.map((key, at) => write(key, text(at, bytes / count)));
          const reply = (await cache.client.send([["MULTI"], ...commands, ["EXEC"]])).at(-1);
          await cache.settle();
          if (reply.isError) {
            assert.ok(bytes > MB / 4, reply.text);
            return assert.equal(cache.db.exists(keys[0]), 0, reply.text);
          }
          assert.equal(reply.text.match(/^-.*/gm)?.length, undefined, `Commands failed at ${Math.round(bytes)} bytes`);
          await cache.load(count, (at) => ["DEL", keys[at]], 1000);
          await refill(cache);
        }
      });

for (const setup of ["storage", "maxstorage"]) {
  for (const count of [6, 7, 8])
    test(`an idle transaction of ${count} large values leaves room for small writes: ${setup}`, async (t) => {
      const cache = await openFull(t, SETUPS[setup]);
      await cache.run(["SET", "export", text(0, 2_000_000)]);
      await refill(cache);
      await cache.socket.send([["MULTI"], ...range(count, (at) => ["SET", "queued", text(at, 800_000)])]);
      for (const at of range(200)) await cache.run(["SET", `new:${at}`, text(at, 800)]);
    });

  for (const count of [8, 20, 300])
    test(`transactions of ${count} values that exceed memoryLimit keep the floor: ${setup}`, async (t) => {
      const cache = await openFull(t, SETUPS[setup]);
      const keys = cache.db.dbsize();
      const commands = range(count, (at) => ["SET", `new:${at}`, text(at, LIMIT / count)]);
      for (let round = 0; round < 3; round++) {
        assert.match((await cache.socket.send([["MULTI"], ...commands, ["EXEC"]])).at(-1).text, /^-EXECABORT/);
        await cache.settle();
      }
      assert.ok(cache.db.dbsize() > 0.9 * keys, `${cache.db.dbsize()} of ${keys} keys are left`);
    });
}

for (const setup of ["memory only", "storage"])
  test(`a queued write that EXEC could never run keeps the floor: ${setup}`, async (t) => {
    const cache = await openFull(t, { ...SETUPS[setup], memoryLimit: 6 * MB, config: { maxmemory: 3 * MB } });
    const keys = cache.db.dbsize();
    const fields = range(50_000, (at) => [`f${at}`, "vvvvvvvv"]).flat();
    const replies = await cache.client.send([["MULTI"], ["HSET", "wide", ...fields], ["EXEC"]]);
    assert.match(replies.at(-1).text, /^-EXECABORT/);
    await cache.settle();
    assert.ok(cache.db.dbsize() > 0.9 * keys, `${cache.db.dbsize()} of ${keys} keys are left`);
  });
