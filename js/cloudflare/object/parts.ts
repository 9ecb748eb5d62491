// Decides when the replies of a batch may leave the object: after its writes are stored, or a master has run it.
import { isStateful } from "../../client/core/traits.js";
import type { Instance } from "../../database/instance.js";
import type { Awaitable } from "../../http/backend.js";
import type { Part, Remainder } from "../../http/reply-streams.js";
import { dropTails, hasTail } from "../../http/reply-tail.js";
import { withoutUpstashOptions } from "../../http/rest-protocol.js";
import type { Following } from "../object-replica.js";
import { type BatchOptions, type BatchResult, type BatchRunner, beginsWithHello2, type Commands } from "./batch.js";

interface PartHost {
  readonly instance: Instance;
  readonly following: Following | undefined;
  readonly batches: BatchRunner;
  /** Restarts the object if the engine crashes during `work`. */
  guard<T>(work: () => T): T;
}

/** Runs the first part. Returns a promise only if it must wait for a master or for storage that has failed. */
export function runInParts(host: PartHost, commands: Commands, options: BatchOptions): Awaitable<Part> {
  const { instance, following, batches, guard } = host;
  let answered = 0;

  /** The master would lack the state that an earlier part has left in the session, such as its database. */
  const canForward = (): boolean => !commands.slice(0, answered).some(isStateful);

  function forward(): Promise<Part> {
    const rest = commands.slice(answered);
    // A master rejects the options that this object accepts in the scripts of upstashRequester().
    return following!.run(beginsWithHello2(rest) ? rest.map(withoutUpstashOptions) : rest, options.database ?? 0);
  }

  function release({ replies, hasWritten, rest }: BatchResult): Awaitable<Part> {
    if (following && replies.some((reply) => !hasTail(reply) && following.isRefused(reply)) && canForward()) {
      dropTails(replies);
      rest?.drop();
      return forward();
    }
    answered += replies.length;
    const part = { replies, rest: rest && remainderOf(rest) };
    const fail = (error: unknown): never => {
      dropTails(replies);
      rest?.drop();
      throw error;
    };
    return instance.persistence?.acknowledged(hasWritten)?.then(() => part, fail) ?? part;
  }

  function remainderOf({ run, drop }: NonNullable<BatchResult["rest"]>): Remainder {
    return { run: (maxBytes) => release(guard(() => run(maxBytes))), drop };
  }

  return following?.passes(commands) ? forward() : release(guard(() => batches.run(commands, options)));
}
