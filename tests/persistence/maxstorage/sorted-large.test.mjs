// Sorted sets that exceed the memory, at the real size of parts: what leaderboards and time windows read, write and take.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Chance } from "../../js/oracle/generate.mjs";
import { attempt } from "../../support/attempt.mjs";
import { MB, Place, range, text } from "./place.mjs";
import { checkNoLeak, checkSpace, scanned, sweep } from "./queues.mjs";

const MEMBER_BYTES = 100;
const SCORE_BYTES = 8;

/** Each of the two trees is about as large as the memory. */
const LENGTH = 50_000;
const MEMORY = { memoryLimit: 6 * MB, seed: [1, 1] };

const BATCH = 500;

const player = (index) => text(index, MEMBER_BYTES);
const pairsOf = (indexes, scoreOf) => indexes.flatMap((index) => [scoreOf(index), player(index)]);

function addPlayers(db, key, indexes, scoreOf = (index) => index) {
  for (let at = 0; at < indexes.length; at += BATCH)
    db.call("ZADD", key, ...pairsOf(indexes.slice(at, at + BATCH), scoreOf));
}

const original = new Place(MEMORY);
addPlayers(original.wake(), "board", range(LENGTH));
sweep(original);
original.sleep();

/** An awake copy of a board on which each player's score is its index, and those scores. */
function openBoard(options) {
  const place = original.copy();
  return { place, db: place.wake(options), scores: new Map(range(LENGTH).map((index) => [index, index])) };
}

/** Checks both trees, and a sample of ranks. `scores` has each player's score by its index. */
function checkBoard(db, scores, key = "board") {
  const expected = [...scores].map(([index, score]) => [player(index), score]);
  expected.sort(([a, first], [b, second]) => first - second || (a < b ? -1 : 1));
  assert.equal(db.call("ZCARD", key), scores.size);
  for (let at = 0; at < scores.size; at += BATCH) {
    const page = db.call("ZRANGE", key, at, at + BATCH - 1, "WITHSCORES");
    assert.ok(String(page) === String(expected.slice(at, at + BATCH)), `${key} differs after rank ${at}`);
    assert.equal(db.call("ZRANK", key, expected[at][0]), at);
  }
  let count = 0;
  for (const [member, score] of scanned(db, key)) count += Number(scores.get(parseInt(member)) === score);
  assert.equal(count, scores.size);
}

function checkAtMost(what, actual, limit) {
  assert.ok(actual <= limit, `${what}: ${actual}, which exceeds ${limit}`);
}

const checkThreeTimesData = (size, length) =>
  checkAtMost("stored bytes", size, 3 * length * (MEMBER_BYTES + SCORE_BYTES));

test("a rank, a count and the top 100 read only the paths to their leaves", () => {
  for (const [command, expected, maxReads] of [
    [["ZCARD", "board"], LENGTH, 0],
    [["ZSCORE", "board", player(777)], 777, 2],
    [["ZREVRANK", "board", player(20_000)], LENGTH - 20_001, 4],
    [["ZCOUNT", "board", 1000, "(45000"], 44_000, 4],
    [["ZREVRANGE", "board", 0, 99], range(100).map((at) => player(LENGTH - 1 - at)), 4],
    [["ZRANGEBYSCORE", "board", 100, "+inf", "LIMIT", 30_000, 1], [player(30_100)], 6],
    [["SORT", "board", "BY", "nosort", "LIMIT", 30_000, 1], [player(30_000)], 2],
  ]) {
    const { place, db } = openBoard();
    assert.deepEqual(db.call(...command), expected);
    checkAtMost(`parts that ${command[0]} reads`, place.info("stored_parts_reads"), maxReads);
  }
});

const BULK_WRITES = {
  "a ZADD": (db, pairs) => db.call("ZADD", "board", ...pairs),
  "a transaction"(db, pairs) {
    const transaction = db.multi();
    for (let at = 0; at < pairs.length; at += 2) transaction.call("ZADD", "board", pairs[at], pairs[at + 1]);
    transaction.exec();
  },
  "a script"(db, pairs) {
    db.call(
      "EVAL",
      "for at = 1, #ARGV, 2 do redis.call('ZADD', KEYS[1], ARGV[at], ARGV[at + 1]) end",
      1,
      "board",
      ...pairs,
    );
  },
};

for (const [name, write] of Object.entries(BULK_WRITES)) {
  test(`${name} of 1,000 random members touches more leaves than fit in memory, and its replay reads none`, () => {
    const { place, db, scores } = openBoard();
    const chance = new Chance(1);
    const indexes = range(1000).map(() => chance.below(LENGTH + 5000));
    for (const index of indexes) scores.set(index, chance.below(LENGTH));
    write(
      db,
      pairsOf(indexes, (index) => scores.get(index)),
    );
    assert.ok(place.info("stored_parts_reads") * (16 << 10) > MEMORY.memoryLimit);
    const restarted = place.copy();
    assert.deepEqual([restarted.wake().call("ZCARD", "board"), restarted.info("stored_parts_reads")], [scores.size, 0]);
    checkBoard(restarted.db, scores);
  });
}

test("ZINCRBY on random members shares its writes of parts with many others", () => {
  const { place, db, scores } = openBoard();
  const chance = new Chance(2);
  const count = 5000;
  const { get, put } = place.counted(() => {
    for (const at of range(count)) {
      const [index, increment] = [chance.below(LENGTH), chance.below(LENGTH)];
      scores.set(index, scores.get(index) + increment);
      assert.equal(db.call("ZINCRBY", "board", increment, player(index)), scores.get(index));
      if (at % 100 === 0) place.pass(100);
    }
  });
  checkAtMost("reads per ZINCRBY", get / count, 3);
  checkAtMost("writes per ZINCRBY", put / count, 1);
  checkBoard(place.wake(), scores);
});

test("a board takes at most three times its data after every score has changed three times", () => {
  const place = new Place(MEMORY);
  const db = place.wake();
  const chance = new Chance(3);
  const scores = new Map();
  const length = 20_000;
  for (let at = 0; at < 4 * length; at += BATCH) {
    const indexes = range(BATCH).map((step) => (at + step) % length);
    for (const index of indexes) scores.set(index, chance.below(1000));
    addPlayers(db, "board", indexes, (index) => scores.get(index));
    place.pass(100);
  }
  // Replaced parts wait for a sweep, which begins at most once a second.
  place.pass();
  checkThreeTimesData(place.size, length);
  checkBoard(db, scores);
  checkNoLeak(place);
});

/** Each removes the oldest member, given its index. */
const CONSUMERS = {
  "a sliding window": (db, index) => assert.equal(db.call("ZREMRANGEBYSCORE", "board", "-inf", index), 1),
  "a queue of delayed jobs"(db, index) {
    const due = db.call("ZRANGEBYSCORE", "board", "-inf", index, "LIMIT", 0, 10);
    assert.deepEqual([due, db.call("ZREM", "board", ...due)], [[player(index)], 1]);
  },
  "a priority queue": (db, index) => assert.deepEqual(db.call("ZPOPMIN", "board", 1), [[player(index), index]]),
};

for (const [name, consume] of Object.entries(CONSUMERS)) {
  test(`${name} stays cheap while its members are replaced`, () => {
    const place = new Place(MEMORY);
    const db = place.wake();
    const length = 5000;
    addPlayers(db, "board", range(length));
    for (const first of [0, length]) {
      const { get, put } = place.counted(() => {
        for (let index = first; index < first + length; index++) {
          db.call("ZADD", "board", index + length, player(index + length));
          consume(db, index);
          if (index % 100 === 0) place.pass(100);
        }
      });
      checkAtMost("reads per member", get / length, 2);
      checkAtMost("writes per member", put / length, 0.25);
    }
    sweep(place);
    checkThreeTimesData(place.size, length);
    checkBoard(place.wake(), new Map(range(length).map((at) => [2 * length + at, 2 * length + at])));
  });
}

for (const command of [
  ["ZREMRANGEBYRANK", "board", 0, LENGTH / 2 - 1],
  ["ZREMRANGEBYSCORE", "board", "-inf", `(${LENGTH / 2}`],
  ["ZPOPMIN", "board", LENGTH / 2],
]) {
  test(`${command[0]} of half a board works or is refused unchanged, and evicts nothing`, () => {
    const { place, db, scores } = openBoard({ config: { "maxmemory-policy": "allkeys-lru" } });
    db.set("other", "value");
    if (attempt(db, ...command)) for (const index of range(LENGTH / 2)) scores.delete(index);
    assert.equal(db.get("other"), "value");
    checkBoard(place.copy().wake(), scores);
    checkBoard(db, scores);
  });
}

test("a removal of a huge range works in steps that free its space", () => {
  const { place, db, scores } = openBoard();
  for (const _ of range(20)) {
    assert.equal(db.call("ZREMRANGEBYRANK", "board", 0, 1999), 2000);
    place.pass(100);
  }
  for (const index of range(40_000)) scores.delete(index);
  place.pass(30_000);
  checkThreeTimesData(place.size, scores.size);
  checkBoard(place.wake(), scores);
});

for (const kept of [0, 100]) {
  test(`a removal of all members but ${kept} reads only those, and frees the rest`, () => {
    const { place, db, scores } = openBoard();
    assert.equal(db.call("ZREMRANGEBYSCORE", "board", "-inf", `(${LENGTH - kept}`), LENGTH - kept);
    checkAtMost("parts read", place.info("stored_parts_reads"), 8);
    const restarted = place.copy();
    checkBoard(restarted.wake(), new Map([...scores].slice(LENGTH - kept)));
    assert.equal(restarted.info("stored_parts_reads"), 0);
    place.pass(30_000);
    checkSpace(place, kept / 10);
  });
}

test("a command whose input or result exceeds the memory is refused, and changes and evicts nothing", () => {
  const { db, scores } = openBoard({ config: { "maxmemory-policy": "allkeys-lru" } });
  db.set("result", "old");
  for (const command of [
    ["SORT", "board", "ALPHA", "STORE", "result"],
    ["ZUNIONSTORE", "result", 1, "board"],
    ["ZINTERSTORE", "result", 2, "board", "board"],
    ["ZDIFFSTORE", "board", 2, "board", "none"],
    ["ZRANGESTORE", "result", "board", 0, -1],
    ["GEOSEARCHSTORE", "result", "board", "FROMMEMBER", player(0), "BYRADIUS", 10, "km"],
    ["ZPOPMAX", "board", LENGTH],
    ["DUMP", "board"],
  ])
    assert.equal(attempt(db, ...command), false, command[0]);
  assert.equal(db.get("result"), "old");
  checkBoard(db, scores);
});

test("many boards are used in turn, although their roots exceed the memory", () => {
  const { place, db, scores } = openBoard();
  // Copies share their parts, which keeps the test small.
  const keys = range(40).map((at) => `board:${at}`);
  for (const key of keys) db.call("COPY", "board", key);
  const indexes = range(40).map((at) => 1249 * at);
  const { put } = place.counted(() => {
    for (const index of indexes) {
      for (const [at, key] of keys.entries())
        assert.equal(db.call("ZINCRBY", key, at + 1, player(index)), index + at + 1);
      place.pass(100);
    }
  });
  checkAtMost("writes per ZINCRBY", put / (keys.length * indexes.length), 2);
  for (const index of indexes) scores.set(index, index + keys.length);
  sweep(place);
  checkBoard(place.wake(), scores, keys.at(-1));
  place.db.call("DEL", "board", ...keys);
  sweep(place);
  checkSpace(place, 0);
});

test("many boards grow into parts in turn", () => {
  const place = new Place(MEMORY);
  const db = place.wake();
  const keys = range(25).map((at) => `board:${at}`);
  const indexes = range(2500);
  for (let at = 0; at < indexes.length; at += BATCH)
    for (const key of keys) addPlayers(db, key, indexes.slice(at, at + BATCH));
  assert.ok(place.info("stored_parts_writes") > keys.length);
  place.wake();
  for (const key of keys) checkBoard(place.db, new Map(indexes.entries()), key);
});

for (const [bytes, count, megabytes, end] of [
  [100_000, 100, 8, "last"],
  [450_000, 80, 32, "first"],
]) {
  test(`${count} members of ${bytes} bytes that differ only in their ${end} bytes exceed ${megabytes} MB`, () => {
    const place = new Place({ memoryLimit: megabytes * MB });
    const db = place.wake();
    const common = text(0, bytes - 3);
    const member = (index) => (end === "last" ? `${common}${100 + index}` : `${100 + index}${common}`);
    for (const index of range(count)) assert.equal(db.call("ZADD", "board", 0, member(index)), 1);
    for (const index of range(count / 4)) assert.equal(db.call("ZINCRBY", "board", 1, member(index)), 1);
    assert.equal(db.call("ZREM", "board", member(count - 1)), 1);
    checkNoLeak(place);
    // Both trees have each member, and the bounds in their index pages have its common prefix.
    checkAtMost("stored bytes", place.size, 4 * count * bytes);
    place.wake();
    const order = [...range(count - 1).slice(count / 4), ...range(count / 4)];
    for (const [rank, index] of order.entries()) assert.equal(place.db.call("ZRANK", "board", member(index)), rank);
    for (const index of order) assert.ok(place.db.call("ZPOPMIN", "board", 1)[0][0] === member(index));
    sweep(place);
    checkSpace(place, 0);
  });
}
