// A client that reads only when the test calls `connection.drained()`.
import { built } from "./build.mjs";

const { reportBuffered } = await built("http/session-control.js");

/** Opens a connection that is full after each write, as a socket of a slow client is. */
export function slowClient(db, request) {
  const client = { isClosed: false };
  client.connection = db.instance.connect({
    write(bytes) {
      reportBuffered(db.instance, client.connection, bytes.length);
      return false;
    },
    close: () => (client.isClosed = true),
  });
  client.connection.receive(Buffer.from(`${request}\r\n`));
  return client;
}
