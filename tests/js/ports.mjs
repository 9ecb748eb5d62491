// Allocates ports for the servers that tests start. The system can reassign an ephemeral port before a server listens
// on it, so these ports lie below the ephemeral range. A process takes them from blocks, and reserves a block by
// listening on its first port.
import { createServer } from "node:net";

const FIRST = 11_000;
const BLOCK = 50;
/** The offset of a cluster bus port from its node's port. No block overlaps the bus ports. */
const BUS = 10_000;

/** Resolves to a server that listens on the port, or to undefined if the port is taken. */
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

/** Returns the first of `count` consecutive free ports, whose cluster bus ports are free too. */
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
