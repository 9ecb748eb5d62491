// Stores that do not fit in the memory limit. By default open() names a limit that fits. With `recover: "evict"` it
// drops keys instead, and each key that survives has its exact value, whatever the log did with the dropped ones.
import assert from "node:assert/strict";
import { StorageError } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
import { hash, keys, list, load, value } from "../memory/support/datasets.mjs";
import { reopen, save } from "../memory/support/operations.mjs";
import { sampledTest } from "../memory/support/selection.mjs";
import { Simulation } from "../memory/support/simulation.mjs";
import { assertSurvivors, stateOf } from "../memory/support/state.mjs";
import { minimalStorage } from "../memory/support/stores.mjs";
import { MB, noise, range, workerLimits } from "../memory/support/values.mjs";
import { Chance } from "../js/oracle/generate.mjs";

const test = sampledTest(/\(memory\(\)\)/);

const LIMITS = workerLimits(12 * MB);
const GROUPS = 400;

/** About 16 MB in collections and counters. */
function* collections() {
  for (let id = 0; id < GROUPS; id++) {
    const values = range(10, (index) => value(10 * id + index));
    yield ["RPUSH", `list:${id}`, ...values];
    yield ["SADD", `set:${id}`, ...values];
    yield ["HSET", `hash:${id}`, ...values.flatMap((bytes, index) => [`field:${index}`, bytes])];
    yield ["SET", `string:${id}`, noise(id, 10_000)];
    yield ["INCRBY", `counter:${id}`, 1000];
  }
}

/** Writes whose results depend on earlier values, and so are wrong if one of their keys was evicted. */
function* dependentWrites() {
  const random = new Chance(1);
  const key = (type) => `${type}:${random.below(GROUPS)}`;
  for (let round = 0; round < GROUPS / 2; round++) {
    yield ["INCR", key("counter")];
    yield ["RPUSH", key("list"), value(round)];
    yield ["HINCRBY", key("hash"), "count", 1];
    yield ["APPEND", key("string"), "more"];
    yield ["LMOVE", key("list"), key("list"), "LEFT", "RIGHT"];
    yield ["SUNIONSTORE", `union:${round % 50}`, key("set"), key("set")];
    yield ["COPY", key("hash"), `copy:${round % 50}`, "REPLACE"];
    // The destination exists, and must not survive with its old value.
    yield ["SET", `renamed:${round}`, "old"];
    yield ["APPEND", `string:${round}`, "last"];
    yield ["RENAME", `string:${round}`, `renamed:${round}`];
  }
}

/** `early` is written before the snapshot, if there is one, and `late` is always in the log. */
const CASES = {
  "log records that combine keys": { early: collections, late: dependentWrites },
  "a list larger than the limit": {
    early: () => [...keys(200), ...list(16_000)],
    late: () => [
      ["RPUSH", "small", "first"],
      ["LMOVE", "list", "small", "LEFT", "RIGHT"],
      ["RPUSH", "list", "last"],
      ...keys(200, "late:"),
    ],
  },
  "a hash larger than the limit": {
    early: () => [...keys(200), ...hash(16_000)],
    late: () => [["HINCRBY", "hash", "count", 1], ["RENAME", "hash", "key:0"], ...keys(200, "late:")],
  },
  "a command of many arguments larger than the limit": {
    early: () => keys(200),
    late: () => [
      ["MSET", ...range(14_000, (at) => [`many:${at}`, noise(at, 1000)]).flat(), "key:0", "new"],
      ["APPEND", "many:13999", "more"],
      ...keys(200, "late:"),
    ],
  },
  "a string larger than the limit": {
    early: () => [...keys(200), ["SET", "string", noise(0, 14 * MB)]],
    late: () => [["APPEND", "string", "more"], ...keys(200, "late:")],
  },
};

/** Writes a store without a memory limit. Only an explicit SAVE moves data from the log to a snapshot. */
async function writeStore(simulation, storage, { early, late }, hasSnapshot) {
  const db = await simulation.open({ storage, config: { save: "", "auto-aof-rewrite-percentage": 0 } });
  load(db, early());
  if (hasSnapshot) await save(simulation, db);
  load(db, late());
  const state = stateOf(db, { digestEachKey: true });
  await simulation.close(db);
  return state;
}

const copyOf = (objects) => new Map([...objects].map(([name, bytes]) => [name, bytes.slice()]));

for (const [name, writes] of Object.entries(CASES)) {
  for (const hasSnapshot of [false, true]) {
    const title = `${name}, ${hasSnapshot ? "from a snapshot and a log" : "from a log"}`;

    test(`${title}: open() names a limit that fits`, async (t) => {
      const simulation = new Simulation(t);
      const objects = new Map();
      const storage = memory(objects);
      const original = await writeStore(simulation, storage, writes, hasSnapshot);
      const before = copyOf(objects);
      const error = await simulation.open({ ...LIMITS, storage }).then(
        () => assert.fail("the store opened"),
        (error) => error,
      );
      assert.ok(error instanceof StorageError, error);
      const neededMB = /memoryLimit.* (\d+) MB/.exec(error.message)?.[1];
      assert.ok(neededMB, `the error names no limit: ${error.message}`);
      assert.deepEqual([...objects.keys()], [...before.keys()]);
      for (const [object, bytes] of before) assert.ok(!Buffer.compare(bytes, objects.get(object)), `${object} changed`);
      const db = await simulation.open({ ...workerLimits(neededMB * MB), storage });
      assert.equal(assertSurvivors(db, original), original.keys.size);
    });

    for (const [storeName, makeStorage] of Object.entries({ "memory()": memory, "no read()": minimalStorage })) {
      test(`${title}: eviction keeps exact values (${storeName})`, async (t) => {
        const simulation = new Simulation(t);
        const options = { ...LIMITS, storage: makeStorage() };
        const original = await writeStore(simulation, options.storage, writes, hasSnapshot);
        const db = await simulation.open({ ...options, recover: "evict" });
        assert.notDeepEqual(db.recovered.lost, []);
        const survivors = assertSurvivors(db, original);
        assert.ok(survivors >= 100, `only ${survivors} of ${original.keys.size} keys were kept`);
        await reopen(simulation, db, options);
      });
    }
  }
}

test("tiny keys are evicted when no memory is left (memory())", async (t) => {
  const simulation = new Simulation(t);
  const storage = memory();
  const first = await simulation.open({ storage });
  const textOf = (key) => key.padEnd(30, "x");
  for (let at = 0; at < 150_000; at++) first.set(`session:${at}`, textOf(`session:${at}`));
  await simulation.close(first);
  const db = await simulation.open({ storage, memoryLimit: 6 * MB, recover: "evict" });
  assert.ok(db.dbsize() > 30_000 && db.dbsize() < 150_000, `${db.dbsize()} keys`);
  for (const key of db.keys("*77")) assert.equal(db.get(key), textOf(key));
});
