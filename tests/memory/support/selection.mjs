// The integration tier runs a sample of the large cases. tests/soak/memory.test.mjs, or CACHELET_ALL_CASES=1, runs them all.
import { test } from "node:test";

/** Returns a `test` function that registers only the tests whose names match `sample`, unless all cases run. */
export const sampledTest = (sample) => (name, run) => {
  if (process.env.CACHELET_ALL_CASES === "1" || sample.test(name)) void test(name, run);
};
