// A TCP proxy that simulates a network partition. After `cut()`, connections stay open but deliver nothing until
// `mend()`.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { freePort } from "../clients/_server.mjs";

/** Forwards connections from its own `port` to the local port `target`. */
export async function cableTo(target) {
  const sockets = new Set();
  /** The writes and closes that are held back during a partition. */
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
