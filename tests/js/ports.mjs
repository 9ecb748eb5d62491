// Ports for servers that tests start. One that the system chose may be given out again before its server listens, so these lie below the
// system's own. A process takes them out of blocks, and owns a block by listening on its first port.
import { createServer } from "node:net";

const FIRST = 11_000;
const BLOCK = 50;
/** A cluster's bus is so far behind its node's port. No block lies there. */
const BUS = 10_000;

/** A server that listens on a port; undefined where that is taken. */
const listen = (port) =>
  new Promise((answer) => {
    const server = createServer().listen(port, "127.0.0.1");
    server.on("error", () => answer(undefined)).on("listening", () => answer(server));
  });

async function isFree(port) {
  const server = await listen(port);
  return server !== undefined && new Promise((answer) => server.close(() => answer(true)));
}

let [next, end] = [0, 0];

/** The first of so many ports in a row that nobody listens on, nor on those of their bus. */
export async function freePort(count = 1) {
  for (let tries = 0; tries < 1000; tries++) {
    if (next + count > end) {
      const block = FIRST + BLOCK * Math.floor((Math.random() * BUS) / BLOCK);
      if ((await listen(block))?.unref()) [next, end] = [block + 1, block + BLOCK];
      continue;
    }
    const ports = Array.from({ length: count }, () => next++);
    if ((await Promise.all(ports.flatMap((port) => [isFree(port), isFree(port + BUS)]))).every(Boolean))
      return ports[0];
  }
  throw new Error(`no ${count} ports in a row are free from ${FIRST} on`);
}
