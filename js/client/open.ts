// Opens a database on a compiled engine. Each platform's entry point adds its own way to load the engine.
import { checkOptions, warnOnce } from "../errors/options.js";
import { Instance } from "../database/instance.js";
import { platformDial } from "../database/links.js";
import { openStore, openStoreSync } from "../database/recovery.js";
import { whenImported } from "../timing/stalls.js";
import { Cachelet } from "./client.js";
import { OPEN_OPTIONS, type OpenOptions } from "./open-options.js";

export type { OpenOptions };

function prepare(module: WebAssembly.Module, options: OpenOptions): Instance {
  if (options.replicaOf !== undefined) throw new TypeError("openSync() does not support replicaOf. Use open()");
  const instance = new Instance(options.module ?? module, options);
  instance.dial = options.dial;
  instance.door.rarely((engine) => engine.set_warn(warnOnce));
  options.prepared?.(instance);
  if (options.storage) instance.door.expectStore();
  for (const [name, value] of Object.entries(options.config ?? {})) {
    try {
      instance.door.configure(name, [value]);
    } catch (error) {
      instance.close();
      throw new RangeError(`config "${name}": ${error instanceof Error ? error.message : error}`, { cause: error });
    }
  }
  return instance;
}

/** Opens a database synchronously. Its store, if it has one, must be synchronous. */
export function openWith(module: WebAssembly.Module, options: OpenOptions = {}): Cachelet {
  checkOptions("openSync", options, OPEN_OPTIONS);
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
  checkOptions("open", options, OPEN_OPTIONS);
  const open = () => openUnchecked(module, options);
  return options.storage?.enqueue?.(open) ?? open();
}

/** {@link openStored} for callers that have already checked the option names. */
export async function openUnchecked(
  module: WebAssembly.Module,
  { replicaOf, ...options }: OpenOptions,
): Promise<Cachelet> {
  if (replicaOf !== undefined) {
    const { openReplica } = await whenImported("the replication client", import("./replica.js"));
    // If replica.js imported links.js, bundlers would make that a chunk whose download openSharedLazy() cannot retry.
    return openReplica(replicaOf, { ...options, dial: options.dial ?? platformDial }, (config, dial) =>
      openUnchecked(module, { ...options, dial, config: { ...options.config, ...config } }),
    );
  }
  let instance = prepare(module, options);
  const restart = () => (instance.close(), (instance = prepare(module, options)));
  try {
    if (options.storage) await openStore(instance, options.storage, options, restart);
  } catch (error) {
    instance.close();
    throw error;
  }
  return new Cachelet(instance);
}
