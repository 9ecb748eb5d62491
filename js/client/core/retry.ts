// The rules for sending a request again.
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { word } from "../marks.js";
import type { Args, Exchange } from "./endpoint.js";
import { isRepeatable, isWrite } from "./traits.js";

/** How often a request is resent. The limit matters if the request itself brings the server down. */
export const MAX_RETRIES = 3;

const isNamed = (name: string) => (args: Args) => word(args[0]) === name;

export const isExec = isNamed("exec");
export const isMulti = isNamed("multi");

/**
 * Decides which of a lost connection's unanswered exchanges may be sent again. `isQueueing` says whether MULTI had
 * opened a transaction before the first of them.
 */
export function mayResend(
  exchanges: readonly Exchange[],
  isQueueing: boolean,
  hadNoEffect: (exchange: Exchange) => boolean,
): boolean[] {
  const spansRequests = isQueueing || exchanges.some(({ atomic, commands }) => !atomic && commands.some(isMulti));
  const isSafe = (args: Args, atomic: boolean): boolean => {
    if (!spansRequests) return isRepeatable(args) || (atomic && isExec(args));
    // A queued command has no effect before EXEC.
    if (isMulti(args)) isQueueing = true;
    else if (word(args[0]) === "discard") isQueueing = false;
    return !isExec(args) && (isQueueing || isRepeatable(args));
  };
  const verdicts = exchanges.map(
    (exchange) =>
      exchange.commands.filter((args) => !isSafe(args, exchange.atomic)).length === 0 || hadNoEffect(exchange),
  );
  // Part of a transaction must not run without the rest.
  return spansRequests && verdicts.includes(false) ? verdicts.fill(false) : verdicts;
}

/** Whether a reply says that the server is a replica. */
export const isReadOnlyError = (reply: unknown): boolean => reply instanceof ReplyError && reply.code === "READONLY";

/**
 * Whether a replica's replies prove that an exchange changed nothing. A script can return READONLY after it has
 * written, so only the refusals of plain writes count.
 */
export function changedNothing({ commands, atomic }: Exchange, replies: readonly Reply[]): boolean {
  if (atomic) return replies.at(-1) instanceof ReplyError && replies.some(isReadOnlyError);
  return commands.every(
    (args, at) => !isMulti(args) && (isRepeatable(args) || (isWrite(args) && isReadOnlyError(replies[at]))),
  );
}
