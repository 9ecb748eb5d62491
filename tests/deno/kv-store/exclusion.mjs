// `denoKV()` and `openShared()` never run on the same prefix.
import assert from "node:assert/strict";
import { open, openSync } from "cachelet";
import { openShared } from "cachelet/deno";
import { denoKV } from "cachelet/storage/deno-kv";
import { memory } from "cachelet/storage/memory";
import { assertOnlyDatabase, entriesOf, holdAt, publishes, test, withOwner, withShared } from "./support.mjs";

const IS_SHARED = { name: "StorageError", message: /holds a shared database.*openShared\(\)/ };
const HAS_DATA = { name: "StorageError", message: /holds a denoKV\(\) store.*migrate: true/ };
const IS_OPEN = { name: "StorageTakenError", message: /denoKV\(\) store is open.*migrate: true/ };

test("denoKV() refuses a shared prefix, even with takeOver, and writes nothing", async (kv) => {
  await withShared("app", { kv }, (db) => db.set("a", "1"));
  const before = await entriesOf(kv);
  for (const options of [{}, { takeOver: true }, { recover: "salvage" }])
    await assert.rejects(open({ storage: denoKV(kv), ...options }), IS_SHARED);
  assert.deepEqual(await entriesOf(kv), before);
  assert.equal(await withOwner(kv, (db) => db.incr("a"), { prefix: ["other"] }), 1);
});

test("a store ignores the objects of one whose prefix begins with its own", async (kv) => {
  const prefix = ["cachelet", "sessions"];
  await withOwner(kv, (db) => db.set("a", "inner"), { prefix });
  assert.equal(await withOwner(kv, (db) => db.incr("a")), 1);
  assert.equal(await withOwner(kv, (db) => db.get("a"), { prefix }), "inner");
});

test("openShared() refuses single-owner data, even without its manifest, and writes nothing", async (kv) => {
  await withOwner(kv, (db) => db.set("a", "1"));
  const before = await entriesOf(kv);
  await assert.rejects(openShared("app", { kv }), HAS_DATA);
  assert.deepEqual(await entriesOf(kv), before);
  await kv.delete(["cachelet", "manifest"]);
  await assert.rejects(openShared("app", { kv }), HAS_DATA);
});

test("a live owner is not disturbed, with or without migrate", async (kv) => {
  await withOwner(kv, async (db) => {
    db.set("a", "1");
    await db.durable();
    await assert.rejects(openShared("app", { kv }), HAS_DATA);
    await assert.rejects(openShared("app", { kv, migrate: true }), IS_OPEN);
    db.incr("a");
  });
  assert.equal(await withOwner(kv, (db) => db.get("a")), "2");
});

test("an owner that has stored nothing excludes openShared() only while it is alive", async (kv) => {
  let isDead = false;
  const owner = holdAt(kv, () => isDead, { holdsAll: true });
  const store = await denoKV(owner.kv).open();
  await assert.rejects(openShared("app", { kv }), IS_OPEN);

  isDead = true;
  const counts = await Promise.all([1, 2, 3].map(() => withShared("app", { kv }, (db) => db.incr("n"))));
  assert.deepEqual(counts.sort(), [1, 2, 3]);
  owner.resume();
  await assert.rejects(store.write([{ kind: "put", name: "manifest", bytes: new Uint8Array(1) }], true), {
    name: "StorageTakenError",
  });
  await store.close();
  await assertOnlyDatabase(kv, "app");
});

test("a delayed claim fails if a shared database was created meanwhile", async (kv) => {
  const slow = holdAt(kv, (kind) => kind === "commit");
  const opening = open({ storage: denoKV(slow.kv), takeOver: true });
  await slow.reached;
  await withShared("app", { kv });
  slow.resume();
  await assert.rejects(opening, IS_SHARED);
  await assertOnlyDatabase(kv, "app");
});

for (const [what, start, error] of [
  ["opened the store", (kv) => denoKV(kv).open(), IS_OPEN],
  ["wrote to the store and closed it", (kv) => withOwner(kv, (db) => void db.set("a", "1")), HAS_DATA],
]) {
  test(`a delayed creation fails if an owner ${what} meanwhile`, async (kv) => {
    const slow = holdAt(kv, (_, keys) => publishes(keys));
    const opening = openShared("app", { kv: slow.kv });
    await slow.reached;
    const store = await start(kv);
    slow.resume();
    await assert.rejects(opening, error);
    await store?.close();
    assert.deepEqual(await entriesOf(kv, ["cachelet", ".shared"]), []);
  });
}

test("a store that lists every key refuses the objects of a shared prefix", async (kv) => {
  await withShared("app", { kv }, (db) => db.set("a", "1"));
  const storage = memory();
  const store = storage.open();
  for await (const { key, value } of kv.list({ start: ["cachelet", "a"], end: ["cachelet", "\x7f"] }))
    store.write([{ kind: "put", name: key.at(-1), bytes: value }], true);
  store.close();
  for (const recover of ["refuse", "salvage"])
    assert.throws(() => openSync({ storage, recover }), {
      name: "StorageError",
      message: /format version 255/,
    });
});
