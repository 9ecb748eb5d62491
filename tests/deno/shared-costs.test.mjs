// The KV reads and round trips of `cachelet/deno` on an in-memory KV. kv-store/costs.mjs runs them on a real one.
import { test } from "node:test";
import { COST_TESTS, SLOW } from "./costs.mjs";
import { module } from "./fleet.mjs";
import { FakeKv } from "../support/fake-kv.mjs";

for (const [name, run] of COST_TESTS.filter(([name]) => !SLOW.test(name)))
  test(name, (t) => run(new FakeKv(), module, (text) => t.diagnostic(text)));
