// Whether a step is done, and which mistake was made: conditions over what is in the world, and what happened since the step began.
import { textOf } from "./replies.js";

/** Where a step begins. */
export const mark = (world) => ({
  units: world.units.length,
  replies: world.replies.length,
  controls: world.controls.length,
});

const patterns = new Map();

/** Redis' * and ?, over the whole text. */
export function matches(glob, text) {
  let pattern = patterns.get(glob);
  if (!pattern) {
    const source = glob
      .replace(/[.+^${}()|[\]\\]/g, "\\$&")
      .replaceAll("*", ".*")
      .replaceAll("?", ".");
    patterns.set(glob, (pattern = new RegExp(`^${source}$`, "s")));
  }
  return pattern.test(text);
}

function answered(world, { command, field, how, wanted }) {
  let answer = textOf(world.ask(command));
  if (field) answer = new RegExp(`^${field}:(.*?)\r?$`, "m").exec(answer)?.[1] ?? "";
  if (how === "==") return answer === wanted;
  if (how === "~") return matches(wanted, answer);
  const [least, most = Infinity] = how === "<=" ? [-Infinity, Number(wanted)] : wanted.split("..").map(Number);
  return answer !== "" && Number(answer) >= least && Number(answer) <= most;
}

const kinds = {
  ask: answered,
  did: (world, { glob }, since) => world.controls.slice(since.controls).includes(glob),
  got: (world, { glob }, since) => world.replies.slice(since.replies).some(({ text }) => matches(glob, text)),
  saw: (world, { effects }, since) =>
    world.units.slice(since.units).some((unit) => {
      let at = 0;
      for (const { text } of unit.effects) if (at < effects.length && matches(effects[at], text)) at++;
      return at === effects.length;
    }),
};

/** Whether conditions hold, `since` being the step's {@link mark}. */
export const holds = (world, conditions, since) =>
  conditions.some((all) => all.every((one) => kinds[one.kind](world, one, since) !== one.not));
