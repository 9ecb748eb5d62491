// The WebSocket transport of a client that has the full token or a password.
import type { Connection, ConnectionEvents } from "../client/core/endpoint.js";
import { RespConnection } from "../client/core/resp-connection.js";
import { openWebSocket } from "../client/core/websocket.js";
import { ReplyError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";

/** Opens a connection once the token is known. The token is the first command, because URLs and headers are logged. */
export function webSocketConnection(
  url: string,
  pendingToken: Promise<string | null | undefined>,
  events: ConnectionEvents,
): Connection {
  let connection: RespConnection | undefined;
  let isClosed = false;
  const closed = (cause: unknown) => events.lost({ cause });
  const resolve = ([reply]: Reply[]) => {
    if (reply instanceof ReplyError) events.lost({ error: reply, isPermanent: reply.code === "WRONGPASS" });
  };
  return {
    ready: pendingToken.then((token) => {
      if (isClosed) return;
      const protocols = [token ? "cachelet.token" : "resp"];
      connection = new RespConnection(events, (message) => openWebSocket(url, protocols, { message, closed }));
      if (!token) return;
      connection.send([
        { commands: [["AUTH", "default", token]], atomic: false, binary: false, resolve, reject: closed },
      ]);
    }),
    send: (batch) => connection!.send(batch),
    close(abort) {
      isClosed = true;
      connection?.close(abort);
    },
  };
}
