// Overlapped reads and the compaction of dead data in `cachelet/deno`: under faults, and beside 0.4.0.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { ReadAhead } from "../../dist/deno/read-ahead.js";
import { fail, Fleet } from "./fleet.mjs";
import { RELEASED } from "./released.mjs";
import { until } from "../support/wait.mjs";

const MIB = 1 << 20;
const range = (length) => Array.from({ length }, (_, at) => at);
const turn = () => new Promise(setImmediate);
const snapshotOf = (fleet) => fleet.stored("snapshot")[0].value;

/** Stores `count` values of 100 KB in one commit. */
const store = (db, count, options) =>
  Promise.all(range(count).map((at) => db.binary().set(`large${at}`, randomBytes(100_000), options)));

/** Consumes `count` reads of 1 MiB for each of several readers. Returns how many were outstanding, at each start. */
async function consume(readAhead, readers, count, onReply = () => {}) {
  const history = [];
  let outstanding = 0;
  const start = async (at) => (history.push(++outstanding), await turn(), onReply(), at);
  const reader = async () => {
    const results = [];
    const reads = range(count).map((at) => ({ bytes: MIB, start: () => start(at) }));
    for await (const result of readAhead.run("parts", reads)) {
      outstanding--;
      results.push(result);
      await turn();
    }
    assert.deepEqual(results, range(count));
  };
  await Promise.all(range(readers).map(reader));
  return history;
}

test("shards share 8 MiB of read-ahead, beyond one read each", async () => {
  assert.equal(Math.max(...(await consume(new ReadAhead(Infinity), 1, 100))), 8);
  assert.ok(Math.max(...(await consume(new ReadAhead(Infinity), 16, 20))) <= 8 + 16);
});

test("reads stop overlapping when they come close to their timeout", async (t) => {
  let now = 0;
  const clock = t.mock.method(performance, "now", () => now);
  const readAhead = new ReadAhead(10_000);
  const history = await consume(readAhead, 1, 20, () => (now += 3000));
  assert.deepEqual([Math.max(...history), history.at(-1)], [2, 1]);
  assert.equal(Math.max(...(await consume(readAhead, 1, 50))), 8);
  clock.mock.restore();
});

test("a failed read is thrown in its place, and frees the window", async () => {
  const readAhead = new ReadAhead(Infinity);
  await consume(readAhead, 1, 20);
  const results = [];
  const reads = range(50).map((at) => ({ bytes: MIB, start: () => (at < 3 ? turn().then(() => at) : fail()) }));
  await assert.rejects(async () => {
    for await (const result of readAhead.run("parts", reads)) results.push(result);
  }, /connection reset/);
  assert.deepEqual(results, [0, 1, 2]);
  assert.equal(Math.max(...(await consume(readAhead, 1, 20))), 8);
});

/** A reader that is 200 entries behind, which take three probed spans and some parts. */
async function withBacklog(t) {
  const fleet = new Fleet(t, { commandTimeout: 0 });
  const writer = await fleet.open();
  await store(writer, 40);
  await writer.compact();
  const reader = await fleet.open();
  for (const at of range(200)) {
    const size = at < 64 ? 1 : at % 50 ? 17_000 : 70_000;
    await writer.binary().multi().set("padding", new Uint8Array(size)).rpush("order", at).exec();
  }
  return { fleet, writer, reader };
}

const REQUESTS = {
  "the last entry": (op, previous) => op.kind === "list" && previous === 1,
  "the probes": (op) => op.kind === "getMany" && op.keys[0].includes("log"),
  "a span": (op, previous) => op.kind === "list" && previous > 3,
  "the parts of an entry": (op) => op.kind === "getMany" && op.keys[0].includes("blob"),
};

for (const [what, matches] of Object.entries(REQUESTS)) {
  test(`a catch-up continues from the snapshot if the log is compacted before it reads ${what}`, async (t) => {
    const { writer, reader } = await withBacklog(t);
    let [requests, isCompacted] = [0, false];
    reader.hooks.before = async (op) => {
      if (!matches(op, requests++)) return;
      reader.hooks.before = undefined;
      await writer.compact();
      isCompacted = true;
    };
    assert.deepEqual([await reader.lrange("order", 0, -1), isCompacted], [range(200).map(String), true]);
  });
}

test("a missing entry or part in the middle of a long log is reported", async (t) => {
  const { fleet } = await withBacklog(t);
  for (const { key, value } of [fleet.stored("log").at(-30), fleet.stored("blob").at(-1)]) {
    await fleet.kv.delete(key);
    await assert.rejects(fleet.open(), { name: "StorageError", message: /"app" is corrupt/ });
    await fleet.kv.set(key, value);
  }
});

test("an instance that stays open compacts dead data without a write", async (t) => {
  const fleet = new Fleet(t, { maxStale: 1000 });
  const db = await fleet.open();
  await store(db, 20, { ex: 60 });
  await db.compact();
  fleet.now += 61_000;
  assert.equal(await db.get("large0"), null);
  await until("the parts are deleted", () => fleet.stored("parts").length === 1);
});

test("a failed compaction of dead data is reported, and repeated after a minute", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const fleet = new Fleet(t, { commandTimeout: 0 });
  const db = await fleet.open();
  await store(db, 20, { ex: 60 });
  await db.compact();
  const denied = Object.assign(new Error("denied"), { name: "PermissionDenied" });
  db.hooks.before = (op) => op.kind === "get" && Promise.reject(denied);
  for (const seconds of [61, 10, 10]) {
    fleet.now += seconds * 1000;
    await db.incr("n");
    await turn();
  }
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments),
    [["cachelet: compaction failed: Deno KV: denied"]],
  );
  db.hooks.before = undefined;
  fleet.now += 60_000;
  await db.get("n");
  await until("the parts are deleted", () => fleet.stored("parts").length === 1);
});

test("a snapshot whose record lacks `memory` is read, and compacted once its data is dead", async (t) => {
  const fleet = new Fleet(t);
  const writer = await fleet.open();
  await store(writer, 30, { ex: 60 });
  await writer.compact();
  await writer.incr("n");
  await writer.close();
  const [{ key, value }] = fleet.stored("snapshot");
  assert.ok(value.memory > 0 && value.parts > 40);
  delete value.memory;
  await fleet.kv.handle().atomic().set(key, value).commit();
  fleet.now += 61_000;

  await (await fleet.open()).close();
  assert.equal(snapshotOf(fleet).parts, 1);
  assert.equal(await (await fleet.open()).incr("n"), 2);
});

test("instances of 0.4.0 and current ones read each other's logs and snapshots", async (t) => {
  const fleet = new Fleet(t);
  const builds = [RELEASED, undefined];
  const instances = [await fleet.open(builds[0]), await fleet.open(builds[1])];
  let count = 0;
  for (const compactor of instances) {
    for (const db of instances) assert.equal(await db.incr("n"), ++count);
    await compactor.compact();
    for (const build of builds) assert.equal(await (await fleet.open(build)).incr("n"), ++count);
  }
});
