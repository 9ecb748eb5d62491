// cachelet/unstorage under unstorage 1. tests/packaging/projects/adapters.mjs covers unstorage 2.
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { open } from "cachelet/slim";
import { unstorageDriver } from "cachelet/unstorage";
import { createStorage, prefixStorage, restoreSnapshot, snapshot } from "unstorage";

/** Opens a database whose clock only the test moves. */
async function setUp(t, options) {
  const clock = { now: 1_800_000_000_000 };
  const db = await open({ now: () => clock.now });
  t.after(() => db.close());
  const driver = unstorageDriver(db, options);
  return { db, clock, driver, storage: createStorage({ driver }) };
}

test("items keep their values", async (t) => {
  const { storage } = await setUp(t);
  for (const value of [{ title: "ü" }, [1], "text", "", "\uFEFFmarked", 0, false, null]) {
    await storage.setItem("a", value);
    assert.deepEqual([await storage.hasItem("a"), await storage.getItem("a")], [true, value]);
  }
  await storage.removeItem("a");
  assert.deepEqual([await storage.hasItem("a"), await storage.getItemRaw("a")], [false, null]);
});

test("setItemRaw() stores binary data as it is, and plain data as JSON", async (t) => {
  const { storage } = await setUp(t);
  const bytes = Uint8Array.of(0, 255, 10, 200);
  const { buffer } = Uint8Array.of(1, 1, ...bytes, 1, 1);
  const blob = new Blob([bytes]);
  const views = [Buffer.from(bytes), new Uint16Array(buffer, 2, 2), new DataView(buffer, 2, 4)];
  for (const [index, value] of [bytes, bytes.buffer, ...views, blob, blob.stream()].entries()) {
    await storage.setItemRaw(`raw:${index}`, value);
    assert.deepEqual([...(await storage.getItemRaw(`raw:${index}`))], [...bytes]);
  }
  for (const value of ["text", 5, true, null, { a: [1] }]) {
    await storage.setItemRaw("plain", value);
    assert.deepEqual(await storage.getItem("plain"), value);
  }
  for (const value of [new Map([[1, 2]]), Readable.from(["a"]), () => {}])
    await assert.rejects(storage.setItemRaw("other", value), { name: "TypeError", message: /expects bytes/ });
});

test("the TTL of an item overrides that of the call, and of the driver", async (t) => {
  const { db, clock, storage } = await setUp(t, { ttl: 60 });
  await storage.setItem("default", 1);
  await storage.setItemRaw("fraction", "1", { ttl: 0.5 });
  await storage.setItem("zero", 1, { ttl: 0 });
  await storage.setItem("infinite", 1, { ttl: Infinity });
  await storage.setItem("negative", 1, { ttl: -1 });
  await storage.setItems([{ key: "batch", value: 1 }]);
  await storage.setItems(
    [
      { key: "common", value: 1 },
      { key: "own", value: 1, options: { ttl: 3600 } },
    ],
    { ttl: 5 },
  );
  const keys = ["default", "fraction", "zero", "infinite", "negative", "batch", "common", "own"];
  assert.deepEqual(
    keys.map((key) => db.pttl(`storage:${key}`)),
    [60_000, 500, -1, -1, -2, 60_000, 5000, 3_600_000],
  );
  clock.now += 60_000;
  assert.deepEqual((await storage.getKeys()).sort(), ["infinite", "own", "zero"]);
  await storage.setMeta("own", { author: "ada" });
  assert.deepEqual({ ...(await storage.getMeta("own")) }, { ttl: 3540, author: "ada" });
  assert.deepEqual({ ...(await storage.getMeta("absent")) }, {});
});

test("getKeys() and clear() respect the base, folders, depth and mount points", async (t) => {
  const { db, driver, storage } = await setUp(t, { base: "s*" });
  db.set("site:other", "stays");
  await restoreSnapshot(storage, { top: 1, "docs/a": 2, "docs/deep/b": 3, "docs2/c": 4, "[d]ocs/e": 5 });
  await storage.setMeta("docs/a", { author: "ada" });
  assert.deepEqual((await storage.getKeys("docs")).sort(), ["docs:a", "docs:deep:b"]);
  assert.deepEqual(await storage.getKeys("docs", { maxDepth: 1 }), ["docs:a"]);
  assert.deepEqual(await snapshot(storage, "[d]ocs"), { e: 5 });
  assert.deepEqual(await prefixStorage(storage, "docs2").getItems(["c"]), [{ key: "c", value: 4 }]);

  const mounted = createStorage().mount("mount", driver);
  assert.deepEqual(await mounted.getKeys("mount/docs2"), ["mount:docs2:c"]);
  await driver.clear("docs");
  assert.deepEqual((await storage.getKeys()).sort(), ["[d]ocs:e", "docs2:c", "top"]);
  await mounted.clear("mount");
  await mounted.dispose();
  assert.deepEqual(db.keys("*"), ["site:other"]);
});

test("batches may be large, and getKeys() returns a key once even if SCAN repeats it", async (t) => {
  const { db, driver, storage } = await setUp(t);
  const items = Array.from({ length: 2100 }, (_, value) => ({ key: `k${value}`, value }));
  await storage.setItems(items);
  assert.deepEqual(await storage.getItems(items.map(({ key }) => key)), items);
  const { mock } = t.mock.method(driver.getInstance(), "scanIterator", () => [...db.keys("*"), ...db.keys("*")]);
  assert.equal((await storage.getKeys()).length, items.length);
  mock.restore();
  await storage.clear();
  assert.equal(db.dbsize(), 0);
});
