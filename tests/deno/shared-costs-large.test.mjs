// The scenarios of shared-costs.test.mjs that take too long for CI.
import { test } from "node:test";
import { COST_TESTS, SLOW } from "./costs.mjs";
import { module } from "./fleet.mjs";
import { FakeKv } from "../support/fake-kv.mjs";

for (const [name, run] of COST_TESTS.filter(([name]) => SLOW.test(name)))
  test(name, (t) => run(new FakeKv(), module, (text) => t.diagnostic(text)));
