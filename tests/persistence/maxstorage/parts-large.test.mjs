// Collections that exceed the memory: what their commands read, and the space that they take.
// sorted-large.test.mjs has the tests that concern only sorted sets.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ask, EngineConnection } from "../../simulator/wire.mjs";
import { MB, Place, range, text } from "./place.mjs";
import {
  addJobs,
  checkJobs,
  checkNoLeak,
  checkSpace,
  copiesOf,
  idOf,
  job,
  JOB_BYTES,
  LARGE,
  placeWith,
  QUEUES,
  sweep,
  TYPES,
} from "./queues.mjs";

const partReads = (place) => place.info("stored_parts_reads");

/** Writes that read parts when they run, at both ends and in the middle. */
const EDITS = {
  list: [
    ["LPOP", "jobs", 300],
    ["RPOP", "jobs", 300],
    ["LSET", "jobs", 9000, "common"],
    ["LINSERT", "jobs", "AFTER", job(15_000), "common"],
    ["LREM", "jobs", 0, "common"],
    ["LREM", "jobs", -1, job(20_000)],
    ["LTRIM", "jobs", 1003, -1003],
    ["LMOVE", "jobs", "jobs", "LEFT", "RIGHT"],
    ["SORT", "small", "ALPHA", "STORE", "sorted"],
    ["COPY", "jobs", "copy"],
  ],
  stream: [
    ["XGROUP", "CREATE", "jobs", "group", idOf(5000)],
    ["XREADGROUP", "GROUP", "group", "first", "COUNT", 200, "STREAMS", "jobs", ">"],
    ["XCLAIM", "jobs", "group", "second", 0, idOf(5010), idOf(12_000), "FORCE"],
    ["XDEL", "jobs", idOf(5020), idOf(9000), idOf(20_000)],
    ["XAUTOCLAIM", "jobs", "group", "third", 0, "-"],
    ["XACKDEL", "jobs", "group", "IDS", 1, idOf(5030)],
    ["XDELEX", "jobs", "DELREF", "IDS", 1, idOf(5040)],
    ["XNACK", "jobs", "group", "FAIL", "IDS", 1, idOf(14_000), "FORCE"],
    ["XTRIM", "jobs", "MINID", idOf(1002)],
    ["XTRIM", "jobs", "MAXLEN", "~", 22_000],
    ["XTRIM", "jobs", "ACKED", "MINID", idOf(5102)],
    ["XADD", "jobs", "MAXLEN", 15_001, idOf(LARGE), "job", "last"],
    ["XSETID", "jobs", idOf(2 * LARGE)],
    ["COPY", "jobs", "copy"],
  ],
  zset: [
    ["ZADD", "jobs", "GT", 9000.5, job(5000), 1, job(6000), 2, "new"],
    ["ZINCRBY", "jobs", 1000, job(15_000)],
    ["GEOADD", "jobs", 13, 38, job(16_000)],
    ["ZREM", "jobs", job(7000), job(20_000)],
    ["ZPOPMIN", "jobs", 50],
    ["ZMPOP", 1, "jobs", "MAX", "COUNT", 50],
    ["BZPOPMAX", "jobs", 0],
    ["ZREMRANGEBYRANK", "jobs", 12_000, 12_050],
    ["ZREMRANGEBYSCORE", "jobs", 3000, 3050],
    ["EVAL", "return redis.call('ZINCRBY', KEYS[1], 1, ARGV[1])", 1, "jobs", job(8000)],
    ["ZRANGESTORE", "copy", "jobs", 4000, 4020],
    ["ZINTERSTORE", "copy", 2, "copy", "jobs"],
    ["GEOSEARCHSTORE", "copy", "jobs", "FROMMEMBER", job(17_000), "BYRADIUS", 1, "m", "COUNT", 5, "ANY"],
    ["COPY", "jobs", "copy", "REPLACE"],
  ],
};

const REMOVALS = {
  DEL: (db) => db.call("DEL", "jobs"),
  "an overwrite": (db) => db.call("SET", "jobs", "small"),
  expiry: (db) => db.call("PEXPIRE", "jobs", 1000),
  eviction(db) {
    db.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxstorage", "4mb");
    db.call("SET", "other", "small");
  },
  "DEL of a key in a page"(db) {
    db.call("DEBUG", "UNLOAD-VALUES");
    db.call("DEBUG", "UNLOAD-KEYS");
    db.call("DEL", "jobs");
  },
};

/** The most calls of a kind that one tick makes while some time passes. */
function mostCalls(place, kind, milliseconds) {
  const { instance } = place.db;
  const tick = instance.tick.bind(instance);
  let most = 0;
  instance.tick = () => (most = Math.max(most, place.counted(tick)[kind] ?? 0));
  place.pass(milliseconds);
  return most;
}

for (const type of TYPES) {
  const queue = QUEUES[type];
  const copies = copiesOf(type);

  test(`a ${type} exceeds the memory, and a command reads only the parts that it uses`, () => {
    const place = placeWith(type, LARGE);
    const db = place.wake();
    assert.equal(queue.read(db, "jobs", 12_000, 11_999)[0], job(12_000));
    assert.ok(partReads(place) > 0 && partReads(place) < 16, `${partReads(place)} parts`);
    checkJobs(db, type, "jobs", range(LARGE));
    checkSpace(place, copies * LARGE);
  });

  for (const loadOnDemand of [true, false]) {
    test(`the replay of writes to a ${type} reads no part (loadOnDemand: ${loadOnDemand})`, () => {
      const place = placeWith(type, LARGE);
      const options = { loadOnDemand, config: { "auto-aof-rewrite-percentage": 0, save: "" } };
      for (const command of EDITS[type]) {
        const db = place.wake(options);
        db.call(...command);
        const lengths = () => ["jobs", "copy"].map((key) => queue.length(place.db, key));
        const expected = lengths();
        place.wake(options);
        assert.deepEqual([lengths(), partReads(place)], [expected, 0], command.slice(0, 3).join(" "));
      }
    });
  }

  for (const [name, remove] of Object.entries(REMOVALS)) {
    test(`${name} frees the parts of a ${type} in steps`, () => {
      const place = placeWith(type, LARGE);
      const db = place.wake();
      const parts = place.rows.size;
      const { get, delete: deleted } = place.counted(() => remove(db));
      const most = Math.max(deleted, mostCalls(place, "delete", 30_000));
      assert.ok(get < parts / 10 && most < parts / 2, `${get} reads and ${most} deletions for ${parts} parts`);
      assert.notEqual(db.call("TYPE", "jobs"), type);
      assert.ok(place.size < 1000, `${place.size} bytes remain`);
    });
  }

  test(`the parts of a deleted ${type} are freed after a crash`, () => {
    const place = placeWith(type, LARGE);
    place.wake().call("DEL", "jobs");
    place.wake();
    place.pass(30_000);
    checkSpace(place, 0);
  });

  test(`a copy of a ${type} is independent of the original`, () => {
    const place = placeWith(type, LARGE);
    assert.equal(place.wake().call("COPY", "jobs", "copy"), 1);
    queue.keepLast(place.db, "copy", 20_000);
    addJobs(place.db, type, "copy", 1000, LARGE);
    sweep(place);
    checkJobs(place.wake(), type, "jobs", range(LARGE));
    place.db.call("DEL", "jobs");
    checkNoLeak(place);
    checkJobs(place.wake(), type, "copy", range(LARGE + 1000).slice(-21_000));
    checkSpace(place, copies * 21_000);
  });
}

// The members of a range are scattered over a sorted set's tree by member, so it has other bounds.
for (const type of ["list", "stream"]) {
  const queue = QUEUES[type];

  test(`trimming a ${type} frees its parts without reading them`, () => {
    const place = placeWith(type, LARGE);
    queue.keepLast(place.wake(), "jobs", 2001);
    assert.ok(partReads(place) < 50, `${partReads(place)} parts`);
    place.pass(30_000);
    checkSpace(place, 2001);
    checkJobs(place.wake(), type, "jobs", range(LARGE).slice(-2001));
  });

  test(`a busy ${type} takes at most twice its data after it has been replaced`, () => {
    const place = placeWith(type, LARGE);
    const db = place.wake();
    for (let next = LARGE; next < 2.5 * LARGE; next += 100) {
      addJobs(db, type, "jobs", 100, next);
      assert.equal(queue.consume(db, "jobs")[0], job(next - LARGE));
      place.pass(10);
    }
    checkSpace(place, 1.8 * LARGE);
  });
}

test("a sweep lists the store in steps", () => {
  const place = new Place();
  const db = place.wake();
  db.call("DEBUG", "PART-SIZE", JOB_BYTES);
  db.call("CONFIG", "SET", "list-max-listpack-size", 2);
  addJobs(db, "list", "jobs", 12_000);
  place.pass();
  const parts = place.rows.size;
  QUEUES.list.keepLast(db, "jobs", 5000);
  const most = mostCalls(place, "listed", 30_000);
  assert.ok(most > 0 && most < parts / 2, `${most} of ${parts} IDs in one step`);
  assert.ok(place.rows.size < parts / 2, `${place.rows.size} of ${parts} parts remain`);
  checkJobs(place.wake(), "list", "jobs", range(12_000).slice(-5000));
});

test("XDEL removes 1,000 scattered entries of a stream that exceeds the memory", () => {
  const place = placeWith("stream", LARGE);
  const isDeleted = (index) => index % 24 === 7;
  assert.equal(place.wake().call("XDEL", "jobs", ...range(LARGE).filter(isDeleted).map(idOf)), 1000);
  const rest = range(LARGE).filter((index) => !isDeleted(index));
  checkJobs(place.copy().wake(), "stream", "jobs", rest);
  checkNoLeak(place);
  checkJobs(place.wake(), "stream", "jobs", rest);
});

test("scattered pending entries are claimed in the memory of their reply", () => {
  const place = placeWith("stream", LARGE);
  const db = place.wake();
  const indexes = range(1000).map((at) => 24 * at);
  const entries = indexes.map((index) => [idOf(index), ["job", job(index)]]);
  db.call("XGROUP", "CREATE", "jobs", "group", "$");
  assert.deepEqual(db.call("XCLAIM", "jobs", "group", "first", 0, ...indexes.map(idOf), "FORCE"), entries);
  assert.deepEqual(db.call("XAUTOCLAIM", "jobs", "group", "second", 60_000, 0), ["0-0", [], []]);
  assert.deepEqual(db.call("XAUTOCLAIM", "jobs", "group", "second", 0, 0, "COUNT", 1000), ["0-0", entries, []]);
  const read = (...options) => db.call("XREADGROUP", "GROUP", "group", "second", ...options).jobs;
  assert.deepEqual(read("STREAMS", "jobs", 0), entries);
  const claimed = read("CLAIM", 0, "STREAMS", "jobs", ">").map((entry) => entry.slice(0, 2));
  assert.deepEqual(claimed, entries);
});

test("a transaction edits more parts than fit in memory", () => {
  const place = placeWith("list", LARGE);
  const transaction = place.wake().multi();
  const isEdited = (index) => index % 24 === 7;
  for (const index of range(LARGE).filter(isEdited)) transaction.lset("jobs", index, job(0));
  assert.deepEqual(transaction.exec(), Array(1000).fill("OK"));
  const indexes = range(LARGE).map((index) => (isEdited(index) ? 0 : index));
  checkJobs(place.copy().wake(), "list", "jobs", indexes);
  checkJobs(place.db, "list", "jobs", indexes);
});

test("huge elements are read in fragmented memory", () => {
  const db = new Place().wake();
  const huge = (at) => text(at, 10_000).repeat(70 + 8 * at);
  for (const at of range(6)) db.rpush("jobs", huge(at));
  for (const round of range(120)) {
    for (const at of range(20)) db.set(`key:${(7 * round + 13 * at) % 400}`, text(at, 500 + ((round * at) % 40) * 700));
    assert.ok(db.lindex("jobs", round % 6) === huge(round % 6));
  }
});

test("LREM removes half of a list that exceeds the memory, and frees that space", () => {
  const place = new Place();
  const db = place.wake();
  const indexes = range(LARGE).map((index) => (index % 2 ? index : 0));
  for (let at = 0; at < LARGE; at += 100) QUEUES.list.add(db, "jobs", indexes.slice(at, at + 100));
  assert.equal(db.call("LREM", "jobs", 0, job(0)), LARGE / 2);
  const rest = indexes.filter((index) => index > 0);
  checkJobs(place.copy().wake(), "list", "jobs", rest);
  place.pass(30_000);
  checkNoLeak(place);
  checkJobs(place.wake(), "list", "jobs", rest);
  checkSpace(place, rest.length);
});

test("SORT works on a list that fits in memory, and otherwise changes nothing", () => {
  const place = placeWith("list", LARGE);
  const db = place.wake({ config: { "maxmemory-policy": "allkeys-lru" } });
  db.call("SET", "sorted", "old");
  assert.throws(() => db.call("SORT", "jobs", "ALPHA", "STORE", "sorted"), /OOM/);
  assert.equal(db.get("sorted"), "old");
  checkJobs(db, "list", "jobs", range(LARGE));
  db.call("LTRIM", "jobs", 0, 799);
  assert.equal(db.call("SORT", "jobs", "ALPHA", "STORE", "sorted"), 800);
  const sorted = range(800).sort((a, b) => (job(a) < job(b) ? -1 : 1));
  checkJobs(place.wake(), "list", "sorted", sorted);
});

test("a reply that exceeds the memory is refused, and removes or delivers nothing", () => {
  const list = placeWith("list", LARGE).wake();
  assert.throws(() => list.call("LPOP", "jobs", LARGE - 1), /OOM/);
  checkJobs(list, "list", "jobs", range(LARGE));
  const stream = placeWith("stream", LARGE).wake();
  stream.call("XGROUP", "CREATE", "jobs", "group", 0);
  assert.throws(() => stream.call("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", "jobs", ">"), /OOM/);
  assert.equal(stream.call("XPENDING", "jobs", "group")[0], 0);
});

test("a write that needs more leaves than fit in memory changes nothing, and works in steps", () => {
  const place = placeWith("stream", LARGE);
  const db = place.wake();
  const pending = range(LARGE / 2);
  db.call("XGROUP", "CREATE", "jobs", "group", 0);
  for (const _ of range(pending.length / 100))
    db.call("XREADGROUP", "GROUP", "group", "first", "COUNT", 100, "STREAMS", "jobs", ">");
  const before = db.call("XPENDING", "jobs", "group");
  for (const command of [
    ["XDEL", "jobs", ...pending.map(idOf)],
    ["XTRIM", "jobs", "DELREF", "MAXLEN", 0],
    ["XAUTOCLAIM", "jobs", "group", "second", 0, "-", "COUNT", pending.length],
  ]) {
    assert.throws(() => db.call(...command), /OOM/, command[0]);
    assert.deepEqual(db.call("XPENDING", "jobs", "group"), before);
  }
  checkJobs(place.copy().wake(), "stream", "jobs", range(LARGE));
  while (db.call("XTRIM", "jobs", "DELREF", "MAXLEN", "~", 0, "LIMIT", 500) > 0);
  assert.deepEqual([db.call("XLEN", "jobs"), db.call("XPENDING", "jobs", "group")[0]], [0, 0]);
});

test("blocked clients are served from parts", async () => {
  const list = placeWith("list", LARGE).wake();
  const popping = new EngineConnection(list, () => list.call("RENAME", "jobs", "awaited"));
  const [, popped] = await ask(popping, "BLMPOP", 0, 1, "awaited", "LEFT", "COUNT", 500);
  assert.deepEqual(popped, range(500).map(job));

  const stream = placeWith("stream", LARGE).wake();
  const reading = new EngineConnection(stream, () => stream.call("RENAME", "jobs", "awaited"));
  const [[, entries]] = await ask(reading, "XREAD", "BLOCK", 0, "COUNT", 1, "STREAMS", "awaited", idOf(9000));
  assert.deepEqual(entries, [[idOf(9001), ["job", job(9001)]]]);
});

test("the roots of many lists in parts exceed the memory", () => {
  const place = new Place({ memoryLimit: 6 * MB });
  const db = place.wake();
  addJobs(db, "list", "jobs:0", 300);
  const keys = range(2000).map((at) => `jobs:${at}`);
  // Copies share their parts, which keeps the test small.
  for (const key of keys.slice(1)) db.call("COPY", keys[0], key);
  for (const key of keys) db.call("LMOVE", key, key, "LEFT", "RIGHT");
  sweep(place);
  place.wake();
  for (const key of keys) assert.equal(place.db.call("LINDEX", key, 150), job(151));
  for (const key of keys) place.db.call("DEL", key);
  sweep(place);
  checkSpace(place, 0);
});

test("many lists grow into parts in turn", () => {
  const place = new Place({ memoryLimit: 6 * MB });
  const db = place.wake();
  const keys = range(100).map((at) => `jobs:${at}`);
  for (const first of [0, 100, 200]) for (const key of keys) addJobs(db, "list", key, 100, first);
  assert.ok(place.info("stored_parts_writes") > keys.length);
  place.wake();
  for (const key of keys) checkJobs(place.db, "list", key, range(300));
});

test("the pending entries of many streams exceed the memory", () => {
  const place = new Place({ memoryLimit: 6 * MB });
  const db = place.wake();
  const count = 5000;
  for (const index of range(count)) db.call("XADD", "original", idOf(index), "job", job(index).slice(0, 60));
  const keys = range(40).map((at) => `jobs:${at}`);
  for (const key of keys) {
    db.call("COPY", "original", key);
    db.call("XGROUP", "CREATE", key, "group", 0);
    for (const _ of range(10)) db.call("XREADGROUP", "GROUP", "group", "consumer", "COUNT", 500, "STREAMS", key, ">");
  }
  sweep(place);
  place.wake();
  for (const key of keys) assert.equal(place.db.call("XACK", key, "group", idOf(2500)), 1);
  place.wake();
  for (const key of keys) assert.equal(place.db.call("XPENDING", key, "group")[0], count - 1);
});
