// Finds the commands that may block, so that the async client can run them apart from its other commands.
import { ClosedError, ReplyError } from "../errors/index.js";
import { TRANSFERS, WAITING } from "../generated/commands.js";
import type { Arg, Reply } from "../resp/codec.js";
import { commandsOf } from "./arguments.js";
import { isRepeatable } from "./core/traits.js";
import { blockOptionAt, word } from "./names.js";

type Args = readonly Arg[];

/** The commands that only the async client has, or has with further options. */
export const blockingCommands = commandsOf(WAITING);

/** Whether a command blocks always, only with the BLOCK option, or only until another server has replied. */
type Blocking = "always" | "option" | "transfer";

const transfers = TRANSFERS.split(" ");

const kinds = new Map<string, Blocking>([
  ...blockingCommands.map(
    (command) => [word(command.words[0]), command.hasOption("block") ? "option" : "always"] as const,
  ),
  ...transfers.map((name) => [name, "transfer"] as const),
]);

/** Whether the command with this name waits for another server. */
export const isTransfer = (name: string): boolean => transfers.includes(name.toLowerCase());

/** The lowercase first letters of those commands. They rule out most names without the cost of changing their case. */
const initials = new Set(Array.from(kinds.keys(), (name) => name.charCodeAt(0)));

/** Whether the command with this name has a form that blocks. */
export const hasBlockingForm = (name: unknown): boolean =>
  (typeof name !== "string" || initials.has(name.charCodeAt(0) | 0x20)) && kinds.has(word(name as Arg));

/** Whether a command needs a session of its own. A server runs MIGRATE in order with the connection's other commands. */
export function blocks(args: Args, isServer = false): boolean {
  const kind = hasBlockingForm(args[0]) && kinds.get(word(args[0]));
  return kind === "always" || (kind === "option" ? blockOptionAt(args) > 0 : kind === "transfer" && !isServer);
}

/**
 * The reply to a blocking command on a connection that cannot block. The commands behind it have not run, and the client
 * continues on a session of its own.
 */
export const NEEDS_SESSION = "ERR blocking commands require a session. Use cacheletClient()";

/** Handles the rejection of one command of a pipeline, in which an error reply is a value. */
export const asReplies = (error: unknown): Reply[] | Promise<never> =>
  error instanceof ReplyError ? [error] : Promise.reject(error);

/** Whether close() ended a request before it had changed anything. A connection failure has a cause. */
export const isCancellation = (error: unknown): boolean => error instanceof ClosedError && error.cause === undefined;

/**
 * Whether a pipeline continues after `error`, with null as the reply of its blocking commands. Once the commands that
 * `ran` may have written, close() must not reject it, because their replies may hold popped elements.
 */
export const outlastsClose = (error: unknown, ran: readonly Args[]): boolean =>
  isCancellation(error) && !ran.every(isRepeatable);

/** One blocking command, or a run of other commands. */
export interface PipelinePart {
  readonly commands: Args[];
  readonly isBlocking: boolean;
}

/** Splits a pipeline at its blocking commands. Between MULTI and EXEC, they are only queued, and so do not count. */
export function splitAtBlocking(commands: readonly Args[]): PipelinePart[] {
  const parts: PipelinePart[] = [];
  let isQueueing = false;
  for (const args of commands) {
    const name = word(args[0]);
    isQueueing = name === "multi" || (isQueueing && name !== "exec" && name !== "discard");
    const isBlocking = !isQueueing && blocks(args);
    const last = parts.at(-1);
    if (last && !last.isBlocking && !isBlocking) last.commands.push(args);
    else parts.push({ commands: [args], isBlocking });
  }
  return parts;
}
