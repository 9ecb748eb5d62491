// The simulator's fixed seeds. main.mjs runs others.
//
// needs: redis-server, redis8-server, libfaketime
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { runsAllCases } from "../memory/support/selection.mjs";
import { range } from "../memory/support/values.mjs";
import { DATA_COMMANDS } from "./commands.mjs";
import {
  COMMAND_SEEDS,
  HEAP_SEEDS,
  MAXSTORAGE_SEEDS,
  PAGING_SEEDS,
  PARTS_SEEDS,
  REFUSAL_SEEDS,
  SORTED_SET_SEEDS,
  STALL_SEEDS,
} from "./seeds.mjs";
import { describeFailure, shrink } from "./shrink.mjs";
import { Supervisor } from "./supervisor.mjs";

/** The first 60 seeds feature each command in turn. */
const LONG_FORM_SEEDS = range(60, (at) => at + 1);

const SEEDS = new Set([
  ...COMMAND_SEEDS,
  ...HEAP_SEEDS,
  ...MAXSTORAGE_SEEDS,
  ...PAGING_SEEDS,
  ...PARTS_SEEDS,
  ...STALL_SEEDS,
  ...(runsAllCases ? LONG_FORM_SEEDS : []),
]);

/** Only the first failure is shrunk, so that a broken build does not hold up the run. */
let shrinkMs = 20_000;

const supervisor = new Supervisor();
after(() => supervisor.stop());

const outcomes = new Map();

/** Runs a seed once, however many tests need its outcome. */
async function outcomeOf(seed) {
  if (!outcomes.has(seed)) outcomes.set(seed, await supervisor.run(await supervisor.plan(seed)));
  return outcomes.get(seed);
}

for (const seed of SEEDS) {
  test(`seed ${seed}`, async () => {
    const [failure] = (await outcomeOf(seed)).failures;
    if (!failure) return;
    const plan = await supervisor.plan(seed);
    const report = describeFailure(await shrink(supervisor, plan, failure, shrinkMs));
    shrinkMs = 0;
    assert.fail(`${report}\nReplay: node tests/simulator/main.mjs --seed ${seed}`);
  });
}

test("the seeds of CI execute every data command without an error", async () => {
  let missing = DATA_COMMANDS.map(({ name }) => name);
  for (const seed of COMMAND_SEEDS) {
    const { statistics } = await outcomeOf(seed);
    missing = missing.filter((name) => !statistics[`command ${name}`]);
  }
  assert.deepEqual(missing, []);
});

test("the paging seeds read keys from pages", async () => {
  for (const seed of PAGING_SEEDS)
    assert.ok((await outcomeOf(seed)).statistics["loads of paged keys"] > 0, `seed ${seed}`);
});

test("the seeds with tiny parts read them, but not in a replay", async () => {
  let replays = 0;
  for (const seed of PARTS_SEEDS) {
    const { statistics } = await outcomeOf(seed);
    assert.ok(statistics["parts read"] > 0, `seed ${seed}`);
    replays += statistics["replays without reads"] ?? 0;
  }
  assert.ok(replays > 0);
});

test("the seeds with sorted sets in parts read them, execute each of their commands, and scan across restarts", async () => {
  const totals = {};
  for (const seed of SORTED_SET_SEEDS) {
    const { statistics } = await outcomeOf(seed);
    assert.ok(statistics["sorted-set requests that read parts"] > 0, `seed ${seed}`);
    for (const [name, count] of Object.entries(statistics)) totals[name] = (totals[name] ?? 0) + count;
  }
  const commands = DATA_COMMANDS.filter(({ group }) => group === "sorted-set" || group === "geo");
  const checks = ["complete scans", "scans that continued after a restart", "replays without reads"];
  const events = ["injected faults", "crashes", "rolled back transactions", "changes of limits", "migrations"];
  const expected = [...commands.map(({ name }) => `command ${name}`), ...checks, ...events];
  assert.deepEqual(
    expected.filter((name) => !totals[name]),
    [],
  );
});

test("the seeds with growing collections and with KEYS reach their limit", async () => {
  for (const seed of REFUSAL_SEEDS) assert.ok((await outcomeOf(seed)).statistics.refusals > 0, `seed ${seed}`);
});

test("a seed repeats exactly, although close() waits for an asynchronous store", async () => {
  const plan = await supervisor.plan(1040027);
  const first = await supervisor.run(plan);
  assert.deepEqual(first.failures, []);
  assert.deepEqual(await supervisor.run(plan), first);
});
