// Removals from collections in parts when a Durable Object's SQLite is full. They free no space while a COPY shares the parts.
import assert from "node:assert/strict";
import { isolate } from "../../../dist/storage/internal/space-limit.js";
import { sampledTest } from "../../memory/support/selection.mjs";
import { Simulation } from "../../memory/support/simulation.mjs";
import { SqliteDisk } from "../../simulator/sqlite-disk.mjs";
import { MB, range, text } from "./place.mjs";
import { addJobs, idOf, job, QUEUES } from "./queues.mjs";

const test = sampledTest(/^(?:LPOP|XDEL|ZPOPMIN|deleting|compacting|folding) /);

const JOBS = 400;
const KEYS = range(6).map((index) => `jobs:${index}`);
const ROUNDS = 12;
const REFUSAL = /OOM command not allowed when storage is full/;

/** Ten jobs in different parts. Each round has other ones. */
const scattered = (round) => range(10).map((at) => round + 37 * at);

/** The type of each removal, the number of jobs that it removes, and its command for a key and a round. */
const REMOVALS = {
  LPOP: ["list", 10, (key) => ["LPOP", key, 10]],
  "a script": ["list", 10, (key) => ["EVAL", "return redis.call('RPOP', KEYS[1], 10)", 1, key]],
  LTRIM: ["list", 10, (key) => ["LTRIM", key, 5, -6]],
  LREM: ["list", 1, (key, round) => ["LREM", key, 0, job((37 * round) % JOBS)]],
  XDEL: ["stream", 10, (key, round) => ["XDEL", key, ...scattered(round).map(idOf)]],
  XTRIM: ["stream", 10, (key, round) => ["XTRIM", key, "MAXLEN", JOBS - 10 * (round + 1)]],
  ZPOPMIN: ["zset", 10, (key) => ["ZPOPMIN", key, 10]],
  ZREM: ["zset", 10, (key, round) => ["ZREM", key, ...scattered(round).map(job)]],
  ZREMRANGEBYRANK: ["zset", 15, (key) => ["ZREMRANGEBYRANK", key, 0, 14]],
};

/** An object whose store has been full before, so it checks each write. Any restart fails the test. */
class CheckedObject {
  constructor(t) {
    this.simulation = new Simulation(t);
    this.disk = new SqliteDisk(t);
  }

  async open() {
    this.db?.instance.close();
    this.disk.restart();
    const config = { maxstorage: "500mb", "maxmemory-policy": "noeviction", appendfsync: "always" };
    const options = { storage: this.disk.storage, memoryLimit: 32 * MB, loadOnDemand: true, config };
    this.db = await this.simulation.open(options);
  }

  async run(work) {
    const result = await this.disk.event(this.simulation, () => work(this.db));
    await this.disk.event(this.simulation, () => this.simulation.step());
    return result;
  }

  async accepts(...command) {
    try {
      await this.run((db) => db.call(...command));
      return true;
    } catch (error) {
      assert.match(error.message, REFUSAL);
      return false;
    }
  }

  /** Limits SQLite, hands that limit over as a restart does, and then takes the free space. */
  async fillUp() {
    await this.run((db) => db.call("SAVE"));
    this.limit = this.disk.usedBytes + MB / 2;
    this.disk.limitTo(this.limit);
    isolate.limit = { fits: this.disk.usedBytes, exceeds: Infinity };
    await this.open();
    for (let index = 0; await this.accepts("SET", `filler:${index}`, text(index));) index++;
  }
}

for (const [name, [type, count, commandOf]] of Object.entries(REMOVALS)) {
  test(`${name} in a full SQLite is refused unchanged while a copy shares the parts, and works otherwise`, async (t) => {
    const object = new CheckedObject(t);
    await object.open();
    const rounds = new Map([...KEYS, "alone"].map((key) => [key, 0]));
    for (const key of rounds.keys()) await object.run((db) => addJobs(db, type, key, JOBS));
    for (const key of KEYS) await object.run((db) => db.call("COPY", key, `copy:${key}`));
    await object.fillUp();

    /** Returns the number of refusals. */
    async function removeFrom(keys) {
      let refusals = 0;
      for (const key of range(ROUNDS).flatMap(() => keys)) {
        if (await object.accepts(...commandOf(key, rounds.get(key)))) rounds.set(key, rounds.get(key) + 1);
        else refusals++;
      }
      return refusals;
    }

    async function checkLengths() {
      await object.open();
      for (const [key, removals] of rounds) assert.equal(QUEUES[type].length(object.db, key), JOBS - count * removals);
    }

    assert.ok((await removeFrom(KEYS)) > 0);
    assert.equal(await removeFrom(["alone"]), 0);
    await checkLengths();
    assert.equal(QUEUES[type].length(object.db, `copy:${KEYS[0]}`), JOBS);

    // The orphans of a deleted copy are no free space.
    const writeLarge = () => object.accepts("SET", "large", text(0, MB));
    assert.equal(await writeLarge(), false);
    await object.run((db) => db.call("DEL", ...KEYS.map((key) => `copy:${key}`)));
    assert.equal(await writeLarge(), false);
    assert.equal(await removeFrom(KEYS.slice(0, 2)), 0);
    await checkLengths();
  });
}

/** A full object that has just woken up, so it does not know which of its lists have copies. */
async function wakeFullObject(t, copiedKeys) {
  const object = new CheckedObject(t);
  await object.open();
  for (const key of KEYS) await object.run((db) => addJobs(db, "list", key, JOBS));
  for (const key of copiedKeys) await object.run((db) => db.call("COPY", key, `copy:${key}`));
  await object.fillUp();
  await object.open();
  return object;
}

for (const wakesAgain of [false, true]) {
  test(`deleting a copy makes no room for a write${wakesAgain ? " after a wake-up" : ""}`, async (t) => {
    const object = await wakeFullObject(t, KEYS.slice(0, 1));
    await object.disk.event(object.simulation, () => object.db.call("DEL", `copy:${KEYS[0]}`));
    if (wakesAgain) await object.open();
    assert.equal(await object.accepts("SET", "large", text(0, MB / 4)), false);
  });
}

test("deleting a list without a copy makes room for the next write", async (t) => {
  const object = await wakeFullObject(t, []);
  await object.disk.event(object.simulation, () => object.db.call("DEL", KEYS[0]));
  assert.equal(await object.accepts("SET", "large", text(0, MB / 4)), true);
});

test("compacting a full SQLite takes few rounds, however many sorted sets have edits", async (t) => {
  const object = new CheckedObject(t);
  await object.open();
  const keys = range(150).map((index) => `board:${index}`);
  for (const key of keys) await object.run((db) => addJobs(db, "zset", key, 30));
  await object.run((db) => db.call("DEBUG", "UNLOAD-VALUES"));
  await object.fillUp();
  let maxRefusals = 0;
  for (const index of range(3)) {
    for (const key of keys) {
      // Each round asks SQLite whether the snapshot would fit.
      const { refusals } = object.disk;
      assert.ok(await object.accepts("ZREM", key, job(index)));
      maxRefusals = Math.max(maxRefusals, object.disk.refusals - refusals);
    }
  }
  assert.ok(maxRefusals > 0 && maxRefusals < keys.length / 4, `${maxRefusals} refusals`);
  await object.open();
  for (const key of keys) assert.equal(object.db.call("ZCARD", key), 27);
});

test("folding sorted sets, which stores each member twice, leaves the reserve of a full SQLite", async (t) => {
  const object = new CheckedObject(t);
  await object.open();
  const keys = range(40).map((index) => `board:${index}`);
  // Each takes about 2 KB in a snapshot.
  const members = range(300).flatMap((index) => [index, `p${index}`]);
  for (const key of keys) await object.run((db) => db.call("ZADD", key, ...members));
  await object.fillUp();
  assert.ok(await object.accepts("DEL", "filler:0", "filler:1", "filler:2"));
  await object.run((db) => db.call("DEBUG", "UNLOAD-VALUES"));
  assert.match(object.db.call("INFO", "all"), /^stored_parts_writes:[1-9]/m);
  const freeBytes = object.limit - object.disk.usedBytes;
  assert.ok(freeBytes >= 32 << 10, `${freeBytes} bytes are free`);
});
