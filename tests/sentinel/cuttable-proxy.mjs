// A cable to a server on this machine, which can be cut: connections stay then, and nothing passes until it is mended.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { freePort } from "../clients/_server.mjs";

/** Passes what comes to its own `port` on to the server at `target`. */
export async function cableTo(target) {
  const sockets = new Set();
  /** What waits while the cable is cut. */
  let held;
  const pass = (step) => (held ? held.push(step) : step());
  const port = await freePort();
  const server = createServer((near) => {
    const far = connect(target, "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      sockets.add(from.on("error", () => {}));
      from.on("data", (bytes) => pass(() => to.write(bytes))).on("close", () => pass(() => to.end()));
    }
  }).listen(port, "127.0.0.1");
  await once(server, "listening");
  return {
    port,
    cut: () => void (held = []),
    mend() {
      for (const step of held) step();
      held = undefined;
    },
    stop() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
