// Runs commands on a place without a client, whose code may not have arrived. Nothing is sent twice.
import type { Args } from "../client/core/endpoint.js";
import { InterruptedError, ReplyError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import type { Member, User } from "./member.js";
import type { Place, PlaceConnection } from "./place.js";

const ignore = (): void => {};

/** Sends the commands before it returns. Rejects with the first error reply, or if the place is lost. */
export async function runDirectly(member: Member, place: Place, commands: readonly Args[]): Promise<Reply[]> {
  const user: User = { lost: ignore, moved: ignore, failed: ignore };
  let connection: PlaceConnection | undefined;
  try {
    const replies = await new Promise<Reply[]>((resolve, reject) => {
      const lost = () => reject(new InterruptedError(String(commands[0]![0]), new Error("the leader tab was lost")));
      if (member.place !== place) return lost();
      member.users.add(Object.assign(user, { lost }));
      connection = place.connect({ active: ignore, push: ignore, lost, unanswered: () => [] }, "exclusive");
      connection.send([{ commands, atomic: false, binary: false, resolve, reject }]);
    });
    const error = replies.find((reply) => reply instanceof ReplyError);
    if (error) throw error;
    return replies;
  } finally {
    member.users.delete(user);
    connection?.close(false);
  }
}
