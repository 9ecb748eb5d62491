// Property test: whatever the engine accepted within a memory limit, it can save, reopen, replicate and migrate within
// that same limit. Each seed fills a database until it refuses writes, and runs the five scenarios in a random order.
//
//   CACHELET_SEEDS=152 node tests/memory/memory-rule.test.mjs                       every combination of workload and store
//   CACHELET_SEED=7 node tests/memory/memory-rule.test.mjs                          one seed
//   CACHELET_SEED=7 CACHELET_SCENARIO=sync node tests/memory/memory-rule.test.mjs   one scenario, on a new database
import assert from "node:assert/strict";
import { test } from "node:test";
import { attempt, backgroundSave, fullSync, isOutOfMemory, migrate, reopen, save } from "./support/operations.mjs";
import { Simulation } from "./support/simulation.mjs";
import { assertState, info, stateOf } from "./support/state.mjs";
import { STORES } from "./support/stores.mjs";
import { MB, range, SCALE } from "./support/values.mjs";
import { WORKLOADS, Writer } from "./support/workloads.mjs";
import { Chance } from "../js/oracle/generate.mjs";
import { runsAllCases } from "./support/selection.mjs";

const { CACHELET_SEED, CACHELET_SEEDS, CACHELET_SCENARIO } = process.env;
const WORKLOAD_NAMES = Object.keys(WORKLOADS);
const STORE_NAMES = Object.keys(STORES);
const FIRST_SEED = Number(CACHELET_SEED ?? 1);
/** The long form combines every workload with every store. */
const DEFAULT_SEEDS = runsAllCases ? 120 : 1;
const SEEDS = Number(CACHELET_SEEDS ?? (CACHELET_SEED ? 1 : DEFAULT_SEEDS));

/** A database counts as full after this many refused writes. One is not enough, because a smaller write may fit. */
const REFUSALS_WHEN_FULL = 24;

/** With an odd number of workloads, 8 seeds per workload cover each store both with and without `maxmemory`. */
function planOf(seed) {
  const random = new Chance(seed);
  const index = seed - 1;
  const memoryLimit = random.pick([8, 8, 8, 8, 8, 10, 12, 24]) * MB;
  return {
    seed,
    random,
    memoryLimit,
    maxmemory: index % 2 === 0 ? memoryLimit / 2 : 0,
    workload: WORKLOAD_NAMES[index % WORKLOAD_NAMES.length],
    store: STORE_NAMES[(index >> 1) % STORE_NAMES.length],
  };
}

/** The database of one seed. */
class Subject {
  #t;
  #plan;
  #writer;
  #workload;
  #options;

  constructor(t, plan) {
    this.#t = t;
    this.#plan = plan;
    this.simulation = new Simulation(t, plan.seed);
    this.#writer = new Writer(plan.random, (plan.maxmemory || plan.memoryLimit) * SCALE);
    this.#workload = WORKLOADS[plan.workload](this.#writer);
    this.#options = this.#newOptions(true);
  }

  get db() {
    return this.#writer.db;
  }

  /** An element of a collection migrates whole, so both sides need contiguous free memory for copies of it. */
  get mayLackRoomToMigrate() {
    const { workload, maxmemory, memoryLimit } = this.#plan;
    return workload === "large elements" && (maxmemory === 0 || this.#writer.largest > memoryLimit / 8);
  }

  #newOptions(hasStorage) {
    const { memoryLimit, maxmemory, store, random } = this.#plan;
    const config = { maxmemory };
    if (!hasStorage) return { memoryLimit, config };
    config.appendfsync = random.pick(["everysec", "no"]);
    return { memoryLimit, config, storage: STORES[store](this.#t) };
  }

  async open() {
    this.#writer.db = await this.simulation.open(this.#options);
  }

  async reopen() {
    this.#writer.db = await reopen(this.simulation, this.db, this.#options);
  }

  touch = () => attempt(this.#workload.touch);

  /** Writes until the database is full. Some runs never yield to the event loop before a write is refused. */
  async fill() {
    const { random } = this.#plan;
    const yieldPercent = random.pick([0, 5, 50]);
    const usedMemory = () => Number(info(this.db, "memory").used_memory);
    const { capacity } = this.#writer;
    // With CACHELET_SCALE below 1, filling stops before the database is full.
    const ceiling = Math.max(capacity, usedMemory() + capacity / 50);
    for (let index = 0; index < 20; index++) this.touch();
    for (let refusals = 0; refusals < REFUSALS_WHEN_FULL && (SCALE >= 1 || usedMemory() < ceiling);) {
      this.simulation.now++;
      const isAccepted = attempt(this.#workload.grow);
      if (!isAccepted) refusals++;
      if (!isAccepted || random.percent(yieldPercent)) await this.simulation.step();
    }
    assert.ok(usedMemory() > capacity / 8, `writes are refused at ${usedMemory()} bytes`);
  }

  /** Copies the data to an empty database with the same limits, which must reopen too if it has storage. */
  async copy(operation) {
    const { random } = this.#plan;
    const options = this.#newOptions(random.percent(50));
    let target = await this.simulation.open(options);
    await operation(this.simulation, this.db, target, random.percent(70) ? this.touch : undefined);
    try {
      if (options.storage) target = await reopen(this.simulation, target, options);
    } catch (cause) {
      throw new Error(`reopening the copy: ${cause.message}`, { cause });
    }
    await this.simulation.close(target);
  }
}

const SCENARIOS = {
  reopen: (subject) => subject.reopen(),
  async save(subject) {
    await save(subject.simulation, subject.db);
    await subject.reopen();
  },
  async bgsave(subject) {
    await backgroundSave(subject.simulation, subject.db, subject.touch);
    await subject.reopen();
  },
  sync: (subject) => subject.copy(fullSync),
  async migrate(subject) {
    // A cluster has only database 0.
    subject.db.call("SELECT", 3);
    await subject.simulation.until("FLUSHDB is accepted", () => attempt(() => subject.db.call("FLUSHDB")));
    subject.db.call("SELECT", 0);
    const before = subject.mayLackRoomToMigrate && stateOf(subject.db);
    try {
      await subject.copy(before ? (simulation, source, target) => migrate(simulation, source, target) : migrate);
    } catch (error) {
      if (!before || !isOutOfMemory(error)) throw error;
      // Reopening releases the held slots.
      await subject.simulation.close(subject.db);
      await subject.open();
      assertState(subject.db, before);
    }
    // Reopening leaves cluster mode.
    await subject.reopen();
  },
};

assert.ok(
  CACHELET_SCENARIO === undefined || CACHELET_SCENARIO in SCENARIOS,
  `CACHELET_SCENARIO must be one of ${Object.keys(SCENARIOS).join(", ")}`,
);

function shuffled(random, items) {
  const remaining = [...items];
  return range(items.length, () => remaining.splice(random.below(remaining.length), 1)[0]);
}

const cases = range(SEEDS, (offset) => ({ seed: FIRST_SEED + offset, scenario: CACHELET_SCENARIO }));
if (!CACHELET_SEED && !CACHELET_SCENARIO) {
  // This migration leaves memory so fragmented that the next snapshot finds no room for a part as long as a frame.
  cases.push({ seed: 8, scenario: "migrate" });
  // This stream reopens only if compaction can move it while it is being loaded.
  if (SEEDS < 46) cases.push({ seed: 46 });
}

for (const { seed, scenario } of cases) {
  const plan = planOf(seed);
  const limits = `memoryLimit ${plan.memoryLimit / MB} MB, maxmemory ${plan.maxmemory / MB} MB`;
  test(`seed ${plan.seed}: ${plan.workload}; ${plan.store}; ${limits}${scenario ? `; ${scenario}` : ""}`, async (t) => {
    const subject = new Subject(t, plan);
    await subject.open();
    for (const name of scenario ? [scenario] : shuffled(plan.random, Object.keys(SCENARIOS))) {
      let stage = `filling before scenario "${name}"`;
      try {
        await subject.fill();
        stage = `scenario "${name}"`;
        await SCENARIOS[name](subject);
      } catch (cause) {
        throw new Error(`CACHELET_SEED=${plan.seed}, ${stage}: ${cause.message}`, { cause });
      }
    }
  });
}
