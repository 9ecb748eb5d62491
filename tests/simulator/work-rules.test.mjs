// The verdicts of the work checker, and the meter that feeds it. The database has 32 MB, of which small keys may fill 8.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MB } from "../memory/support/values.mjs";
import { Disk } from "./disk.mjs";
import { Meter, NO_WORK } from "./meter.mjs";
import { WORK_RULES } from "./work-rules.mjs";

const DATABASE = { memoryLimit: 32 * MB, maxmemory: 0, pageBytes: 16 * MB, hasStoredValues: false, largest: 0 };
const ONE_KEY = { keys: 1, bytes: 400 };

/** Rewriting the page and the directory of every segment. */
const ALL_SEGMENTS = { valuesStored: 2048 };
const REWRITES = "a small request rewrites too many pages and values";

function verdict(rule, work, { demand = ONE_KEY, ...database } = {}) {
  const failures = WORK_RULES[rule]("", { ...NO_WORK, ...work }, demand, { ...DATABASE, ...database });
  return failures.map(({ kind }) => kind.split(":")[0]).join(", ") || "ok";
}

test("a small command may load a chunk, make room for it and advance a checkpoint", () => {
  const work = { bytesRead: 1.5 * MB, bytesStored: 1.75 * MB, valuesStored: 64, deletions: 256 };
  assert.equal(verdict("small", work), "ok");
});

test("writes in turn may each read a leaf, but may not load or store a whole collection", () => {
  const database = { largest: 200_000 };
  assert.equal(verdict("inTurn", { bytesRead: 20_000, bytesStored: 5_000, valuesStored: 0.3 }, database), "ok");
  assert.equal(verdict("inTurn", { bytesRead: 100_000 }, database), "a write in turn reads too much");
  assert.equal(verdict("inTurn", { bytesStored: 100_000 }, database), "a write in turn stores too much");
  assert.equal(verdict("inTurn", { valuesStored: 1 }, database), "a write in turn rewrites too many pages and values");
});

test("a small command may not read, store or move out all that is in memory", () => {
  assert.equal(verdict("small", { bytesRead: 8 * MB }), "a small request reads too much");
  assert.equal(verdict("small", { bytesStored: 8 * MB }), "a small request stores too much");
  assert.equal(verdict("small", ALL_SEGMENTS), REWRITES);
  assert.equal(verdict("small", { deletions: 2048 }), "a small request deletes too many pages and values");
});

test("a pipeline may make room for its keys, but not rewrite a page for each", () => {
  const demand = { keys: 1000, bytes: 400_000 };
  assert.equal(verdict("small", { valuesStored: 250 }), REWRITES);
  assert.equal(verdict("small", { valuesStored: 250 }, { demand }), "ok");
  assert.equal(verdict("small", { valuesStored: 1000 }, { demand }), REWRITES);
});

test("room costs more with less memory, with more pages, and with values of 1 KB", () => {
  for (const state of [
    { memoryLimit: 8 * MB },
    { maxmemory: 4 * MB },
    { pageBytes: 128 * MB },
    { hasStoredValues: true },
  ])
    assert.equal(verdict("small", { valuesStored: 400 }, state), "ok");
  assert.equal(verdict("small", { valuesStored: 400 }), REWRITES);
});

test("a large collection may be loaded and stored whole", () => {
  assert.equal(verdict("small", { bytesRead: 8 * MB, bytesStored: 8 * MB }, { largest: 8 * MB }), "ok");
});

test("a write to a sorted set in tiny parts may store a few parts for each leaf that it fills", () => {
  const demand = { ...ONE_KEY, tinyLeaves: 100 };
  assert.equal(verdict("small", { valuesStored: 800 }, { demand }), "ok");
  assert.equal(verdict("small", ALL_SEGMENTS, { demand }), REWRITES);
});

test("each call of an in-process pipeline may advance a sweep", () => {
  assert.equal(verdict("small", { deletions: 2048 }, { demand: { ...ONE_KEY, calls: 8 } }), "ok");
});

test("a refused command may read everything, but not move data out", () => {
  assert.equal(verdict("refused", { bytesRead: 500 * MB }), "ok");
  assert.equal(verdict("refused", ALL_SEGMENTS), "a refused request rewrites too many pages and values");
});

test("a wake-up may read the log and a few chunks, but neither load nor rewrite all chunks", () => {
  assert.equal(verdict("wakeUp", { bytesRead: 5 * MB }), "ok");
  assert.equal(verdict("wakeUp", { bytesRead: 16 * MB }), "a wake-up reads too much");
  assert.equal(verdict("wakeUp", { bytesStored: 8 * MB }), "a wake-up stores too much");
});

test("the meter counts objects and values from its start on, and each value once", () => {
  const meter = new Meter();
  const store = meter.watch(new Disk("rows", 1).storage).open();
  store.write([{ kind: "put", name: "log/1", bytes: new Uint8Array(100) }]);
  const workSoFar = meter.start();
  store.write([{ kind: "append", name: "log/1", bytes: new Uint8Array(20) }]);
  store.get("log/1");
  store.read("log/1", 110, new Uint8Array(50));
  store.write([{ kind: "delete", name: "log/1" }]);
  for (const part of [0, 1]) store.values.put(1, part, new Uint8Array(1000));
  store.values.get(1, 0);
  store.values.delete(1);
  assert.deepEqual(workSoFar(), { bytesRead: 1130, bytesStored: 2020, valuesStored: 1, deletions: 2 });
});
