// Workers do not report how much a WebSocket has buffered, and buffer without limit for a client that has stopped reading.
// A client that offers ACK_PROTOCOL says how much it has read, so that the limits for slow subscribers apply to it.
import type { Connection, Transport } from "../database/connection.js";
import { later } from "../engine/timers.js";
import { ACK_BYTES } from "../resp/websocket-protocol.js";

/** An object cannot hibernate while it watches unread output, so a client that owes an acknowledgement must send one in this time. */
const ACK_TIMEOUT_MS = 30_000;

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
  let cancelTimeout: (() => void) | undefined;
  const stopTimeout = () => {
    cancelTimeout?.();
    cancelTimeout = undefined;
  };
  /** The engine may give the session's ID to another client, so nothing is reported afterwards. */
  const end = () => {
    isOpen = false;
    stopTimeout();
  };
  const disconnect = () => {
    end();
    transport.close();
    connection?.close();
  };
  const add = (bytes: number) => {
    if (!isOpen) return;
    const before = Math.floor(unread / ACK_BYTES);
    // After hibernation, an acknowledgement can also cover output that was not counted.
    unread = Math.max(unread + bytes, 0);
    const blocks = Math.floor(unread / ACK_BYTES);
    if (blocks > 0) cancelTimeout ??= later(disconnect, ACK_TIMEOUT_MS);
    if (blocks !== before) report(connection, blocks * ACK_BYTES);
  };
  const opened = open({
    write(bytes) {
      const hasRoom = transport.write(bytes);
      add(bytes.length);
      return hasRoom;
    },
    close() {
      end();
      transport.close();
    },
  });
  connection = opened;
  return {
    get id() {
      return opened.id as number;
    },
    receive(bytes) {
      if (bytes.length > 0) return opened.receive(bytes);
      stopTimeout();
      add(-ACK_BYTES);
    },
    drained: () => opened.drained(),
    close() {
      end();
      opened.close();
    },
  };
}
