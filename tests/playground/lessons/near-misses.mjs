// The tests of a step's goal, and of the responses to attempts that differ from its solution by one slip.
import assert from "node:assert/strict";
import { STUCK, STUCK_AT_GOAL } from "../../../www/learn/advice.js";

/** Each slip changes the text of one argument. */
const SLIPS = {
  case: (word) =>
    word.replace(/[a-z]/i, (letter) => (/[a-z]/.test(letter) ? letter.toUpperCase() : letter.toLowerCase())),
  comma: (word) => `${word},`,
  plural: (word) => `${word}s`,
};

/** Matches the arguments that are data, as opposed to console names, commands, options, scripts and placeholders. */
const isData = (token) => !/^(?:[A-Z][A-Z._-]*|[A-Z]\w*>|\d+x|pipeline|".*|\$(?:id|cursor|[A-Z]))$/.test(token);

/** Returns the solution with each slip in each argument, as `{ lines, at }`, where `at` is the changed line. */
function nearMissesOf(solution, isControl) {
  return solution.flatMap((line, at) => {
    if (isControl(line)) return [];
    return [...line.matchAll(/"[^"]*"|'[^']*'|[^\s,]+/g)]
      .filter(([token]) => isData(token))
      .flatMap(({ 0: token, index }) =>
        Object.values(SLIPS)
          .map((slip) =>
            token.replace(/^('"?)?(.*?)("?')?$/, (_, open = "", word, close = "") => open + slip(word) + close),
          )
          .filter((changed) => changed !== token)
          .map((changed) => ({
            lines: solution.with(at, line.slice(0, index) + changed + line.slice(index + token.length)),
            at,
          })),
      );
  });
}

const linesOf = (play) => play.goal.compare().sections.flatMap(({ lines }) => lines);

/**
 * Solves a step, and checks its goal before and after.
 * @param {() => void} solve
 */
export function assertGoalAgrees(play, solve) {
  const before = linesOf(play);
  assert.ok(before.length === 0 || before.some(({ isMet }) => !isMet), "The goal is met when the step begins");
  const commands = play.step.solutions.flat().flatMap((line) => line.match(/\b[A-Z][A-Z.]{2,}\b/g) ?? []);
  const shown = JSON.stringify(play.goal.compare());
  for (const name of commands.filter((name) => name !== "TTL"))
    assert.ok(!new RegExp(`\\b${name}\\b`).test(shown), `The goal names ${name}`);
  solve();
  assert.deepEqual(
    linesOf(play).filter(({ isMet }) => !isMet),
    [],
  );
}

/** @returns {import("./play.mjs").Case} */
export const nearMissCase = {
  name: "each slip in the solution passes or gets a response",
  run(first, replay) {
    const start = [...first.entries];
    const misses = nearMissesOf(first.step.solutions[0], (line) => first.world.isControl(line));
    const silent = misses.filter(({ lines, at }) => {
      const play = replay(start);
      for (const [index, line] of lines.entries()) {
        play.run(line);
        // The response must come at once, while the learner still sees the line.
        if (index === at && play.hint && ![STUCK, STUCK_AT_GOAL].includes(play.hint.text)) return false;
      }
      return !play.isDone;
    });
    assert.deepEqual(
      silent.map(({ lines, at }) => lines[at]),
      [],
    );
  },
};

/**
 * Plays a lesson with a typo in each step, with and without reading its goals and hints, and compares the results.
 * @param {() => import("../../../www/learn/play.js").Play} open
 */
export function assertLookingIsHarmless(open) {
  const [watched, unwatched] = [true, false].map((isWatched) => {
    const play = open();
    while (play.step) {
      const [solution] = play.step.solutions;
      const word = solution[0].split(" ").find((token) => isData(token)) ?? "key";
      for (const line of [`EXISTS ${word}s`, ...solution]) {
        play.run(line);
        if (isWatched) void [play.goal.compare(), play.hint];
      }
      play.next();
    }
    const { now, units, events, replies } = play.world;
    play.close();
    return { now, units, events, replies: replies.map(({ text }) => text) };
  });
  assert.deepEqual(watched, unwatched);
}
