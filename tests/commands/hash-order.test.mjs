// @ts-check
// Large collections that are filled in the order in which another one returns its members, which is the order of their
// hashes. src/structures/dict/tests.rs bounds the work that this takes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { Fleet } from "../deno/fleet.mjs";

const SIZE = 100_000;
const BATCH = 1000;
const MEMBERS = Array.from({ length: SIZE }, (_, index) => `member:${index}`);

const TYPES = [
  { type: "set", add: "SADD", count: "SCARD", scan: "SSCAN", args: (/** @type {string} */ name) => [name] },
  { type: "hash", add: "HSET", count: "HLEN", scan: "HSCAN", args: (/** @type {string} */ name) => [name, "1"] },
  { type: "sorted set", add: "ZADD", count: "ZCARD", scan: "ZSCAN", args: (/** @type {string} */ name) => ["1", name] },
];

/** @param {string[]} names */
function* batches(names) {
  for (let at = 0; at < names.length; at += BATCH) yield names.slice(at, at + BATCH);
}

for (const { type, add, count, scan, args } of TYPES) {
  test(`a ${type} can be copied in scan order, in reverse, in part, and by DUMP and RESTORE`, (t) => {
    const db = openSync({ seed: [1, 2], config: { "enable-debug-command": "yes" } });
    t.after(() => db.close());
    const fill = (/** @type {string} */ key, /** @type {string[]} */ names) => {
      for (const batch of batches(names)) db.call(add, key, ...batch.flatMap(args));
      assert.equal(db.call(count, key), names.length);
      return db.call("MEMORY", "USAGE", key, "SAMPLES", 0) / names.length;
    };
    const bytesPerMember = fill("source", MEMBERS);

    const scanned = [];
    let cursor = "0";
    do {
      const [next, page] = db.call(scan, "source", cursor, "COUNT", BATCH);
      scanned.push(...page.filter((/** @type {unknown} */ item) => String(item).startsWith("member")));
      cursor = String(next);
    } while (cursor !== "0");
    assert.equal(scanned.length, SIZE);

    const orders = { forward: scanned, reversed: scanned.toReversed(), slice: scanned.slice(0, SIZE / 100) };
    for (const [order, names] of Object.entries(orders)) {
      assert.ok(fill(order, names) < 1.25 * bytesPerMember, `${order} takes too much memory`);
    }
    db.call("RESTORE", "restored", 0, db.binary().dump("source"));
    for (const key of ["forward", "reversed", "restored"]) {
      assert.equal(db.call("DEBUG", "DIGEST-VALUE", key)[0], db.call("DEBUG", "DIGEST-VALUE", "source")[0]);
    }
  });
}

test("keys with one hash tag can be moved to another database in scan order", (t) => {
  const db = openSync({ seed: [1, 2] });
  t.after(() => db.close());
  for (const batch of batches(MEMBERS)) db.call("MSET", ...batch.flatMap((name) => [`{tag}${name}`, "1"]));
  let cursor = "0";
  do {
    const [next, keys] = db.call("SCAN", cursor, "COUNT", BATCH);
    for (const key of keys) db.move(key, 1);
    cursor = String(next);
  } while (cursor !== "0");
  assert.equal(db.dbsize(), 0);
  db.select(1);
  assert.equal(db.dbsize(), SIZE);
});

test("a shared database with a large hash can be opened again", async (t) => {
  const fleet = new Fleet(t);
  const first = await fleet.open();
  for (const batch of batches(MEMBERS)) await first.call("HSET", "hash", ...batch.flatMap((name) => [name, name]));
  await first.close();
  const second = await fleet.open();
  assert.equal(await second.hlen("hash"), SIZE);
  assert.equal(await second.hget("hash", "member:77"), "member:77");
});
