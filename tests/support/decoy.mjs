// A TCP listener that stands in for a real Redis server which a test must not reach.
import { once } from "node:events";
import { createServer } from "node:net";

/** Listens on a free loopback port, or on a Unix socket, and counts connections. It keeps no process alive. */
export async function startDecoy(path) {
  const server = createServer((socket) => {
    decoy.connections++;
    socket.destroy();
  });
  server.listen(path ?? { host: "127.0.0.1", port: 0 }).unref();
  await once(server, "listening");
  const { address: host, port } = server.address();
  const decoy = { host, port, path, url: `redis://${host}:${port}`, connections: 0, close: () => server.close() };
  return decoy;
}
