// Opens a database on a compiled engine. Each platform's entry point adds its own way to load the engine.
import { checkOptions, warnOnce } from "../errors/options.js";
import { Instance } from "../database/instance.js";
import type { Dial } from "../database/links.js";
import { openStore, openStoreSync, type RecoverOptions } from "../database/recovery.js";
import type { EngineOptions } from "../engine/door.js";
import type { Storage } from "../storage/adapter.js";
import { whenImported } from "../storage/internal/stalls.js";
import type { ConnectionOptions } from "./core/tcp.js";
import { Cachelet } from "./client.js";
import { OPEN_OPTIONS } from "./open-options.js";

/** Options of `open()` and `openSync()`. */
export interface OpenOptions extends EngineOptions, RecoverOptions, ConnectionOptions {
  /**
   * Where the data is persisted, such as `files("data")` or `indexedDB("app")` from `cachelet/storage/*`. Default:
   * memory only.
   */
  storage?: Storage;
  /** The compiled engine, for platforms and bundlers that load it themselves. */
  module?: WebAssembly.Module;
  /**
   * Parameters by their CONFIG names, including those that CONFIG SET cannot change: `{ "notify-keyspace-events": "KEA"
   * }`. An unknown name or an invalid value is a RangeError.
   */
  config?: Readonly<Record<string, string | number>>;
  /**
   * A master to replicate, as `redis://user:password@host:port`, or `rediss://` for TLS. Reads are served from memory.
   * `db.asyncClient()` forwards writes to the master, with the timeouts of {@link ConnectionOptions}, and the synchronous
   * client refuses them. `openSync` does not support it.
   */
  replicaOf?: string;
  /** Opens connections to other servers. Default: the platform's sockets. */
  dial?: Dial;
  /** @internal Called with each new instance, before it is configured and loads its data. */
  prepared?: (instance: Instance) => void;
}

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
    return openReplica(replicaOf, options, (config, dial) =>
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
