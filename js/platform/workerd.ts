// Cloudflare Workers: compiling is forbidden there, so the module is imported and comes compiled.
import { toBytes } from "../errors/options.js";
import module from "../wasm/cachelet.wasm";
import { setDial } from "../database/links.js";
import { checkOpenOptions } from "../client/open-options.js";
import { openStored, openWith } from "../client/open.js";
import type { Cachelet, OpenOptions } from "../index.js";
import { dial } from "../remote/dial-workerd.js";

export * from "../index.js";

setDial(dial);

/** The compiled engine, for `module` of {@link open}. */
export async function loadEngine(): Promise<WebAssembly.Module> {
  return module;
}

/** Bytes that the engine's memory may come to: an isolate has 128 MB, and keys and replies in JavaScript need some of them. */
const MEMORY_LIMIT = 96 << 20;

/**
 * What leaves an isolate safe, where `options` do not say otherwise: WebAssembly's memory only grows, and under churn it comes to nearly
 * twice `maxmemory`, so that is half of its limit.
 */
function bounded(caller: string, options: OpenOptions): OpenOptions {
  // The copy below would hide options that are not an object.
  checkOpenOptions(caller, options);
  const memoryLimit = toBytes("memoryLimit", options.memoryLimit ?? MEMORY_LIMIT);
  return { ...options, memoryLimit, config: { maxmemory: Math.floor(memoryLimit / 2), ...options.config } };
}

/** In a Durable Object's storage only that object's requests have it, which share what they open. */
function forRequests(db: Cachelet): Cachelet {
  const { instance } = db;
  instance.hibernates = instance.persistence?.store.hold !== undefined;
  instance.isForRequests = !instance.hibernates;
  if (instance.hibernates) {
    instance.door.rarely((engine) => engine.defer_expiry(instance.onSchedule !== undefined));
    // Opening the store may have set a timer.
    instance.arrange();
  }
  return db;
}

/**
 * Opens a database, without waiting; also at module scope, where Workers have neither chance nor a clock: the first command draws them. An isolate has 128 MB, so
 * `memoryLimit` is 96 MB by default, and `config.maxmemory` half of `memoryLimit`: 48 MB, at which writes answer OOM unless there is
 * a `maxmemory-policy`. `memoryLimit: 0` is for no limit at all.
 */
export function openSync(options: OpenOptions = {}): Cachelet {
  return forRequests(openWith(options.module ?? module, bounded("openSync", options)));
}

/** Opens a database; {@link openSync} has the defaults. One with `storage` is opened in a handler: Workers read nothing at module scope. */
export async function open(options: OpenOptions = {}): Promise<Cachelet> {
  return forRequests(await openStored(options.module ?? module, bounded("open", options)));
}
