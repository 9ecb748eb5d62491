// Every lesson of the playground, played on a machine: solutions, and the mistakes that their hints are for.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../../scripts/shell.mjs";
import { holds } from "../../../www/learn/check.js";
import { readLesson } from "../../../www/learn/lesson.js";

const folder = join(root, "www/lessons");

/**
 * Plays the lessons whose files contain one of `words`, or all; prints what is wrong, and the counts.
 * @param {(lesson: import("../../../www/learn/lesson.js").Lesson) => import("../../../www/learn/play.js").Play} begin
 * @param {(lines: string[], lesson: import("../../../www/learn/lesson.js").Lesson) => string | undefined} [cannot] why the machine cannot run these lines, if so
 */
export function playAll(begin, words, cannot = () => undefined) {
  const files = readdirSync(folder).filter(
    (file) => /^\d/.test(file) && (words.length === 0 || words.some((word) => file.includes(word))),
  );
  const counts = { passed: 0, failed: 0 };
  const skips = new Set();
  const tell = (isRight, what) => {
    counts[isRight ? "passed" : "failed"]++;
    if (!isRight) console.log(`FAIL ${what}`);
  };

  for (const file of files) {
    const lesson = readLesson(file.slice(0, -3), readFileSync(join(folder, file), "utf8"));
    for (const [at, step] of lesson.steps.entries()) {
      const name = `${lesson.id}, step ${at + 1}`;
      tell(step.tell !== "", `${name}: nothing tells which command it is about`);
      const before = lesson.steps.slice(0, at).flatMap(({ solutions }) => solutions[0]);
      /** The lesson as it is when this step begins, and then these lines; undefined where the machine cannot run them. */
      const after = (lines) => {
        const reason = cannot([...before, ...lines], lesson);
        if (reason) return void skips.add(`${lesson.id} # ${reason}`);
        const play = begin(lesson);
        for (const done of lesson.steps.slice(0, at)) {
          for (const line of done.solutions[0]) play.run(line);
          play.next();
        }
        const isEarly = play.isDone;
        for (const line of lines) play.run(line);
        return {
          play,
          isEarly,
          told: JSON.stringify(play.world.replies.slice(play.since.replies).map(({ text }) => text.slice(0, 80))),
        };
      };
      for (const solution of step.solutions) {
        const { play, isEarly, told } = after(solution) ?? {};
        if (!play) continue;
        tell(!isEarly, `${name}: it is done before anything was tried`);
        tell(play.isDone, `${name}: not done after ${solution.join(" ; ")}: ${told}`);
        const wrong = step.misses.find(({ condition }) => holds(play.world, condition, play.since));
        tell(!wrong, `${name}: the solution ${solution.join(" ; ")} gets the hint "${wrong?.hint}"`);
        play.close();
      }
      for (const { tried, condition, hint } of step.misses) {
        const { play, told } = after(tried) ?? {};
        if (!play) continue;
        tell(!play.isDone, `${name}: done after the mistake ${tried.join(" ; ")}`);
        tell(
          holds(play.world, condition, play.since),
          `${name}: ${tried.join(" ; ")} does not get its hint "${hint}": ${told}`,
        );
        play.close();
      }
    }
  }
  for (const skip of skips) console.log(`SKIP ${skip}`);
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${skips.size} skipped`);
  process.exitCode = counts.failed > 0 || counts.passed === 0 ? 1 : 0;
}
