// What the core must know about a command in order to time it out or resend it.
import { BLOCKING, PUBLISHING, REPEATABLE, WRITES } from "../../generated/traits.js";
import { MARKS } from "../../generated/marks.js";
import { blockOptionAt, commandName, membersOf, word } from "../names.js";
import type { Args, Exchange } from "./endpoint.js";

/** Whether a command writes keys directly. Scripts and PUBLISH do not count, because they can have other effects. */
export const isWrite = membersOf(WRITES);

/** Whether running a command twice is harmless. Unknown commands are assumed to write. */
export const isRepeatable = membersOf(REPEATABLE);

/** Whether a command delivers a message to subscribers. */
export const publishes = /* @__PURE__ */ membersOf(PUBLISHING);

const isTracking = membersOf("client|tracking");

/** Whether any command of a batch may change data. */
export const mayWrite = (batch: readonly Pick<Exchange, "commands">[]): boolean =>
  batch.some(({ commands }) => !commands.every((args) => isRepeatable(args) || isTracking(args)));

/** Whether a command reads or changes the state of its connection. */
export const isStateful = membersOf(`${MARKS.state} ${MARKS.session}`);

/** Whether a command has a blocking form. */
export const mayBlock = (args: Args): boolean => Object.hasOwn(BLOCKING, commandName(args));

/** How long a command may block, in milliseconds: 0 if it does not, and Infinity if it has no timeout. */
export function blockingTime(args: Args): number {
  if (!mayBlock(args)) return 0;
  const [place, unit] = BLOCKING[commandName(args)]!;
  const at = typeof place === "number" ? place : blockOptionAt(args) + 1;
  return at === 0 ? 0 : Number(word(args.at(at))) * unit || Infinity;
}
