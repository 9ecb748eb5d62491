// Distinguishes a move that an engine has refused from a shard that is merely unreachable.
//
// RPC preserves only an error's message, so the message carries a code. A result value is not an option: the map of an
// earlier release would take it for an attempt number and commit the move.
import { messageOf } from "../../database/store/errors.js";

const CODE = "MOVEFAILED ";

/** The error for an engine that cannot export or import a batch. */
export function moveFailure(shard: number, step: "export" | "import", cause: unknown): Error {
  return new Error(`${CODE}shard ${shard} cannot ${step} keys: ${messageOf(cause)}`, { cause });
}

/** The reason if an error is a {@link moveFailure}, the OOM that earlier releases throw instead, or the restart of a full shard. */
export function moveFailureReason(error: unknown): string | undefined {
  // RPC may put the name of the error's class first.
  const message = messageOf(error).replace(/^(\w*Error: )+/, "");
  if (message.startsWith(CODE)) return message.slice(CODE.length);
  return message.startsWith("OOM ") || message.includes("storage is full") ? message : undefined;
}

/** Describes an error after which a move is retried. */
export function moveProblem(shard: number, error: unknown): string {
  const message = messageOf(error);
  // Earlier releases import only keys that fit in one command.
  return message.endsWith("ERR This is no batch of keys")
    ? `shard ${shard} cannot import large keys until it runs the current release of Cachelet. The move resumes after the deploy`
    : message;
}
