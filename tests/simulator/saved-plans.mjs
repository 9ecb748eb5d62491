// Runs the saved plans of faults that the simulator has found. Two test files share them, to stay within the time limit.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Supervisor } from "./supervisor.mjs";

const DIRECTORY = new URL("plans/", import.meta.url);

/** Registers a test for each plan whose settings match. */
export function testSavedPlans(matches) {
  const supervisor = new Supervisor();
  after(() => supervisor.stop());
  for (const name of readdirSync(DIRECTORY)) {
    const plan = JSON.parse(readFileSync(new URL(name, DIRECTORY), "utf8"));
    if (!matches(plan.settings)) continue;
    test(name.replace(".json", "").replaceAll("-", " "), async () => {
      const { failures } = await supervisor.run(plan);
      assert.deepEqual(failures, []);
    });
  }
}
