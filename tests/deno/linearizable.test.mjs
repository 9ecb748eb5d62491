// @ts-check
// Checks that `cachelet/deno` is linearizable while its processes are killed and paused.
// CACHELET_SEED and CACHELET_OPERATIONS select another or a longer run.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BACKENDS } from "./backends.mjs";
import { findViolation } from "./checker.mjs";
import { MODEL, OPERATIONS } from "./operations.mjs";
import { Workload } from "./workload.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";

const SEED = Number(process.env.CACHELET_SEED ?? 1);
const MIN_OPERATIONS = Number(process.env.CACHELET_OPERATIONS ?? (runsAllCases ? 10_000 : 2_000));
const MIN_FAULTS = runsAllCases ? 5 : 2;

/** @param {Workload} workload */
const violationsOf = ({ histories }) =>
  [...histories].flatMap(([group, history]) => {
    const violation = findViolation(MODEL, history);
    return violation ? [`group ${group}: ${JSON.stringify(violation)}`] : [];
  });

for (const [backend, start] of Object.entries(BACKENDS)) {
  test(`${backend}: the history of four processes that are killed and paused is linearizable`, async (t) => {
    const kv = await start();
    t.after(kv.stop);
    const workload = new Workload(kv, SEED);
    await workload.run(
      ({ acknowledged, kills, pausesOverTwoCompactions }) =>
        acknowledged >= MIN_OPERATIONS && Math.min(kills, pausesOverTwoCompactions) >= MIN_FAULTS,
    );
    t.diagnostic(JSON.stringify({ seed: SEED, ...workload.counts, lostReplies: kv.lostReplies?.() }));
    assert.deepEqual(violationsOf(workload), []);
    assert.deepEqual(workload.succeeded, new Set(Object.keys(OPERATIONS)), "every kind of operation has succeeded");
    assert.notEqual(kv.lostReplies?.(), 0);
  });
}

test("the same check detects the stale reads that maxStale allows", async (t) => {
  const kv = await BACKENDS.file();
  t.after(kv.stop);
  const workload = new Workload(kv, SEED, { maxStale: 60_000 });
  await workload.run(({ acknowledged }) => acknowledged >= MIN_OPERATIONS || violationsOf(workload).length > 0);
  t.diagnostic(JSON.stringify(workload.counts));
  assert.notDeepEqual(violationsOf(workload), []);
});
