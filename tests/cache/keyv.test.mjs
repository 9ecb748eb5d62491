// cachelet/keyv under Keyv 5 and 6. tests/packaging/projects/adapters.mjs runs Keyv's own suite and cacheable.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCache } from "cache-manager";
import { open } from "cachelet";
import { keyvStore } from "cachelet/keyv";
import { open as openSlim } from "cachelet/slim";
import Keyv6 from "keyv";
import Keyv5 from "keyv5";

/** Opens a database whose clock only the test moves. */
async function setUp(t, openDatabase = open) {
  const clock = { now: Date.now() };
  const db = await openDatabase({ now: () => clock.now });
  t.after(() => db.close());
  return { db, clock };
}

async function entriesOf(keyv) {
  const entries = [];
  for await (const entry of keyv.iterator()) entries.push(entry);
  return entries.sort(([a], [b]) => (a < b ? -1 : 1));
}

const VERSIONS = {
  "Keyv 5": (db, options) => new Keyv5({ store: keyvStore(db), ...options }),
  "Keyv 5 without key prefixes": (db, options) =>
    new Keyv5({ store: keyvStore(db, { useKeyPrefix: false }), useKeyPrefix: false, ...options }),
  "Keyv 6": (db, options) => new Keyv6({ store: keyvStore(db), ...options }),
};

for (const [version, create] of Object.entries(VERSIONS)) {
  test(`${version}: namespaces are separate, and other keys stay`, async (t) => {
    const { db } = await setUp(t, openSlim);
    db.set("other", "stays");
    const [users, similar] = ["us*rs", "users"].map((namespace) => create(db, { namespace }));
    await users.set("1", { name: "ü" });
    assert.deepEqual(await users.setMany([{ key: "a:b", value: Buffer.from("bytes") }]), [true]);
    await similar.set("1", "red");
    assert.deepEqual(await users.get(["1", "absent"]), [{ name: "ü" }, undefined]);
    assert.deepEqual(await users.hasMany(["absent", "a:b"]), [false, true]);
    assert.deepEqual(await entriesOf(users), [
      ["1", { name: "ü" }],
      ["a:b", Buffer.from("bytes")],
    ]);
    assert.deepEqual([await users.delete("absent"), await users.delete("1")], [false, true]);
    await users.clear();
    assert.deepEqual(db.keys("*").sort(), ["keyv/users:1", "other"]);
  });

  test(`${version}: a TTL becomes the key's expiration time`, async (t) => {
    const { db, clock } = await setUp(t);
    const keyv = create(db, { namespace: "n" });
    const HOUR_MS = 3_600_000;
    await keyv.set("single", 1, HOUR_MS + 0.5);
    await keyv.setMany([{ key: "batch", value: 1, ttl: HOUR_MS }]);
    // For a TTL of zero, Keyv 6 deletes the key instead of passing it to the store.
    for (const ttl of [undefined, ...(version === "Keyv 6" ? [] : [0]), Infinity, Number.MAX_VALUE]) {
      await keyv.set("forever", 1, HOUR_MS);
      assert.equal(await keyv.set("forever", 1, ttl), true);
      assert.equal(db.pttl("keyv/n:forever"), -1);
    }
    clock.now += HOUR_MS / 2;
    assert.deepEqual(await keyv.hasMany(["single", "batch"]), [true, true]);
    clock.now += HOUR_MS;
    assert.deepEqual(await keyv.hasMany(["single", "batch", "forever"]), [false, false, true]);
  });

  test(`${version}: batches may be empty or large`, async (t) => {
    const { db } = await setUp(t);
    const keyv = create(db, { namespace: "n" });
    assert.deepEqual([await keyv.setMany([]), await keyv.getMany([]), await keyv.hasMany([])], [[], [], []]);
    const keys = Array.from({ length: 2100 }, (_, index) => String(index));
    await keyv.setMany(keys.map((key) => ({ key, value: key })));
    assert.deepEqual(await keyv.getMany(keys), keys);
    assert.equal((await entriesOf(keyv)).length, keys.length);
    await keyv.deleteMany(keys.slice(1));
    assert.equal(db.dbsize(), 1);
  });

  test(`${version}: values keep their types with serialization off`, async (t) => {
    const { db } = await setUp(t);
    const keyv = create(db, { namespace: "n", serialization: false, serialize: undefined, deserialize: undefined });
    const value = { at: new Date(5), tags: new Set(["a"]), size: 2n, bytes: Uint8Array.of(0, 255) };
    await keyv.set("a", value, 3_600_000);
    await keyv.setMany([{ key: "b", value: "text" }]);
    assert.deepEqual([await keyv.get("a"), await keyv.getMany(["a", "b"])], [value, [value, "text"]]);
    assert.deepEqual(await entriesOf(keyv), [
      ["a", value],
      ["b", "text"],
    ]);
  });

  test(`${version}: each failure is emitted once`, async (t) => {
    const { db } = await setUp(t);
    const keyv = create(db, { namespace: "n" });
    const errors = [];
    keyv.on("error", (error) => errors.push(error.name));
    await db.close();
    assert.deepEqual([await keyv.get("a"), await keyv.set("a", 1), await keyv.delete("a")], [undefined, false, false]);
    assert.deepEqual(errors, ["ClosedError", "ClosedError", "ClosedError"]);
  });

  // By default, Keyv 5 itself treats these two keys as one.
  if (version !== "Keyv 5")
    test(`${version}: a key that starts with the namespace is a key of its own`, async (t) => {
      const keyv = create((await setUp(t)).db, { namespace: "user" });
      await keyv.set("1", "short");
      await keyv.set("user:1", "long");
      assert.deepEqual(await entriesOf(keyv), [
        ["1", "short"],
        ["user:1", "long"],
      ]);
      await keyv.delete("user:1");
      assert.equal(await keyv.get("1"), "short");
    });
}

test("deleteMany() returns a boolean to Keyv 5, and one per key to Keyv 6", async (t) => {
  const { db } = await setUp(t);
  for (const [version, expected] of [
    ["Keyv 5", true],
    ["Keyv 6", [false, true, false]],
  ]) {
    const keyv = VERSIONS[version](db);
    await keyv.set("a", 1);
    assert.deepEqual(await keyv.deleteMany(["absent", "a", "a"]), expected);
  }
});

test("entries of 05911d7 are readable with either version, and the versions share entries", async (t) => {
  const { db } = await setUp(t);
  db.set("keyv/keyv:a", '{"value":":base64:AP8="}');
  db.set("keyv/b", '{"value":"from Keyv 6 without a namespace"}');
  const instances = Object.values(VERSIONS).map((create) => create(db, { namespace: "keyv" }));
  for (const keyv of instances) assert.deepEqual(await keyv.get("a"), Buffer.of(0, 255));
  assert.equal(await VERSIONS["Keyv 6"](db).get("b"), "from Keyv 6 without a namespace");
  await instances.at(-1).set("c", 3);
  assert.equal(await VERSIONS["Keyv 5"](db).get("c"), 3);
});

test("Keyv 5: useKeyPrefix: false on Keyv alone works, with a warning", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const { db } = await setUp(t);
  const [one, two] = ["one", "two"].map((namespace) => VERSIONS["Keyv 5"](db, { namespace, useKeyPrefix: false }));
  await one.set("a", 1);
  await two.set("a", 2);
  assert.deepEqual([await entriesOf(one), await entriesOf(two)], [[["a", 1]], [["a", 2]]]);
  assert.equal(mock.callCount(), 1);
  assert.match(mock.calls[0].arguments[0], /pass that option to keyvStore\(\)/);
});

test("Keyv 5: a negative TTL has expired, and inspecting the store changes nothing", async (t) => {
  const keyv = VERSIONS["Keyv 5"]((await setUp(t)).db);
  await keyv.set("a", 1);
  await keyv.set("b", 1, -1);
  assert.equal(keyv.store.capabilities, undefined);
  assert.deepEqual(await keyv.hasMany(["a", "b"]), [true, false]);
});

test("the iterator returns a key once, even if SCAN repeats it", async (t) => {
  const client = (await setUp(t)).db.asyncClient();
  const keyv = VERSIONS["Keyv 6"](client);
  await keyv.set("a", 1);
  t.mock.method(client, "scanIterator", () => Array(1500).fill("keyv/a"));
  assert.deepEqual(await entriesOf(keyv), [["a", 1]]);
});

test("a string that looks like an encoded object stays a string", async (t) => {
  const store = keyvStore((await setUp(t)).db);
  await store.set("a", "\0cachelet:json:1");
  assert.equal(await store.get("a"), "\0cachelet:json:1");
});

test("cache-manager loads a value once", async (t) => {
  const cache = createCache({ stores: [VERSIONS["Keyv 6"]((await setUp(t)).db.asyncClient())], ttl: 3_600_000 });
  let loads = 0;
  const read = () => cache.wrap("answer", async () => ({ loads: ++loads }));
  assert.deepEqual(
    [...(await Promise.all([read(), read()])), await read()],
    [{ loads: 1 }, { loads: 1 }, { loads: 1 }],
  );
  await cache.mset([{ key: "a", value: 1 }]);
  assert.deepEqual(await cache.mget(["a", "absent"]), [1, undefined]);
  await cache.clear();
  assert.equal(await cache.get("answer"), undefined);
});
