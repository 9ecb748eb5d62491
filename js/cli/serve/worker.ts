// One thread of `cachelet serve --workers`. It is an ordinary server, except that the main thread supplies its options,
// writes its log and forwards signals.
import process from "node:process";
import { parentPort, workerData } from "node:worker_threads";
import { Cachelet } from "../../client/client.js";
import { Instance } from "../../database/instance.js";
import type { Signalled } from "./ending.js";
import { configured } from "../options.js";
import type { Role } from "./log.js";
import { explain, startServer } from "./server.js";
import { WorkerLinks } from "./worker-links.js";
import type { Notice, Order, Start } from "./workers.js";

const port = parentPort!;
const tell = (notice: Notice) => port.postMessage(notice);
const { module, options, takeOver, index, siblings } = workerData as Start;
/** Until the server has started, a signal just exits the thread. */
let signalled: Signalled = () => process.exit(0);
const signals = (listener: Signalled) => void (signalled = listener);
/** Resolves when the server may listen, which is after it has loaded its data. */
const mayListen = Promise.withResolvers<void>();

try {
  // Loads the platform's support for outgoing connections.
  await ("Deno" in globalThis ? import("../../platform/deno.js") : import("../../platform/node.js"));
  const db = new Cachelet(new Instance(module));
  const links = new WorkerLinks(db.instance, siblings, index, (call) =>
    port.postMessage({ call } satisfies Notice, [call.channel]),
  );
  port.on("message", (order: Order) => {
    if ("call" in order) return links.accept(order.call);
    if ("gone" in order) return links.lose(order.gone);
    if ("listen" in order) return mayListen.resolve();
    if ("signal" in order) return signalled(order.signal, "stopping: termination requested", false);
    const { id, args } = order;
    try {
      tell({ id, reply: db.call(...args) });
    } catch (error) {
      tell({ id, error: (error as Error).message });
    }
  });
  const settings = configured(options, db.instance.door);
  let role: Role = "M";
  await startServer(db, settings, {
    say: (text, level) => tell({ say: text, level, role }),
    onRole: (next) => (role = next),
    onLocked: () => tell({ locked: true }),
    onLoaded() {
      tell({ loaded: true });
      return mayListen.promise;
    },
    watcher: "no",
    isWorker: true,
    takeOver,
    signals,
    onAborted: () => tell({ stays: true }),
  });
  tell({ ready: true });
} catch (error) {
  tell({ failed: explain(error) });
  process.exit(1);
}
