// Opens a database on a compiled engine. Each platform's entry point adds its own way to load the engine.
import { openStoreSync } from "../database/recovery.js";
import { whenImported } from "../timing/stalls.js";
import { Cachelet } from "./client.js";
import { checkOpenOptions, type OpenOptions } from "./open-options.js";
import { openUnchecked, prepare } from "./open-unchecked.js";

export type { OpenOptions };

const importReplica = () => whenImported("the replication client", import("./replica.js"));

/** Opens a database synchronously. Its store, if it has one, must be synchronous. */
export function openWith(module: WebAssembly.Module, options: OpenOptions = {}): Cachelet {
  checkOpenOptions("openSync", options);
  let instance = prepare(module, options);
  const restart = () => (instance.close(), (instance = prepare(module, options)));
  try {
    if (options.storage) openStoreSync(instance, options.storage, options, restart);
  } catch (error) {
    instance.close();
    throw error;
  }
  return new Cachelet(instance);
}

/** Opens a database, and loads the data in its store. */
export async function openStored(module: WebAssembly.Module, options: OpenOptions): Promise<Cachelet> {
  checkOpenOptions("open", options);
  const open = () => openUnchecked(module, options, importReplica);
  return options.storage?.enqueue?.(open) ?? open();
}
