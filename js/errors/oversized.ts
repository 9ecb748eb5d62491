// The error of a request that does not fit in the engine's memory. It travels as an OOM reply, so that the other
// commands of its batch are unaffected, and clients in the engine's process throw it as a RangeError.
import { ReplyError } from "./index.js";

/** With `isPaused`, eviction waits for the end of a write pause, and the request may fit afterwards. */
export function oversizedReply(error: RangeError, isPaused: boolean): ReplyError {
  const text = isPaused ? `TRYAGAIN ${error.message} during a write pause` : `OOM ${error.message}`;
  return Object.assign(new ReplyError(text), { cause: error });
}

export const isOversized = (reply: unknown): boolean =>
  reply instanceof ReplyError && reply.cause instanceof RangeError;

/** The error that a client throws for an error reply. */
export const thrownFor = (reply: ReplyError): unknown =>
  isOversized(reply) && reply.code === "OOM" ? reply.cause : reply;
