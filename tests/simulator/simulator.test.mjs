// The simulator's fixed seeds, and the saved plans of faults that it has found. main.mjs runs others.
//
// needs: redis-server, redis8-server, libfaketime
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import { range } from "../memory/support/values.mjs";
import { DATA_COMMANDS, declarationOf } from "./commands.mjs";
import { describeFailure, shrink } from "./shrink.mjs";
import { Supervisor } from "./supervisor.mjs";

/** These run only in the full tier. */
const SLOW_SEEDS = [
  1, 2, 3, 4, 5, 7, 8, 12, 14, 15, 16, 17, 19, 20, 22, 24, 27, 28, 29, 30, 31, 35, 38, 41, 42, 43, 45, 46, 47, 48, 49,
  50, 51, 54, 56, 57, 110, 227, 324, 371, 407, 444, 514, 516, 520, 568,
];

/** These too run only in the full tier. Plans about reopening, replay and snapshots belong in CI, however slow. */
const SLOW_PLANS = [
  "DUMP-does-not-need-its-compressor-for-a-shorter-reply.json",
  "a-large-request-arrives-in-a-full-cache.json",
  "a-retry-keeps-room-for-its-reply.json",
  "a-retry-keeps-the-room-in-its-log.json",
  "a-value-that-is-no-longer-stored-causes-no-eviction.json",
  "a-write-keeps-the-reply-to-its-changes.json",
  "aggregate-count-logs-short-scores.json",
  "an-oversized-request-is-skipped-during-an-exclusive-snapshot.json",
  "dump-finds-room-for-its-compressor.json",
  "eviction-events-do-not-empty-the-cache.json",
  "hset-events-list-only-the-fields.json",
  "input-waits-during-an-exclusive-snapshot.json",
  "json-set-counts-a-new-stream-buffer-before-it-evicts.json",
  "restore-asks-for-more-after-a-futile-retry.json",
  "script-headroom-evicts-nothing-in-a-half-full-cache.json",
  "sort-evicts-nothing-for-too-many-keymiss-events.json",
  "sort-get-with-a-large-member.json",
  "sort-makes-room-for-its-keymiss-events.json",
  "the-first-eviction-of-a-shared-database-pins-no-block.json",
  "tiny-keys-are-evicted-after-a-replica-has-left.json",
  "tiny-keys-are-evicted-with-a-replica.json",
];

const runsAllCases = process.env.CACHELET_ALL_CASES === "1";
const isSelected = (seed) => runsAllCases || !SLOW_SEEDS.includes(seed);

/** These cover packs, rows, a replica, a slot migration and every kind of fault. */
const MAXSTORAGE_SEEDS = [110, 227, 290, 308, 371, 407];

/**
 * The first 60 cover the command table. The others depend on the layout of the heap: many small copies for a snapshot,
 * a push of two large elements, a replica's input buffer, hash order, eviction in a shared log, a replay, and
 * a pipeline whose output cannot grow.
 */
const SEEDS = [...range(60, (at) => at + 1), 324, 444, 514, 516, 520, 568, 7072, ...MAXSTORAGE_SEEDS];

/** Only the first failure is shrunk, so that a broken build does not hold up the run. */
let shrinkMs = 20_000;

const supervisor = new Supervisor();
after(() => supervisor.stop());

test("the seeds generate every data command", async () => {
  const missing = new Set(DATA_COMMANDS.map(({ name }) => name));
  for (const seed of SEEDS) {
    for (const { commands = [] } of (await supervisor.plan(seed)).steps)
      for (const argv of commands) missing.delete(declarationOf(argv).name);
  }
  assert.deepEqual([...missing], []);
});

for (const seed of SEEDS.filter(isSelected)) {
  test(`seed ${seed}`, async () => {
    const plan = await supervisor.plan(seed);
    const [failure] = (await supervisor.run(plan)).failures;
    if (!failure) return;
    const report = describeFailure(await shrink(supervisor, plan, failure, shrinkMs));
    shrinkMs = 0;
    assert.fail(`${report}\nReplay: node tests/simulator/main.mjs --seed ${seed}`);
  });
}

test("a seed repeats exactly, although close() waits for an asynchronous store", async () => {
  const plan = await supervisor.plan(1040027);
  const first = await supervisor.run(plan);
  assert.deepEqual(first.failures, []);
  assert.deepEqual(await supervisor.run(plan), first);
});

const plans = new URL("plans/", import.meta.url);
for (const name of readdirSync(plans).filter((name) => runsAllCases || !SLOW_PLANS.includes(name))) {
  test(name.replace(".json", "").replaceAll("-", " "), async () => {
    const { failures } = await supervisor.run(JSON.parse(readFileSync(new URL(name, plans), "utf8")));
    assert.deepEqual(failures, []);
  });
}
