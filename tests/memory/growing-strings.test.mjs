// A large string that grows may have to move, and so may its copy in a replay, where the heap has another layout.
//
//   CACHELET_SEEDS=300 node tests/memory/growing-strings.test.mjs
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../simulator/random.mjs";
import { attempt, reopen, save } from "./support/operations.mjs";
import { Simulation } from "./support/simulation.mjs";
import { info } from "./support/state.mjs";
import { STORES } from "./support/stores.mjs";
import { MB, range, workerLimits } from "./support/values.mjs";

const VALUE = "v".repeat(1000);

test("a string of 30 MB grows in a Worker's cache without eviction", async (t) => {
  const simulation = new Simulation(t);
  const options = { ...workerLimits(), storage: STORES.memory() };
  options.config["maxmemory-policy"] = "allkeys-lru";
  const db = await simulation.open(options);
  for (let at = 0; at < 29; at++) db.call("APPEND", "large", "x".repeat(MB));
  for (let at = 0; at < 13_000; at++) db.set(`key:${at}`, VALUE);
  await save(simulation, db);
  // The last one exceeds the string's spare capacity.
  db.call("APPEND", "large", "x");
  db.call("SETBIT", "large", 8 * (29 * MB + 1), 1);
  db.call("SETRANGE", "large", 30 * MB + 100_000, "x");
  // Beyond this, it could grow only in an empty cache.
  assert.throws(() => db.call("SETRANGE", "large", 30.5 * MB, "x"), /OOM/);
  assert.equal(info(db, "stats").evicted_keys, "0");
  await reopen(simulation, db, options);
});

for (const seed of range(Number(process.env.CACHELET_SEEDS ?? 8), (at) => at + 1)) {
  test(`seed ${seed}: strings that have grown as far as they can reopen within the same limit`, async (t) => {
    const random = new Random(seed);
    const simulation = new Simulation(t, seed);
    const memoryLimit = random.pick([8, 16, 24]) * MB;
    const store = random.pick(["memory", "async store with small objects"]);
    const config = { maxmemory: random.pick([0, 0, memoryLimit / 2]), "auto-aof-rewrite-percentage": 0, save: "" };
    const options = { memoryLimit, config, storage: STORES[store](t) };
    const db = await simulation.open(options);
    const strings = range(1 + random.below(3), (at) => `string:${at}`);
    const [step, keysPerStep] = [random.logUniform(memoryLimit / 200, memoryLimit / 16), random.below(300)];
    const savePercent = random.pick([0, 5, 20]);
    for (let round = 0, refusals = 0; refusals < 6; round++) {
      const key = random.pick([strings[0], ...strings]);
      if (!attempt(() => db.call("APPEND", key, "x".repeat(Math.ceil(step / (1 + refusals)))))) refusals++;
      for (let at = 0; at < keysPerStep; at++) attempt(() => db.set(`key:${random.below(round * 200 + 1)}`, VALUE));
      await (random.percent(savePercent) ? save(simulation, db) : simulation.finish("durable()", db.durable()));
    }
    await reopen(simulation, db, options);
  });
}
