// @ts-check
// General hints for error replies, used when the lesson has no hint of its own.
import { explainUnsupported } from "../console/unsupported.js";

/** @type {[RegExp, (name: string) => string][]} */
const ERRORS = [
  [
    /^ERR unknown command '([^']*)'/,
    (name) => `Redis has no command \`${name}\`. Type the first letters of a command and press Tab to complete it.`,
  ],
  [
    /^ERR wrong number of arguments for '([^']*)'/,
    (name) =>
      `\`${name.replace("|", " ").toUpperCase()}\` needs a different number of arguments. The prompt shows its syntax as you type.`,
  ],
  [
    /^WRONGTYPE/,
    () => "That key holds a different data type, and each type has its own commands. The Keys tab shows the types.",
  ],
  [
    /^ERR syntax error/,
    () => "An option is misspelled or in the wrong position. The prompt shows the syntax as you type.",
  ],
  [/^ERR value is not an integer/, () => "The command expected an integer, as an argument or as the key's value."],
  [/^ERR value is not a valid float/, () => "The command expected a number. Check the order of its arguments."],
  [/^ERR EXEC without MULTI/, () => "No transaction is open. Start one with `MULTI`."],
  [/^ERR Error compiling script/, () => "The Lua script has a syntax error. Check its quotes, `then` and `end`."],
  [/^ERR Can't execute/, () => "A subscribed console only receives messages. Use the other one, or run `UNSUBSCRIBE`."],
  [/^Could not connect/, () => "That server is down. Choose another console, or start the server again."],
];

export const WRONG_DATABASE = "Lessons use database 0. Switch back with `SELECT 0`.";

/** For a learner who has used more commands than any solution needs. */
export const STUCK =
  "Not there yet. Check that your keys and values match the task exactly, including case. Reset step takes you back to the start of this step.";

/** The same, if the keys and values that the goal shows are right. */
export const STUCK_AT_GOAL =
  "Your data matches the goal, but the task asks for more. Read it again. Reset step takes you back to the start of this step.";

/**
 * @param {string} error The text of an error reply.
 * @returns {string | undefined}
 */
export function explainError(error) {
  const unsupported = explainUnsupported(error);
  if (unsupported) return unsupported;
  for (const [pattern, explain] of ERRORS) {
    const match = pattern.exec(error);
    if (match) return explain(match[1]);
  }
  return undefined;
}
