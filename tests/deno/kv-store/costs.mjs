// The KV reads and round trips of `cachelet/deno` on a real KV. ../shared-costs.test.mjs has more scenarios.
import { COST_TESTS } from "../costs.mjs";

const SELECTED = /^cache hits|after 100 writes|reads 100 expired/;

for (const [name, run] of COST_TESTS.filter(([name]) => SELECTED.test(name))) {
  Deno.test(name, async () => {
    using kv = await Deno.openKv(":memory:");
    await run(kv, undefined, console.log);
  });
}
