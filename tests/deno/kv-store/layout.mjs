// Creating a shared database, and the options that are fixed from then on.
import assert from "node:assert/strict";
import { openShared } from "cachelet/deno";
import {
  assertOnlyDatabase,
  entriesOf,
  holdAt,
  intercept,
  metadataKey,
  publishes,
  test,
  withShared,
} from "./support.mjs";

const dimensions = async (kv, name) => {
  const { format, shards, databases } = (await kv.get(metadataKey(name))).value;
  return { format, shards, databases };
};

test("the defaults are one shard with 16 databases, or one database with several shards", async (kv) => {
  await withShared("plain", { kv }, (db) => db.select(15));
  await withShared("sharded", { kv, shards: 4 });
  assert.deepEqual(await dimensions(kv, "plain"), { format: 1, shards: 1, databases: 16 });
  assert.deepEqual(await dimensions(kv, "sharded"), { format: 1, shards: 4, databases: 1 });
});

test("omitted options adopt the stored values, and different ones are refused", async (kv) => {
  await withShared("app", { kv, shards: 4 }, (db) => Promise.all(["a", "b", "c"].map((key) => db.set(key, key))));
  await withShared("few", { kv, databases: 2 });
  const before = await entriesOf(kv);
  for (const shards of [1, 8])
    await assert.rejects(openShared("app", { kv, shards }), {
      name: "RangeError",
      message: /"app".*Pass shards: 4 or omit/,
    });
  await assert.rejects(openShared("few", { kv, databases: 16 }), {
    name: "RangeError",
    message: /Pass databases: 2 or omit/,
  });
  assert.deepEqual(await entriesOf(kv), before);

  assert.equal(await withShared("app", { kv }, (db) => db.dbsize()), 3);
  await withShared("few", { kv }, (db) => assert.rejects(db.select(2), /out of range/));
});

test("names and prefixes separate databases", async (kv) => {
  const places = [["a"], ["b"], ["layout"], ["a", ["other"]], ["a", ["cachelet", "nested"]], ["a", []]];
  for (const expected of [1, 2]) {
    for (const [name, prefix] of places)
      assert.equal(await withShared(name, { kv, prefix }, (db) => db.incr("n")), expected);
  }
});

test("invalid options are refused before anything is written", async (kv) => {
  const cases = [
    ...["", undefined, 1].map((name) => [name, {}, "TypeError", /name must be/]),
    ...["cachelet", [1], null].map((prefix) => ["app", { prefix }, "TypeError", /prefix must be/]),
    ...[0, 65, 1.5, "4", NaN, null].map((shards) => ["app", { shards }, "RangeError", /shards must be .* 1 to 64/]),
    ...[0, 65_537, "16"].map((databases) => ["app", { databases }, "RangeError", /databases must be/]),
    ["app", { shards: 2, databases: 16 }, "RangeError", /only database 0/],
    ["app", { migrate: "yes" }, "TypeError", /migrate must be/],
    ["é".repeat(251), {}, "RangeError", /take 514 bytes/],
    ["app", { prefix: ["\0".repeat(300)] }, "RangeError", /take 607 bytes/],
  ];
  for (const [database, options, name, message] of cases)
    await assert.rejects(openShared(database, { kv, ...options }), { name, message });
  assert.deepEqual(await entriesOf(kv), []);
});

test("the longest name works with the most shards", async (kv) => {
  const [name, value] = ["n".repeat(500), "v".repeat(1 << 20)];
  await withShared(name, { kv, shards: 64 }, async (db) => {
    await db.set("large", value);
    for (let i = 0; i < 200; i++) await db.incr("n");
    await db.compact();
  });
  await withShared(name, { kv }, async (db) =>
    assert.ok((await db.get("large")) === value && (await db.get("n")) === "200"),
  );
});

test("a newer format and malformed metadata are refused, also with migrate", async (kv) => {
  await withShared("app", { kv });
  const { value } = await kv.get(metadataKey("app"));
  const malformed = [null, "text", {}, { ...value, shards: 0 }, { ...value, shards: 2 }, { ...value, id: 1 }];
  const cases = [[{ format: 2 }, /shared format 2\. Upgrade/], ...malformed.map((record) => [record, /is corrupt/])];
  for (const [record, message] of cases) {
    await kv.set(metadataKey("app"), record);
    await assert.rejects(openShared("app", { kv, migrate: true }), { name: "StorageError", message });
  }
});

test("instances that create databases at once agree, even if replies are lost", async (kv) => {
  const faults = [
    (send) => send(),
    (send) => send().then(() => Promise.reject(new TypeError("error sending request: connection reset"))),
    // Deno's remote client repeats a commit whose reply was lost.
    (send) => send().then(send),
  ];
  for (const [round, fault] of faults.entries()) {
    const counts = await Promise.all(
      Array.from({ length: 12 }, (_, i) => {
        let isFirst = true;
        const faulty = intercept(kv, (_, send, keys) =>
          publishes(keys) && isFirst ? ((isFirst = false), fault(send)) : send(),
        );
        return withShared(`name ${i % 2}`, { kv: faulty, prefix: [`round ${round}`] }, (db) => db.incr("n"));
      }),
    );
    assert.deepEqual(counts.sort(), [1, 1, 2, 2, 3, 3, 4, 4, 5, 5, 6, 6]);
  }
});

test("an instance that loses the race to create a database gets the mismatch error", async (kv) => {
  const slow = holdAt(kv, (_, keys) => publishes(keys));
  const opening = openShared("app", { kv: slow.kv, shards: 2 });
  await slow.reached;
  await withShared("app", { kv, shards: 3 });
  slow.resume();
  await assert.rejects(opening, { name: "RangeError", message: /Pass shards: 3/ });
  await assertOnlyDatabase(kv, "app");
});

test("deleting the keys below a name deletes the database", async (kv) => {
  await withShared("app", { kv }, (db) => db.set("a", "1"));
  for (const { key } of await entriesOf(kv, ["cachelet", ".shared", "app"])) await kv.delete(key);
  assert.equal(await withShared("app", { kv, shards: 2 }, (db) => db.dbsize()), 0);
});
