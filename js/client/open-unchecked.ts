// Opens a database for callers that have already checked the names of the options.
import { Instance } from "../database/instance.js";
import { platformDial } from "../database/links.js";
import { openStore } from "../database/recovery.js";
import { warnOnce } from "../errors/options.js";
import { Cachelet } from "./client.js";
import type { OpenOptions } from "./open-options.js";
import type { openReplica } from "./replica.js";

export function prepare(module: WebAssembly.Module, options: OpenOptions): Instance {
  if (options.replicaOf !== undefined) throw new TypeError("openSync() does not support replicaOf. Use open()");
  const instance = new Instance(options.module ?? module, options);
  instance.dial = options.dial;
  instance.door.rarely((engine) => engine.set_warn(warnOnce));
  options.prepared?.(instance);
  if (options.storage) instance.door.expectStore();
  for (const [name, value] of Object.entries(options.config ?? {})) {
    try {
      // An unset secret would otherwise become the password "undefined".
      if (value === undefined || value === null)
        throw new TypeError(`the value is ${value}. Set it, or omit the parameter`);
      instance.door.configure(name, [value]);
    } catch (error) {
      instance.close();
      throw new RangeError(`config "${name}": ${error instanceof Error ? error.message : error}`, { cause: error });
    }
  }
  return instance;
}

/** `loadReplica` is a parameter, so that the caller chooses between a static and a dynamic import. */
export async function openUnchecked(
  module: WebAssembly.Module,
  { replicaOf, ...options }: OpenOptions,
  loadReplica: () => Promise<{ openReplica: typeof openReplica }>,
): Promise<Cachelet> {
  if (replicaOf !== undefined) {
    const replica = await loadReplica();
    return replica.openReplica(replicaOf, { ...options, dial: options.dial ?? platformDial }, (config, dial) =>
      openUnchecked(module, { ...options, dial, config: { ...options.config, ...config } }, loadReplica),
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
