// At the Worker defaults (memoryLimit 96 MB, maxmemory 48 MB), acknowledged data can be saved, reopened and migrated.
// One case: `CACHELET_ALL_CASES=1 node --test-name-pattern="workerd: a 28 MB list" tests/memory/default-limits.test.mjs`.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { keySlot } from "../../dist/client/scatter.js";
import { open, StorageError } from "../../dist/platform/node.js";
import { files } from "../../dist/storage/files.js";
import { keys, list, load, overwrites, value } from "./support/datasets.mjs";
import { measure, OPERATIONS, TARGET_BYTES } from "./support/extra-memory.mjs";
import { startObjects } from "./support/objects.mjs";
import { attempt, backgroundSave, fullSync, migrate, reopen, save } from "./support/operations.mjs";
import { sampledTest } from "./support/selection.mjs";
import { Simulation } from "./support/simulation.mjs";
import { assertState, assertSurvivors, stateOf } from "./support/state.mjs";
import { directoryBytes, temporaryDirectory } from "./support/stores.mjs";
import { MB, range, scaled, workerLimits } from "./support/values.mjs";
import { until } from "../support/wait.mjs";

const test = sampledTest(
  /^workerd: (1,000|a 25 MB|an object)|^files: (40,000|the log|BGSAVE|.* is refused)|^extra memory.*\(list\)/,
);

/** The number of 1,000-byte values in that many megabytes. */
const valuesIn = (megabytes) => scaled(megabytes * 1000);

// A default CacheletObject in workerd.

async function assertSurvivesRestart(worker, keyCount) {
  const digest = await worker.call("DEBUG", "DIGEST");
  await worker.restart();
  assert.deepEqual([await worker.call("DBSIZE"), await worker.call("DEBUG", "DIGEST")], [keyCount, digest]);
}

test("workerd: 1,000 SETs of 50 KB over 10 keys survive a restart", async (t) => {
  const worker = await startObjects(t);
  await worker.run("overwrite", scaled(1000), 10, 50_000);
  await assertSurvivesRestart(worker, 10);
});

test("workerd: 40,000 SETs of 1,000 bytes survive a restart", async (t) => {
  const worker = await startObjects(t);
  await worker.run("setKeys", valuesIn(40));
  await assertSurvivesRestart(worker, valuesIn(40));
});

test("workerd: a 25 MB list can be saved and deleted after a restart", async (t) => {
  const worker = await startObjects(t);
  const length = await worker.run("push", "single", "list", 0, valuesIn(25));
  await worker.restart();
  assert.equal(await worker.call("SAVE"), "OK");
  await worker.restart();
  assert.deepEqual(await worker.run("checkList", "single", "list"), { length, intact: valuesIn(25) });
  assert.equal(await worker.call("DEL", "list"), 1);
  await assertSurvivesRestart(worker, 0);
});

test("workerd: an object with a lowered limit names the limit it needs, or evicts if allowed", async (t) => {
  const worker = await startObjects(t);
  await worker.run("setKeys", 12_000);
  await worker.restart({ MEMORY_LIMIT: 8 << 20 });
  await assert.rejects(worker.call("DBSIZE"), /does not fit in 8 MB.*memoryLimit to \d+ MB/);
  await worker.restart({ MEMORY_LIMIT: 8 << 20, EVICT: true });
  const keys = await worker.call("DBSIZE");
  assert.ok(keys > 1000 && keys < 12_000, `${keys} keys`);
  await worker.restart({ MEMORY_LIMIT: 8 << 20 });
  assert.equal(await worker.call("DBSIZE"), keys);
});

/** Growing from one shard to two moves the upper half of the slots. */
const MOVING_KEY = range(100, (index) => `list:${index}`).find((key) => keySlot(key) >= 8192);

for (const [megabytes, isWritten] of [
  [20, false],
  [28, false],
  [35, false],
  [28, true],
]) {
  test(`workerd: a ${megabytes} MB list moves in reshard(2)${isWritten ? " under RPUSHes" : ""}`, async (t) => {
    const worker = await startObjects(t);
    let length = valuesIn(megabytes);
    await worker.run("push", "cluster", MOVING_KEY, 0, length);
    assert.equal(await worker.run("callShard", 0, "LLEN", MOVING_KEY), length);

    let isMoving = true;
    const keepPushing = async () => {
      while (isMoving) assert.equal(await worker.run("push", "cluster", MOVING_KEY, length, 1), ++length);
    };
    const reshard = async () => {
      let status;
      try {
        await worker.run("reshard", 2);
        await until("resharding finishes", async () => !(status = await worker.run("status")).isBusy);
      } catch (cause) {
        throw new Error(`${cause.message}. Last status: ${JSON.stringify(status)}`, { cause });
      } finally {
        isMoving = false;
      }
    };
    await Promise.all([reshard(), isWritten && keepPushing()]);

    await worker.restart();
    assert.deepEqual(await worker.run("checkList", "cluster", MOVING_KEY), { length, intact: length });
    const { shards } = await worker.run("status");
    assert.deepEqual(
      shards.map((shard) => shard.keys),
      [0, 1],
    );
  });
}

// files() in Node.

async function openFiles(t, { simulation = new Simulation(t), config } = {}) {
  const directory = temporaryDirectory(t);
  const options = { ...workerLimits(), storage: files(directory) };
  Object.assign(options.config, config);
  return { simulation, directory, options, db: await simulation.open(options) };
}

for (const [name, commands, keyCount] of [
  ["1,000 SETs of 50 KB over 10 keys", () => overwrites(scaled(1000)), 10],
  ["40,000 SETs of 1,000 bytes", () => keys(valuesIn(40)), valuesIn(40)],
]) {
  test(`files: ${name} survive a restart`, async (t) => {
    const { simulation, options, db } = await openFiles(t);
    load(db, commands());
    const reopened = await reopen(simulation, db, options);
    assert.equal(reopened.dbsize(), keyCount);
    await simulation.close(reopened);
  });
}

test("files: a 25 MB list can be saved and deleted after a restart", async (t) => {
  const { simulation, options, db: first } = await openFiles(t);
  load(first, list(valuesIn(25)));
  const second = await reopen(simulation, first, options);
  await save(simulation, second);
  const third = await reopen(simulation, second, options);
  assert.deepEqual([third.llen("list"), third.del("list")], [valuesIn(25), 1]);
  await simulation.close(await reopen(simulation, third, options));
});

for (const megabytes of [20, 28, 35]) {
  test(`files: a ${megabytes} MB list migrates in small batches`, async (t) => {
    const { simulation, db: source } = await openFiles(t);
    const { options, db: target } = await openFiles(t, { simulation });
    load(source, list(valuesIn(megabytes)));
    const { largestBatch } = await migrate(simulation, source, target);
    assert.ok(largestBatch <= 2 * MB, `a batch has ${largestBatch} bytes, but 1 MB was requested`);
    await simulation.close(source);
    await simulation.close(await reopen(simulation, target, options));
  });
}

test("files: the log is compacted during a write loop that never yields", async (t) => {
  const directory = temporaryDirectory(t);
  const options = { ...workerLimits(), storage: files(directory) };
  options.config["enable-debug-command"] = "yes";
  // On the real clock and timers, as in an application.
  const db = await open(options);
  t.after(() => db.instance.close());
  let peakBytes = 0;
  let writes = 0;
  for (const command of overwrites(scaled(4000))) {
    db.call(...command);
    if (++writes % 20 === 0) peakBytes = Math.max(peakBytes, directoryBytes(directory));
  }
  const expected = stateOf(db);
  await db.close();
  peakBytes = Math.max(peakBytes, directoryBytes(directory));
  assert.ok(peakBytes < options.memoryLimit / 2, `the store grew to ${peakBytes} bytes for 500,000 bytes of data`);
  const reopened = await open(options);
  assertState(reopened, expected);
  await reopened.close();
});

test("files: the log is deleted during small writes while the clock stands still", async (t) => {
  const directory = temporaryDirectory(t);
  // In a Worker, the clock advances only after I/O, so no command is followed by a tick.
  const config = { "auto-aof-rewrite-min-size": 100_000, appendfsync: "no" };
  const db = await open({ storage: files(directory), config, now: () => Date.UTC(2030, 0) });
  t.after(() => db.instance.close());
  let peakBytes = 0;
  for (let index = 0; index < 5000; index++) {
    await db.asyncClient().set(`key:${index % 10}`, value(index));
    if (index % 20 === 0) peakBytes = Math.max(peakBytes, directoryBytes(directory));
  }
  assert.ok(peakBytes < MB / 2, `the store grew to ${peakBytes} bytes for 10,000 bytes of data`);
  await db.close();
});

/** Fills more than half of the memory with one list. `write` rotates it and counts the rotations, atomically. */
async function openHotList(t, config) {
  const opened = await openFiles(t, { config: { maxmemory: 0, ...config } });
  const length = valuesIn(56);
  load(opened.db, list(length));
  const write = () => {
    const next = length + Number(opened.db.get("{list}rotations"));
    opened.db.call("MULTI");
    load(opened.db, [
      ["LPOP", "list"],
      ["RPUSH", "list", value(next)],
      ["INCR", "{list}rotations"],
    ]);
    for (const reply of opened.db.call("EXEC")) assert.ifError(reply instanceof Error ? reply : null);
  };
  return { ...opened, length, write };
}

test("files: BGSAVE captures one instant of a 56 MB list that is written continuously", async (t) => {
  // Without a log or save points, the store holds only this snapshot.
  const { simulation, options, db, length, write } = await openHotList(t, { appendonly: "no", save: "" });
  await backgroundSave(simulation, db, write);
  await simulation.close(db);
  const reopened = await simulation.open(options);
  const rotations = Number(reopened.get("{list}rotations"));
  assert.equal(reopened.llen("list"), length);
  for (let first = 0; first < length; first += 100) {
    for (const [offset, element] of reopened
      .binary()
      .lrange("list", first, first + 99)
      .entries()) {
      assert.ok(value(rotations + first + offset).equals(element), `element ${first + offset} is wrong`);
    }
  }
  await simulation.close(reopened);
});

test("files: a 56 MB list that is written continuously reopens after BGSAVE", async (t) => {
  const { simulation, options, db, write } = await openHotList(t);
  await backgroundSave(simulation, db, write);
  await simulation.close(await reopen(simulation, db, options));
});

for (const [name, copy] of Object.entries({ "a full sync": fullSync, "a slot migration": migrate })) {
  test(`files: ${name} finishes while a 56 MB list is written continuously`, async (t) => {
    const { simulation, db, write } = await openHotList(t);
    const { db: target } = await openFiles(t, { simulation, config: { maxmemory: 0 } });
    await copy(simulation, db, target, copy === fullSync ? () => attempt(write) : write);
    await simulation.close(db);
    await simulation.close(target);
  });
}

/** Leaves a store with a snapshot of 40 MB and an empty log. */
async function largeSnapshot(t) {
  const { simulation, directory, options, db } = await openFiles(t);
  load(db, keys(40_000));
  await save(simulation, db);
  const original = stateOf(db, { digestEachKey: true });
  await simulation.close(db);
  return { simulation, directory, storage: options.storage, original };
}

function checksums(directory) {
  const objects = readdirSync(directory).filter((name) => !name.startsWith(".lock"));
  return objects.sort().map((name) => [
    name,
    createHash("sha1")
      .update(readFileSync(join(directory, name)))
      .digest(),
  ]);
}

test("files: a 40 MB snapshot is refused at 32 MB, untouched, with a limit that opens it", async (t) => {
  const { simulation, directory, storage, original } = await largeSnapshot(t);
  const before = checksums(directory);
  let neededMB;
  await assert.rejects(simulation.open({ ...workerLimits(32 * MB), storage }), (error) => {
    assert.ok(error instanceof StorageError, error);
    neededMB = /memoryLimit.* (\d+) MB/.exec(error.message)?.[1];
    assert.ok(neededMB, `the error names no limit: ${error.message}`);
    return true;
  });
  assert.deepEqual(checksums(directory), before);
  assert.ok(neededMB <= 96, `the error asks for ${neededMB} MB, but the store was written within 96 MB`);
  const db = await simulation.open({ ...workerLimits(neededMB * MB), storage });
  assert.equal(assertSurvivors(db, original), original.keys.size);
  await simulation.close(db);
});

test('files: a 40 MB snapshot opens at 32 MB with recover: "evict"', async (t) => {
  const { simulation, storage, original } = await largeSnapshot(t);
  const options = { ...workerLimits(32 * MB), storage };
  const db = await simulation.open({ ...options, recover: "evict" });
  assert.notDeepEqual(db.recovered.lost, []);
  const survivors = assertSurvivors(db, original);
  assert.ok(survivors >= 8000, `only ${survivors} keys of 1,000 bytes were kept, with a maxmemory of 16 MB`);
  await simulation.close(await reopen(simulation, db, options));
});

// The measurements of tests/bench/streaming.mjs, with data that is a few times larger than the bound.

for (const dataset of ["list", "taggedKeys"]) {
  for (const operation of OPERATIONS) {
    test(`extra memory: ${operation} of 20 MB (${dataset}) stays under 8 MB`, async () => {
      const { wasmPeak, javascript } = await measure(operation, dataset, valuesIn(20));
      assert.ok(wasmPeak + javascript < TARGET_BYTES, `${wasmPeak} bytes in wasm and ${javascript} in JavaScript`);
    });
  }
}
