// Tells the parts of an object that its database has been used.
import type { Instance } from "../../database/instance.js";

/** Calls `listener` after commands have run, while the instance is open. It may call the engine. */
export function afterEachUse(instance: Instance, listener: () => void): void {
  // Remote commands run in `work()`, and a tick follows those of the synchronous client.
  const { work, tick } = instance;
  instance.work = (run) => {
    work.call(instance, run);
    if (!instance.closed) listener();
  };
  instance.tick = () => {
    tick.call(instance);
    if (!instance.closed) listener();
  };
}
