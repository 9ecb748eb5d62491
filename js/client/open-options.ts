// The options of open(). A tab checks them before it has loaded the code that opens a database.
import { checkChoice, checkOptions, type OptionNames } from "../errors/options.js";
import type { Instance } from "../database/instance.js";
import type { Dial } from "../database/links.js";
import type { RecoverOptions } from "../database/recovery.js";
import type { EngineOptions } from "../engine/door.js";
import type { Storage } from "../storage/adapter.js";
import type { ConnectionOptions } from "./core/tcp.js";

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

export const OPEN_OPTIONS: OptionNames<OpenOptions> = {
  storage: 1,
  module: 1,
  config: 1,
  replicaOf: 1,
  dial: 1,
  connectTimeout: 1,
  commandTimeout: 1,
  maxConnections: 1,
  prepared: 1,
  seed: 1,
  now: 1,
  databases: 1,
  sentinel: 1,
  memoryLimit: 1,
  scriptSteps: 1,
  recover: 1,
  loadOnDemand: 1,
  takeOver: 1,
  onLoading: 1,
  onProgress: 1,
  onCleared: 1,
};

const isStorage = (given: unknown): boolean => typeof (given as Partial<Storage> | null)?.open === "function";

export const checkRecover = (recover: OpenOptions["recover"]): void =>
  checkChoice("recover", recover, ["refuse", "salvage", "evict", "empty"]);

/** Throws for a mistake in the options of `open()` or `openSync()`. */
export function checkOpenOptions(caller: string, options: OpenOptions): void {
  if (isStorage(options)) throw new TypeError(`${caller}() takes the adapter as an option: ${caller}({ storage })`);
  checkOptions(caller, options, OPEN_OPTIONS);
  checkRecover(options.recover);
  if (options.storage && !isStorage(options.storage))
    throw new TypeError('storage must come from an adapter, such as files("data") from "cachelet/storage/files"');
  for (const name of ["databases", "scriptSteps"] as const)
    if (Number.isNaN(Number(options[name] ?? 0))) throw new RangeError(`${name} must be a number`);
}
