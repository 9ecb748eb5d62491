// `/subscribe` and `/psubscribe` for a whole cluster: messages as server-sent events.
import { Inbox, type Sessions } from "../../client/subscription.js";
import type { Connection } from "../../database/connection.js";
import { type Arg, encodeCommand } from "../../resp/codec.js";
import { encode } from "../../resp/text.js";
import { errorOf, eventOf } from "../../http/events.js";

/** Most bytes that wait for a reader: shards send without asking whether there is room. */
const WAITING = 8 << 20;

/** Subscribes by a command. */
export function events(sessions: Sessions, command: readonly Arg[]): ReadableStream<Uint8Array> {
  let connection: Connection | undefined;
  const leave = () => {
    connection?.close();
    connection = undefined;
  };
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        const end = (why: string) => {
          if (!connection) return;
          leave();
          controller.enqueue(encode(errorOf(why)));
          controller.close();
        };
        const inbox = new Inbox(
          false,
          (reply) => {
            if (!Array.isArray(reply)) end((reply as Error).message);
            else if ((controller.desiredSize ?? 0) <= 0)
              end(`ERR the subscriber is too slow: more than ${WAITING} bytes are queued`);
            else if (connection) controller.enqueue(encode(eventOf(reply)));
          },
          () => end("ERR the cluster cannot be reached"),
        );
        connection = sessions.connect(inbox);
        connection.receive(encodeCommand(command));
      },
      cancel: leave,
    },
    { highWaterMark: WAITING, size: (bytes) => bytes.length },
  );
}
