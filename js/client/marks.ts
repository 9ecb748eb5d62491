// Tests for the marks (flags) in the declarations of commands. src/commands/spec.rs explains each mark.
import { MARKS, SECRETS } from "../generated/marks.js";
import type { Arg } from "../resp/codec.js";
import { membersOf, word } from "./names.js";

export { word };

export type Mark = keyof typeof MARKS;

const tests: Partial<Record<Mark, (args: readonly Arg[]) => boolean>> = {};

/** Whether the declaration of the command in `args` has a mark. */
export const isMarked = (args: readonly Arg[], mark: Mark): boolean => (tests[mark] ??= membersOf(MARKS[mark]))(args);

/** Whether a command may contain a secret, and so must not be saved. A keyword such as AUTH counts at any position. */
export function hasSecret(args: readonly Arg[]): boolean {
  const name = word(args[0]);
  const [rule, first] = Object.hasOwn(SECRETS, name)
    ? [SECRETS[name]!, 1]
    : [SECRETS[`${name}|${word(args[1])}`] ?? "", 2];
  if (rule === "*") return args.length > first;
  const words = rule.split(" ").filter((_, index) => index % 2 === 1);
  return args.slice(first, -1).some((arg) => words.some((one) => one !== "" && one.toLowerCase() === word(arg)));
}
