// What the declarations of commands say to the rest of the program: src/commands/spec.rs explains each mark.
import { isBytes } from "../resp/bytes.js";
import { MARKS, SECRETS } from "../generated/marks.js";
import type { Arg } from "../resp/codec.js";

export type Mark = keyof typeof MARKS;

const decoder = new TextDecoder();

/** An argument as a word of the protocol, in lower case. */
export const word = (arg: Arg | undefined) => (isBytes(arg) ? decoder.decode(arg) : String(arg ?? "")).toLowerCase();

/** For each mark, the names that have it; for a container those of its subcommands that do. */
const marked = new Map<Mark, Map<string, string[]>>();

function namesOf(mark: Mark): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const whole of MARKS[mark].split(" ")) {
    const [name, sub] = whole.split("|") as [string, string?];
    names.set(name, sub === undefined ? [] : [...(names.get(name) ?? []), sub]);
  }
  marked.set(mark, names);
  return names;
}

/** Whether the declaration of the command in `args` has a mark. */
export function isMarked(args: readonly Arg[], mark: Mark): boolean {
  const subs = (marked.get(mark) ?? namesOf(mark)).get(word(args[0]));
  return subs !== undefined && (subs.length === 0 || subs.includes(word(args[1])));
}

/** Whether a command may hold a secret, so that it must not be kept: wherever a word stands that comes before one. */
export function hasSecret(args: readonly Arg[]): boolean {
  const name = word(args[0]);
  const [rule, first] = Object.hasOwn(SECRETS, name)
    ? [SECRETS[name]!, 1]
    : [SECRETS[`${name}|${word(args[1])}`] ?? "", 2];
  if (rule === "*") return args.length > first;
  const words = rule.split(" ").filter((_, index) => index % 2 === 1);
  return args.slice(first, -1).some((arg) => words.some((one) => one !== "" && one.toLowerCase() === word(arg)));
}
