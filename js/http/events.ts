// Messages of channels as server-sent events, for `/subscribe` and `/psubscribe`. Slow readers are held to what the engine keeps for a session.
import type { Cachelet } from "../client/client.js";
import { ReplyError } from "../errors/index.js";
import type { Connection, Transport } from "../database/instance.js";
import { APART, border, watchFor } from "../database/requests.js";
import { type Arg, concat, Decoder, encodeCommand, type Reply } from "../resp/codec.js";
import { soon } from "../engine/timers.js";

const encoder = new TextEncoder();

/** Subscribes by the command `name`: as the default user with that password, or as nobody, who may hear everything. */
export function events(
  db: Cachelet,
  password: string | undefined,
  name: string,
  channels: readonly Arg[],
): ReadableStream<Uint8Array> {
  let connection: Connection | undefined;
  const isHere = border();
  let isLost = false;
  let rest = () => {};
  let cancelled = () => {};
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        let held: Uint8Array = new Uint8Array();
        const decoder = new Decoder();
        decoder.binary = false;
        let isOver = false;
        const end = () => {
          if (isOver) return;
          isOver = true;
          connection?.close();
          controller.close();
        };
        const leave = (why: string) => {
          if (!isOver) controller.enqueue(encoder.encode(errorOf(why)));
          end();
        };
        const transport: Transport = {
          write(bytes) {
            if (!isHere()) {
              // Whoever publishes is not to suffer for it; this request finds out by itself.
              isLost = true;
              return false;
            }
            decoder.reset(held.length === 0 ? bytes : concat([held, bytes]));
            let text = "";
            for (let message = decoder.next(); message !== undefined; message = decoder.next()) {
              if (Array.isArray(message)) text += eventOf(message);
              else if (message instanceof ReplyError) {
                text += errorOf(message.message);
                soon(end);
              }
            }
            held = decoder.bytes.slice(decoder.at, decoder.end);
            if (text !== "" && !isOver) controller.enqueue(encoder.encode(text));
            return (controller.desiredSize ?? 0) > 0;
          },
          close() {
            connection = undefined;
            rest();
            if (isHere()) end();
          },
        };
        cancelled = () => (isOver = true);
        // Not a session of this program's own: those are exempt from the limits of output.
        connection = db.instance.connect(transport, { trusted: password === undefined });
        if (password !== undefined) connection.receive(encodeCommand(["AUTH", "default", password]));
        connection.receive(encodeCommand([name, ...channels]));
        if (!db.instance.persistence?.store.hold)
          rest = watchFor(
            () => isLost,
            () => leave(`ERR ${APART}`),
          );
      },
      pull() {
        connection?.drained();
      },
      cancel() {
        cancelled();
        rest();
        connection?.close();
        connection = undefined;
      },
    },
    { highWaterMark: 64 },
  );
}

/** An error as an event. */
export const errorOf = (why: string) => `event: error\ndata: ${why}\n\n`;

/** One message as an event. Its lines become lines of data, which the receiving side joins again. */
export function eventOf(parts: readonly Reply[]): string {
  const text = parts.map((part) => (part === null ? "" : String(part))).join(",");
  return `data: ${text.replace(/\r\n|\r|\n/g, "\ndata: ")}\n\n`;
}
