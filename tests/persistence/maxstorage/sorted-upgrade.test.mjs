// Large commands that worked while sorted sets were whole must work at the same memory limit now that they have parts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MB, Place, range, text } from "./place.mjs";
import { addJobs, checkJobs, modelOf } from "./queues.mjs";

const OPTIONS = { memoryLimit: 8 * MB, seed: [1, 1], config: { maxmemory: 4 * MB } };

/** The sizes of a short and of a long member. Whole sets reached 81,500 and 3,450 of them. */
const MEMBER_BYTES = [12, 1000];

/** The scores are places within a few km. */
const FIRST_SCORE = 3_471_579_339_700_000;

/** For each size of members, a length of `board` at which the command worked on a whole set. `small` has one member. */
const COMMANDS = {
  "removing half": [[81_500, 3450], (length) => ["ZREMRANGEBYRANK", "board", 0, length / 2 - 1]],
  "removing the middle": [[81_500, 3450], (length) => ["ZREMRANGEBYRANK", "board", length / 5, 0.8 * length]],
  "popping half": [[81_500, 3450], (length) => ["ZPOPMIN", "board", length / 2]],
  "changing all scores": [[26_500, 1100], (length, { pairs }) => ["ZADD", "board", ...pairs(0, length, 1)]],
  "changing half the scores": [[36_500, 2050], (length, { pairs }) => ["ZADD", "board", ...pairs(0, length / 2, 1)]],
  "doubling the members": [[26_500, 1100], (length, { pairs }) => ["ZADD", "board", ...pairs(length, length)]],
  "ZREM of all but one": [[36_500, 1550], (length, { member }) => ["ZREM", "board", ...range(length - 1).map(member)]],
  "ZREM of half": [[48_500, 2050], (length, { member }) => ["ZREM", "board", ...range(length / 2).map(member)]],
  ZMSCORE: [[48_500, 2050], (length, { member }) => ["ZMSCORE", "board", ...range(length).map(member)]],
  ZUNIONSTORE: [[26_500, 2050], () => ["ZUNIONSTORE", "result", 2, "board", "small"]],
  ZINTERSTORE: [[26_500, 2050], () => ["ZINTERSTORE", "result", 2, "board", "board"]],
  ZINTERCARD: [[81_500, 3450], () => ["ZINTERCARD", 2, "board", "board"]],
  ZDIFFSTORE: [[26_500, 2050], () => ["ZDIFFSTORE", "result", 2, "board", "small"]],
  ZRANGESTORE: [[26_500, 2050], () => ["ZRANGESTORE", "result", "board", 0, -1]],
  "SORT with LIMIT": [[81_500, 3450], () => ["SORT", "board", "ALPHA", "LIMIT", 0, 10]],
  "SORT with STORE": [[48_500, 2050], () => ["SORT", "board", "ALPHA", "STORE", "result"]],
  GEOSEARCHSTORE: [
    [14_500, 1100],
    (_, { member }) => ["GEOSEARCHSTORE", "result", "board", "FROMMEMBER", member(1), "BYRADIUS", 5000, "km"],
  ],
};

for (const [column, bytes] of MEMBER_BYTES.entries()) {
  const member = (index) => text(index, bytes);
  const pairs = (first, count, offset = 0) =>
    range(count).flatMap((at) => [FIRST_SCORE + 1000 * (first + at) + offset, member(first + at)]);
  const cases = Object.entries(COMMANDS).map(([name, [lengths, command]]) => ({
    name,
    length: lengths[column],
    command,
  }));

  test(`with members of ${bytes} bytes`, async (t) => {
    const growing = new Place(OPTIONS);
    const model = modelOf(t, growing);
    const sides = [growing.wake(), model];
    const batch = bytes > 100 ? 50 : 500;
    for (const db of sides) db.call("ZADD", "small", 1, member(1));
    for (const { name, length, command } of cases.sort((a, b) => a.length - b.length)) {
      for (let at = model.call("ZCARD", "board"); at < length; at += batch) {
        for (const db of sides) db.call("ZADD", "board", ...pairs(at, batch));
        growing.pass(1);
      }
      growing.pass();
      model.call("COPY", "board", "board", "DB", 1, "REPLACE");
      await t.test(`${name} works on ${length} members`, () => {
        const place = growing.copy();
        const argv = command(length, { member, pairs });
        assert.deepEqual(place.wake().call(...argv), model.call(...argv));
        const digests = (db) => db.call("DEBUG", "DIGEST-VALUE", "board", "result");
        assert.deepEqual(digests(place.wake()), digests(model));
        place.sleep();
      });
      model.call("SWAPDB", 0, 1);
      model.call("ZADD", "small", 1, member(1));
      model.call("DEL", "result");
    }
  });
}

for (const [bytes, count] of [
  [200_000, 27],
  [500_000, 10],
  [800_000, 6],
  [1_200_000, 3],
]) {
  test(`8 MB still hold ${count} members of ${bytes} bytes`, () => {
    const place = new Place();
    const db = place.wake();
    for (const at of range(count)) {
      assert.equal(db.call("ZADD", "board", at, text(at, bytes)), 1);
      place.pass(10);
    }
    place.wake();
    for (const at of range(count)) assert.equal(place.db.call("ZRANK", "board", text(at, bytes)), at);
  });
}

test("a set in parts takes, returns and removes a huge member", () => {
  const place = new Place();
  const huge = text(0, 800_000);
  addJobs(place.wake(), "zset", "board", 1000);
  assert.equal(place.db.call("ZADD", "board", 499.5, huge), 1);
  place.pass();
  assert.ok(place.wake().call("ZRANGE", "board", 500, 500)[0] === huge);
  assert.equal(place.db.call("ZREM", "board", huge), 1);
  checkJobs(place.wake(), "zset", "board", range(1000));
});

test("a whole set that fills the memory moves into parts after a write, and then grows", () => {
  const length = 118_500;
  const add = (db, first, end) => {
    for (let at = first; at < end; at += 500)
      db.call("ZADD", "board", ...range(500).flatMap((n) => [at + n, `p${at + n}`]));
  };
  const place = new Place();
  add(place.wake({ memoryLimit: 32 * MB, config: { maxstorage: 0 } }), 0, length);
  place.db.call("SAVE");
  const db = place.wake();
  assert.deepEqual([db.call("ZCARD", "board"), place.info("stored_parts_writes")], [length, 0]);
  assert.equal(db.call("ZREM", "board", "p0"), 1);
  place.pass();
  assert.ok(place.info("stored_parts_writes") > 0);
  add(db, length, length + 30_000);
  assert.equal(place.wake().call("ZRANK", "board", `p${length + 29_999}`), length + 29_998);
});
