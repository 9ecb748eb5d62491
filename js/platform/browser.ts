// Browsers: the engine is fetched from beside this module and compiled while it arrives.
import { openStored, openWith } from "../client/open.js";
import type { Cachelet, OpenOptions } from "../index.js";
import { compiled, loadEngine, loadEngineToOpen } from "./browser-engine.js";
import { flushedWhenHidden } from "./hidden.js";

export * from "../index.js";
export { loadEngine };

const kept = (db: Cachelet, options: OpenOptions) => (options.storage && typeof document !== "undefined" ? flushedWhenHidden(db) : db);

/** Opens a database, without waiting: once the engine is there, which {@link loadEngine} and {@link open} wait for. */
export function openSync(options: OpenOptions = {}): Cachelet {
  const module = options.module ?? compiled;
  if (!module) throw new Error("the engine is not loaded. Call await loadEngine() first, or use open()");
  return kept(openWith(module, options), options);
}

/** Opens a database. One that is kept somewhere is flushed when its page is hidden or left: it may not come back. */
export async function open(options: OpenOptions = {}): Promise<Cachelet> {
  return kept(await openStored(options.module ?? (await loadEngineToOpen()), options), options);
}
