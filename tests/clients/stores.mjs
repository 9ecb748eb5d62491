// cachelet/keyv and cachelet/unstorage under the libraries as published. Keyv's own suite is among tests/projects/kinds.mjs.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createCache } from "cache-manager";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import { keyvStore } from "../../dist/cache/keyv.js";
import { unstorageDriver } from "../../dist/cache/unstorage.js";
import { open } from "../../dist/platform/node.js";

let now = 1_800_000_000_000;
let db;
before(async () => (db = await open({ now: () => now })));
after(() => db.close());

test("Keyv: namespaces, many keys, iteration, expiry; others' keys stay", async () => {
  db.set("other", "stays");
  const [users, teams] = ["us*rs", "teams"].map((namespace) => new Keyv({ store: keyvStore(db), namespace }));
  await users.set("1", { name: "ü" });
  await users.setMany([
    { key: "2", value: Buffer.from("bytes") },
    { key: "3", value: 3, ttl: 60_000 },
  ]);
  await teams.set("1", "red");
  assert.deepEqual(await users.get(["1", "2", "4"]), [{ name: "ü" }, Buffer.from("bytes"), undefined]);
  assert.equal(db.pttl("keyv/us*rs:3"), 60_000);
  const met = [];
  for await (const [key] of users.iterator()) met.push(key);
  assert.deepEqual(met.sort(), ["1", "2", "3"]);
  now += 60_000;
  assert.deepEqual([await users.has("3"), await users.delete("3"), await users.delete("1")], [false, false, true]);
  await users.clear();
  assert.deepEqual([await users.get("2"), await teams.get("1"), db.get("other")], [undefined, "red", "stays"]);
});

test("Keyv without key prefixes: its namespace still keeps it apart", async () => {
  const [one, two] = ["one", "two"].map(
    (namespace) => new Keyv({ store: keyvStore(db), namespace, useKeyPrefix: false }),
  );
  await one.set("a", 1);
  await two.setMany([{ key: "a", value: 2 }]);
  assert.deepEqual([await one.get("a"), await two.get(["a"]), await two.has("a")], [1, [2], true]);
  await one.clear();
  assert.deepEqual([await one.get("a"), await two.get("a"), await two.delete("a")], [undefined, 2, true]);
});

test("cache-manager: slow work is done once", async () => {
  const cache = createCache({
    stores: [new Keyv({ store: keyvStore(db.portable()), namespace: "cache" })],
    ttl: 60_000,
  });
  let done = 0;
  const slow = () => cache.wrap("answer", async () => ({ done: ++done }));
  assert.deepEqual(await Promise.all([slow(), slow()]), [{ done: 1 }, { done: 1 }]);
  assert.deepEqual(await slow(), { done: 1 });
  await cache.clear();
  assert.equal(await cache.get("answer"), undefined);
});

test("unstorage: items, bytes, folders, expiry", async () => {
  const storage = createStorage({ driver: unstorageDriver(db, { ttl: 60 }) });
  await storage.setItem("docs:a.json", { title: "A" });
  await storage.setItem("docs:b.txt", "text", { ttl: 3600 });
  await storage.setItemRaw("image", Uint8Array.of(0, 255, 10));
  assert.deepEqual(await storage.getItem("docs:a.json"), { title: "A" });
  assert.deepEqual([...(await storage.getItemRaw("image"))], [0, 255, 10]);
  assert.deepEqual(
    (await storage.getItems(["docs:b.txt", "none"])).map(({ value }) => value),
    ["text", null],
  );
  assert.deepEqual((await storage.getKeys("docs")).sort(), ["docs:a.json", "docs:b.txt"]);
  assert.equal((await storage.getMeta("docs:b.txt")).ttl, 3600);
  now += 60_000;
  assert.deepEqual([await storage.hasItem("docs:a.json"), await storage.hasItem("docs:b.txt")], [false, true]);
  await storage.clear();
  assert.deepEqual(await storage.getKeys(), []);
  assert.equal(db.get("other"), "stays");
  await storage.dispose();
});
