// Workers do not report how much a WebSocket has buffered, and buffer without limit for a client that has stopped reading.
// A client that offers ACK_PROTOCOL says how much it has read, so that the limits for slow subscribers apply to it.
import type { Connection, Transport } from "../database/connection.js";
import { ACK_BYTES } from "../resp/websocket-protocol.js";

/**
 * Opens a connection with `open`, and takes the acknowledgements out of its input. `report` receives each change of the
 * unread output, in whole multiples of {@link ACK_BYTES}, so the count is 0 for a client that has read everything.
 */
export function countUnread(
  transport: Transport,
  open: (transport: Transport) => Connection,
  report: (connection: Connection | undefined, bytes: number) => void,
): Connection {
  let connection: Connection | undefined;
  let unread = 0;
  let isOpen = true;
  const add = (bytes: number) => {
    const before = Math.floor(unread / ACK_BYTES);
    // After hibernation, an acknowledgement can also cover output that was not counted.
    unread = Math.max(unread + bytes, 0);
    const blocks = Math.floor(unread / ACK_BYTES);
    if (isOpen && blocks !== before) report(connection, blocks * ACK_BYTES);
  };
  const opened = open({
    write(bytes) {
      const hasRoom = transport.write(bytes);
      add(bytes.length);
      return hasRoom;
    },
    close() {
      // The engine may give the session's ID to another client.
      isOpen = false;
      transport.close();
    },
  });
  connection = opened;
  return {
    get id() {
      return opened.id as number;
    },
    receive: (bytes) => (bytes.length === 0 ? add(-ACK_BYTES) : opened.receive(bytes)),
    drained: () => opened.drained(),
    close() {
      isOpen = false;
      opened.close();
    },
  };
}
