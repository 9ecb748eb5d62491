// Opening a store whose small keys exceed the memory limit, which `maxstorage` moves into pages while it loads.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Chance } from "../js/oracle/generate.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";
import { MB, Place, range, text } from "./maxstorage/place.mjs";

const KEYS = 15_000;
const WRITES = 3_000;

const name = (at) => `session:${at}`;

const ONLY_LOG = { "auto-aof-rewrite-percentage": 0 };
const WITHOUT_PAGES = { maxstorage: 0 };
/** Most keys stay resident, and the log replaces the tables of the others. */
const WITH_PAGES = { maxmemory: 5 * MB };

/** A write that depends on earlier values. */
function randomWrite(chance, step) {
  const key = name(chance.below(KEYS));
  const other = name(chance.below(KEYS));
  const writes = [
    ["APPEND", key, "!"],
    ["DEL", key],
    ["COPY", key, other, "REPLACE"],
    ["MOVE", key, 1],
    ["SETNX", key, text(step, 200)],
    ["SET", key, text(step, 2_000)],
    ["EXPIRE", key, 86_400 + step, "NX"],
    ["INCR", `counter:${chance.below(50)}`],
    ["RPUSH", "ids", chance.below(KEYS)],
  ];
  if (step % 500 === 250) return ["SORT", "ids", "GET", "session:*", "LIMIT", 0, 10, "STORE", `sorted:${step}`];
  if (step === 1_000) return ["SWAPDB", 1, 2];
  return writes[chance.below(writes.length)];
}

/** A closed store that was written with 32 MB of memory, and opens with 4 MB. */
function written(config, options = {}, seed = 1) {
  const place = new Place({ memoryLimit: 4 * MB, ...options });
  const db = place.wake({ memoryLimit: 32 * MB, config });
  for (const at of range(KEYS)) db.call("SET", name(at), text(at, 400));
  place.pass();
  const chance = new Chance(seed);
  for (const step of range(WRITES)) db.call(...randomWrite(chance, step));
  const digest = db.call("DEBUG", "DIGEST");
  place.sleep();
  return { place, digest };
}

function assertIntact(place, digest) {
  assert.equal(place.db.call("DEBUG", "DIGEST"), digest);
  place.pass(10_000);
  assert.equal(place.reportedSize(), place.size);
}

for (const [kind, config, loadOnDemand] of [
  ["a snapshot", WITHOUT_PAGES, true],
  ["a log", { ...WITHOUT_PAGES, ...ONLY_LOG }, false],
  ["a snapshot with pages", WITH_PAGES, false],
  ["a log with pages", { ...WITH_PAGES, ...ONLY_LOG }, true],
]) {
  test(`${kind} with more small keys than memory opens with all of them`, () => {
    for (const seed of range(runsAllCases ? 10 : 1)) {
      const { place, digest } = written(config, { loadOnDemand }, seed + 1);
      assert.deepEqual(place.wake().recovered.lost, []);
      assertIntact(place, digest);
      assert.equal(place.counted(() => place.wake()).put, 0);
      assertIntact(place, digest);
    }
  });
}

test("a crash during such an open loses nothing and leaks nothing", () => {
  const { place, digest } = written(WITH_PAGES);
  const crashes = [];
  const intervals = {
    write: runsAllCases ? 2 : 7,
    put: runsAllCases ? 300 : 2_500,
    delete: runsAllCases ? 300 : 2_500,
  };
  place.calls = {};
  place.onCall = (call) => place.calls[call] % intervals[call] === 1 && crashes.push(place.copy());
  place.wake();
  assert.ok(crashes.length > 3);
  for (const crashed of crashes) {
    crashed.wake();
    assertIntact(crashed, digest);
    crashed.sleep();
  }
});

test("if the store takes only some of the pages, the open changes nothing unless the rest fits in memory", () => {
  const { place, digest } = written(WITH_PAGES);
  const unlimited = place.copy();
  const { put } = unlimited.counted(() => unlimited.wake());
  let failures = 0;
  for (const share of [0.01, 0.05, 0.2, 0.4, 0.7]) {
    const limited = place.copy();
    limited.onCall = (call) => assert.ok(call !== "put" || limited.calls.put < share * put, "disk full");
    try {
      limited.wake();
    } catch (error) {
      failures++;
      assert.match(error.message, /does not fit.*storage is full or failing/);
      assert.deepEqual([limited.objects, limited.rows], [place.objects, place.rows]);
      continue;
    }
    limited.onCall = undefined;
    limited.wake();
    assertIntact(limited, digest);
  }
  assert.ok(failures >= 2);
});

/** A log in which each key is set, and later appended to. */
function appended(between = () => {}) {
  const place = new Place({ memoryLimit: 4 * MB, recover: "evict" });
  const db = place.wake({ memoryLimit: 64 * MB, config: { ...WITHOUT_PAGES, ...ONLY_LOG } });
  for (const at of range(KEYS)) db.call("SET", name(at), text(at, 400));
  between(db);
  for (const at of range(KEYS)) db.call("APPEND", name(at), "!");
  place.sleep();
  return place;
}

const isCurrent = (db, at) => db.call("GET", name(at)) === `${text(at, 400)}!`;

test('recover: "evict" drops only a value that cannot fit', () => {
  const place = appended((db) => db.call("SET", "huge", text(0, 6 * MB)));
  const db = place.wake();
  assert.equal(db.dbsize(), KEYS);
  assert.ok(range(KEYS).every((at) => isCurrent(db, at)));
});

test('recover: "evict" keeps no outdated key in a page if the store fills up', () => {
  const place = appended();
  place.onCall = (call) => assert.ok(call !== "put" || place.size < 1.5 * MB, "disk full");
  const db = place.wake();
  place.onCall = undefined;
  const kept = range(KEYS).filter((at) => db.exists(name(at)));
  assert.ok(kept.length > KEYS / 10 && kept.length < KEYS, `${kept.length} keys`);
  assert.equal(db.dbsize(), kept.length);
  assert.ok(kept.every((at) => isCurrent(db, at)));
});
