// Runs a client's part of the matrix and reports one test for each cell.
// Words on the command line select scenarios: `node tests/contract/node.test.mjs remote scans restart`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { EVENTS, expectation } from "./expectations.mjs";
import "./features/node.mjs";
import { FEATURES } from "./registry.mjs";

const words = process.argv.slice(2);

/** Whether the command line selects a test with this description. */
export const isSelected = (description) => words.every((word) => description.includes(word));

/**
 * @param {object[]} batches The result of `plan()` in scenario.mjs.
 * @param {(batch: object) => Promise<object[]>} runBatch Calls `runBatch()` of scenario.mjs in the client's runtime.
 * @param {object} [options]
 * @param {boolean} [options.isDeterministic] Whether a cell with documented errors must report one. This proves that
 *   the injections interrupt something.
 * @param {string[]} [options.events] The events to run. Default: all.
 * @param {number} [options.concurrency] How many scenarios of a batch run at once. Default: all.
 */
export async function testMatrix(
  batches,
  runBatch,
  { isDeterministic = true, events = EVENTS, concurrency = Infinity } = {},
) {
  const { client } = batches[0];
  const results = [];
  // One batch at a time: a busy workerd delays its timers, which would stretch the timeouts of a silence batch.
  for (const batch of batches) {
    const { event, injection } = batch;
    const scenarios = batch.scenarios.filter(({ feature, name }) =>
      isSelected(`${client} ${feature} ${event} ${injection} ${name}`),
    );
    if (scenarios.length === 0 || !events.includes(event)) continue;
    const outcomes = [];
    for (let at = 0; at < scenarios.length; at += concurrency)
      outcomes.push(...(await runBatch({ ...batch, scenarios: scenarios.slice(at, at + concurrency) })));
    results.push(...scenarios.map((scenario, index) => ({ event, injection, ...scenario, ...outcomes[index] })));
  }

  for (const event of events) {
    for (const feature of Object.keys(FEATURES)) {
      const { errors } = expectation(client, feature, event);
      const runs = results.filter((run) => run.event === event && run.feature === feature);
      if (!errors || (runs.length === 0 && words.length > 0)) continue;
      test(`${client}, ${feature}, ${event}: ${errors.length > 0 ? `may report ${errors.join(" or ")}` : "works"}`, () => {
        assert.ok(runs.length > 0, "no scenario covers this cell");
        const failures = runs
          .filter((run) => run.failure)
          .map((run) => `${run.name} [${run.injection}]: ${run.failure}`);
        assert.ok(failures.length === 0, failures.join("\n"));
        if (isDeterministic && errors.length > 0 && words.length === 0)
          assert.ok(
            runs.some((run) => run.errors.length > 0),
            "no injection caused a documented error",
          );
      });
    }
  }
}
