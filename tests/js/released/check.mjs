// Connects the fixtures, which report problems as lines of text, to node:test.
import assert from "node:assert/strict";
import { test } from "node:test";
import { uncorrected } from "../../released/corrected.mjs";

/** Defines a test that passes if `findProblems` returns no lines except those listed in corrected.mjs. */
export function check(name, findProblems) {
  test(name, async () => {
    const problems = uncorrected(name, await findProblems());
    assert.ok(problems.length === 0, problems.slice(0, 30).join("\n"));
  });
}
