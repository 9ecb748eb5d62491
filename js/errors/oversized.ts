// The error of a request that does not fit in the engine's memory. It travels as an OOM reply, so that the other
// commands of its batch are unaffected, and clients in the engine's process throw it as a RangeError.
import { ReplyError } from "./index.js";

export function oversizedReply(error: RangeError): ReplyError {
  return Object.assign(new ReplyError(`OOM ${error.message}`), { cause: error });
}

export const isOversized = (reply: unknown): boolean =>
  reply instanceof ReplyError && reply.cause instanceof RangeError;

/** The error that a client throws for an error reply. */
export const thrownFor = (reply: ReplyError): unknown => (isOversized(reply) ? reply.cause : reply);
