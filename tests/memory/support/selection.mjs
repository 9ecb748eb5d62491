// Gives a test file a short form for CI and a long form for the full tier.
// `npm run test:full` runs every test file that imports this module, with CACHELET_ALL_CASES=1.
import assert from "node:assert/strict";
import { test } from "node:test";

/** Whether the long form runs. */
export const runsAllCases = process.env.CACHELET_ALL_CASES === "1";

/** Returns a predicate on test names. A pattern that matches no name fails the file, so a renamed test cannot leave CI. */
function selector(patterns) {
  if (runsAllCases) return () => true;
  const unused = new Set(patterns);
  process.once("exit", (code) => {
    if (code === 0) assert.ok(unused.size === 0, `No test matches ${[...unused].join(" or ")}`);
  });
  return (name) => {
    const matching = patterns.filter((pattern) => pattern.test(name));
    for (const pattern of matching) unused.delete(pattern);
    return matching.length > 0;
  };
}

/** Returns a `test` function. In the short form, it registers only the tests whose names match one of the patterns. */
export function sampledTest(...patterns) {
  const isSelected = selector(patterns);
  return (name, ...rest) => {
    if (isSelected(name)) void test(name, ...rest);
  };
}

/** Like {@link sampledTest}, for the suites of tests/js/harness.mjs. The patterns are matched against "suite: test". */
export function sampledSuites(suites, ...patterns) {
  const isSelected = selector(patterns);
  const sample = (suite, register) => (add) =>
    register((name, ...rest) => {
      if (isSelected(`${suite}: ${name}`)) add(name, ...rest);
    });
  return Object.fromEntries(Object.entries(suites).map(([suite, register]) => [suite, sample(suite, register)]));
}
