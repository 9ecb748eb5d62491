// The saved plans of faults that the simulator has found. CI runs all of them.
//
// needs: redis-server, redis8-server, libfaketime
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Supervisor } from "./supervisor.mjs";

const supervisor = new Supervisor();
after(() => supervisor.stop());

const plans = new URL("plans/", import.meta.url);
for (const name of readdirSync(plans)) {
  test(name.replace(".json", "").replaceAll("-", " "), async () => {
    const { failures } = await supervisor.run(JSON.parse(readFileSync(new URL(name, plans), "utf8")));
    assert.deepEqual(failures, []);
  });
}
