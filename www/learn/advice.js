// What to say about a line that did not solve a step, where the lesson knows no hint of its own.

const ERRORS = [
  [
    /^ERR unknown command '([^']*)'/,
    (name) => `Redis has no command \`${name}\`. Type its beginning: Tab completes it.`,
  ],
  [
    /^ERR wrong number of arguments for '([^']*)'/,
    (name) =>
      `\`${name.replace("|", " ").toUpperCase()}\` takes other arguments. The grey text at the prompt shows them while you type.`,
  ],
  [
    /^WRONGTYPE/,
    () => "That key holds another type of value, and each type has commands of its own. Keys shows the types.",
  ],
  [
    /^ERR syntax error/,
    () =>
      "The command is right, but a word behind it is not, or stands in the wrong place. The grey text at the prompt shows the order.",
  ],
  [/^ERR value is not an integer/, () => "A whole number is wanted there."],
  [/^ERR EXEC without MULTI/, () => "There is no transaction to run. `MULTI` begins one."],
];

/** @param {import("./play.js").Play} play */
export function advice({ world, since, step, tried }) {
  const last = world.replies.slice(since.replies).findLast(({ console }) => world.consoles.includes(console));
  for (const [pattern, say] of ERRORS) {
    const found = last?.node.type === "error" && pattern.exec(last.text);
    if (found) return say(found[1]);
  }
  // Who has done less than the solution does may well be on the way.
  return tried > step.solutions[0].length
    ? "Not there yet. Compare names and values with the task, letter by letter. Undo takes a line back."
    : undefined;
}
