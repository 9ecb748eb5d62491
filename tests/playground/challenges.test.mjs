// The coding challenges accept different correct solutions, and reject naive and cheating ones for the right reason.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { CHALLENGES, judge } from "../../www/challenges/judge.js";
import { MAX_CLIENTS, MAX_ROWS, outline } from "../../www/challenges/outline.js";
import { World } from "../../www/learn/world.js";
import { SOLUTIONS, sourceOf } from "./challenge-solutions.mjs";
import { lessons, replay } from "./lessons/play.mjs";
import { startSandbox } from "./lessons/sandbox.mjs";

async function lastVerdict(name, source) {
  let last;
  for await (last of judge(
    CHALLENGES[name],
    source,
    () => startSandbox(),
    () => new World(openSync),
  ));
  return last;
}

for (const lesson of lessons.filter(({ challenge }) => challenge)) {
  const { challenge, code, starter } = lesson;

  test(`${challenge}: the starter fails, with the same interleaving every time`, async () => {
    const verdict = await lastVerdict(challenge, starter);
    assert.doesNotMatch(verdict.failure.message, /threw/);
    assert.ok(verdict.events.includes(verdict.failure.moment));
    assert.deepEqual(await lastVerdict(challenge, starter), verdict);
  });

  test(`${challenge}: commands do not solve the step, and it can be skipped`, () => {
    const play = replay(lesson, [["run", "A", "pass"]]);
    const skipped = replay(lesson, play.skipJournal());
    assert.deepEqual([play.isDone, skipped.step, [...skipped.skipped]], [false, undefined, [0]]);
    for (const one of [play, skipped]) one.close();
  });

  for (const [name, change, expected] of [["the lesson's solution", code], ...SOLUTIONS[challenge]])
    test(`${challenge}: ${name} ${expected ? "fails" : "passes"}`, async () => {
      const verdict = await lastVerdict(challenge, sourceOf(change, code));
      const { failure } = verdict;
      assert.match(failure ? `${failure.cause ?? ""} ${failure.message}` : "passed", expected ?? /^passed$/);
      const { lanes, rows } = outline(verdict);
      assert.ok(lanes.length <= MAX_CLIENTS + 2 && rows.length <= MAX_ROWS, "the diagram is short");
      if (failure?.moment)
        assert.ok(
          rows.some(({ event }) => event === failure.moment),
          "it shows the decisive moment",
        );
    });
}

test("a syntax error ends the tests with its position", async () => {
  const source = "function getPrice(id) {\n  return await queryPrice(id);\n}";
  await assert.rejects(lastVerdict("cache-aside", source), /only valid in an async function \(line 2, column 10\)/);
});
