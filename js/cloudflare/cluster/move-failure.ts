// Distinguishes a move that an engine has refused from a shard that is merely unreachable.
//
// RPC preserves only an error's message, so the message carries a code.
import { messageOf } from "../../database/store/errors.js";

const CODE = "MOVEFAILED ";

/** The error for an engine that cannot export or import a batch. */
export function moveFailure(shard: number, step: "export" | "import", cause: unknown): Error {
  return new Error(`${CODE}shard ${shard} cannot ${step} keys: ${messageOf(cause)}`, { cause });
}

/** The reason if an error is a {@link moveFailure}, an OOM reply, or the restart of a full shard. */
export function moveFailureReason(error: unknown): string | undefined {
  // RPC may put the name of the error's class first.
  const message = messageOf(error).replace(/^(\w*Error: )+/, "");
  if (message.startsWith(CODE)) return message.slice(CODE.length);
  return message.startsWith("OOM ") || message.includes("storage is full") ? message : undefined;
}
