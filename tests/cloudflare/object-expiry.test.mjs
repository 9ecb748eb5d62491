// A Durable Object removes expired keys in infrequent sweeps. This must lower its cost without any effect on replies.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { serve } from "../../dist/server/index.js";
import { until } from "../support/wait.mjs";
import { startMeteredWorker } from "./metered-worker.mjs";

const MB = 1 << 20;

const master = await open();
const server = await serve(master, { port: 0, httpPort: false });
after(() => server.close().then(() => master.close()));

const { act, connect } = await startMeteredWorker(
  "expiry-scenarios.mjs",
  ["Plain", "Small", "Lru", "Unbounded", "Eager", "Replica"],
  { MASTER: `redis://127.0.0.1:${server.resp[0].port}` },
);

let objects = 0;
const onNewObject = (action, ...args) => act(action, `object-${objects++}`, ...args);

for (const [where, binding, others] of [
  ["in an empty object", "Plain", 0],
  ["among many others", "Plain", 50_000],
  ["in an object that loads all keys", "Eager", 10_000],
])
  test(`100 keys that expire 100 ms apart ${where} take at most two rows and two alarms`, async () => {
    const { rows, alarms, ...rest } = await onNewObject("quiet", binding, others);
    assert.ok(rows <= 2 && alarms <= 2, `${rows} rows and ${alarms} alarms`);
    assert.deepEqual(rest, { timers: [], size: others, later: { requests: 1, alarms: 0, rows: 0 } });
  });

for (const [what, binding, count, bytes, nextBytes, wakes] of [
  ["at maxmemory, after waking", "Plain", 1e6, 10_000, 10_000, true],
  ["at maxmemory, for large values", "Plain", 1e6, 10_000, MB, false],
  ["if they are very large", "Small", 2, 6.5 * MB, 5 * MB, true],
  ["before a live key is evicted", "Lru", 4_500, 10_000, 10_000, true],
  ["at memoryLimit", "Unbounded", 1e6, 10_000, 10_000, false],
  ["at memoryLimit, for a large request", "Unbounded", 1e6, 1_000, 2 * MB, false],
  ["at memoryLimit, for a large request after waking", "Unbounded", 1e6, 1_000, 2 * MB, true],
])
  test(`expired keys are removed to free memory ${what}`, async () => {
    const { wanted, size } = await onNewObject("full", binding, { count, bytes, nextBytes, wakes });
    assert.equal(size, wanted);
  });

test("expired keys and fields are neither read nor counted, on shards and on their replicas", async () => {
  const reads = [null, { b: "2" }, 1];
  assert.deepEqual(await onNewObject("unreadable"), [1, reads, 2, ["hash", "kept"], reads]);
});

for (const [binding, wakes] of [
  ["Plain", false],
  ["Plain", true],
  ["Eager", true],
])
  test(`stats() agrees with DBSIZE, in the class ${binding}${wakes ? " after waking" : ""}`, async () => {
    assert.deepEqual(await onNewObject("counted", binding, wakes), [3_000, 3_000]);
  });

for (const binding of ["Plain", "Eager"])
  test(`a hash whose many fields have all expired is gone, in the class ${binding}`, async () => {
    const commands = ["HLEN a", "EXISTS b", "GET c", "SET d x NX", "DUMP e"].map((line) => line.split(" "));
    assert.deepEqual(await onNewObject("deadHashes", binding, commands), [0, 0, null, "OK", null]);
  });

test("a busy object does not wait for the alarm", async () => {
  assert.equal(await onNewObject("busy"), 0);
});

test("the alarm is set for the deadline only if a subscriber would be notified", async () => {
  for (const [name, events, isPrompt] of [
    ["notified", "Ex", true],
    ["not-notified", "El", false],
  ]) {
    await act("call", name, "CONFIG", "SET", "notify-keyspace-events", events);
    const socket = await connect({ account: name, binding: "Plain", name }, "PSUBSCRIBE *");
    await until("the confirmation", () => socket.text);
    const delay = await act("alarmDelay", name);
    assert.ok(isPrompt ? delay === 0 : delay >= 30 * 60_000 && delay <= 31 * 60_000, `${name}: ${delay}`);
  }
});

test("an edge replica uses one alarm and one row for each poll, and no timer", async () => {
  const { alarms, rows, ...rest } = await onNewObject("polls");
  assert.ok(alarms >= 10 && alarms <= 12 && rows <= alarms, `${alarms} alarms and ${rows} rows in a minute`);
  assert.deepEqual(rest, { requests: 0, timers: [] });
});
