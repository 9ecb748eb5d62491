// The check of a full store's writes, on a manual clock and with every SQL statement in view.
// object-safety.test.mjs has the scenarios that run in workerd.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cache, text } from "../memory/support/cache.mjs";
import { info } from "../memory/support/state.mjs";
import { MB, range } from "../memory/support/values.mjs";
import { SqliteDisk } from "../simulator/sqlite-disk.mjs";

const REFUSAL = "-OOM command not allowed when storage is full.\r\n";

async function openObject(t, disk, config) {
  const cache = await Cache.open(t, {
    memoryLimit: 8 * MB,
    storage: disk.storage,
    loadOnDemand: true,
    config: { maxstorage: "500mb", "maxmemory-policy": "noeviction", appendfsync: "always", ...config },
  });
  cache.db.instance.door.rarely((engine) => engine.defer_expiry(true));
  return cache;
}

test("a store that was never full neither probes nor asks for its size", async (t) => {
  const disk = new SqliteDisk(t);
  const usedBytes = t.mock.getter(disk, "usedBytes");
  const cache = await openObject(t, disk);
  const exec = t.mock.method(disk.objectStorage.sql, "exec");
  await cache.load(100, (at) => ["SET", `key:${at}`, text(at, 20 * at)], 10);
  assert.ok(exec.mock.callCount() > 0);
  assert.ok(exec.mock.calls.every(({ arguments: [query] }) => !query.includes("zeroblob")));
  await cache.restart();
  await cache.run(["SET", "key", "value"]);
  assert.equal(usedBytes.mock.callCount(), 0);
});

test("a store full of paged keys takes writes again once they have expired", async (t) => {
  const disk = new SqliteDisk(t);
  disk.limitTo(4 * MB);
  const cache = await openObject(t, disk, { maxmemory: "1mb" });
  const write = (at) => ["SET", `key:${at}`, text(at, 900), ...(at % 2 === 0 ? ["EX", 100] : [])];
  let count = 0;
  while (!(await cache.send(write(count))).isError) count++;
  assert.ok(Number(info(cache.db, "persistence").stored_keys) > count / 2);
  const large = ["SET", "page", text(0, 200_000)];
  assert.equal((await cache.send(large)).text, REFUSAL);
  await cache.settle(200_000);
  await cache.simulation.until("the keys have expired", () => cache.db.dbsize() <= count / 2);
  await cache.run(large);
  assert.equal(disk.abortReason, undefined);
  await cache.restart();
  assert.equal(range(count).filter((at) => cache.db.get(`key:${at}`) === text(at, 900)).length, Math.floor(count / 2));
});
