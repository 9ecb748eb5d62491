// Opens a store and loads its data into an engine.
import { ClosedError, EngineLostError, StorageError } from "../errors/index.js";
import { ERASE_NOTHING } from "../generated/numbers.js";
import type { Storage, Store } from "../storage/adapter.js";
import { realSleep } from "../timing/timers.js";
import { erase, listObjects } from "./erase.js";
import { inTime, isPromise, now, type Steps } from "./steps.js";
import { AttachedStore, type Cleared, isInBrowser } from "./store/attached.js";
import type { StoreOwner } from "./store/driver.js";
import { messageOf } from "./store/errors.js";
import { openValues, provideValues } from "./store/values.js";
import { readOnDemand, readStore } from "./store-reader.js";

/** Options for loading a database from its store. */
export interface RecoverOptions {
  /**
   * What to do if the store cannot be loaded completely. `"refuse"`, the default, fails and changes nothing.
   * `"salvage"` loads the intact part of a corrupt store. `"evict"` drops keys until the rest fits in `memoryLimit`.
   * `"empty"` discards a store that cannot be read and starts empty. {@link Recovered.lost} reports what was dropped.
   */
  recover?: "refuse" | "salvage" | "evict" | "empty";
  /** Called after the database was emptied together with its store. Later writes are stored as usual. */
  onCleared?: (event: Cleared) => void;
  /**
   * Leaves keys in the store until a command needs them, so that a large database opens quickly. It requires
   * synchronous storage and the full build, and has no effect with `recover: "salvage"` or on a replica. Default: false.
   */
  loadOnDemand?: boolean;
  /** Claims the store although it seems to be open, because its owner is known to be gone. See {@link Storage.open}. */
  takeOver?: boolean;
  /** CONFIG parameters. See `OpenOptions`. */
  config?: Readonly<Record<string, string | number>>;
  /** Called as soon as commands get a LOADING error. With this option, loading yields to the event loop regularly. */
  onLoading?: () => Promise<void>;
  /** @internal Called after each piece of the store has been loaded. Loading waits for the result. */
  onProgress?: () => Promise<void> | undefined;
}

/** The longest time that loading blocks the event loop while clients are served. */
const MAX_BLOCKING_MS = 50;

/**
 * The default configuration: Redis' save points, and a log if the store supports one. In an eventually consistent
 * store, a snapshot fails whenever the request that began it ends, so that must not block writes.
 */
const defaults = ({ logs, eventual, savePoints, appendfsync }: Store) => ({
  save: savePoints ?? "3600 1 300 100 60 10000",
  ...(logs ? { appendonly: "yes" } : {}),
  ...(appendfsync ? { appendfsync } : {}),
  ...(eventual ? { "stop-writes-on-bgsave-error": "no" } : {}),
});

type Target = StoreOwner & { persistence: AttachedStore | undefined };

/** Replaces a partly loaded instance with a new one. */
type Restart = () => Target;

function* openSteps(instance: Target, storage: Storage, options: RecoverOptions, restart?: Restart): Steps<void> {
  const { recover, config = {}, onLoading, onCleared } = options;
  const begun = Date.now();
  const discard = recover === "empty";
  const store = (yield storage.open({
    ...(options.takeOver && { takeOver: true }),
    ...(discard && { discard }),
  })) as Store;
  let { discarded } = store;
  let { door } = instance;
  let listed: string[];
  const begin = (loadOnDemand = options.loadOnDemand) => {
    // The defaults depend on the store, and must be set before recovery, or the stored log could not be continued.
    for (const [name, value] of Object.entries(defaults(store))) if (!(name in config)) door.configure(name, [value]);
    if (loadOnDemand) readOnDemand(door, store);
    provideValues(door, store);
    door.beginRecovery(store, listed, recover === "salvage", recover === "evict", isInBrowser(store));
  };
  try {
    if (!store.logs && String(config["appendonly"]).toLowerCase() === "yes") {
      throw new StorageError(`${store.description} supports only snapshots. Omit appendonly or set it to "no"`);
    }
    listed = store.eventual ? [] : yield* listObjects(store);
    begin();
    if (onLoading) yield onLoading();
    let yieldedAt = Date.now();
    const checkOpen = () => {
      // A client may have sent SHUTDOWN.
      if (instance.closed) throw new ClosedError();
    };
    const read = () =>
      readStore(
        door,
        store,
        () => {
          if (!onLoading || Date.now() - yieldedAt < MAX_BLOCKING_MS) return checkOpen();
          return realSleep(0).then(() => ((yieldedAt = Date.now()), checkOpen()));
        },
        options.onProgress,
      );
    for (let isOnDemand = options.loadOnDemand; ; isOnDemand = false) {
      try {
        yield* read();
        break;
      } catch (error) {
        // The engine sets `unreadable`. An error of the store itself, or too few databases, is no reason to discard data.
        const why = error instanceof EngineLostError ? error.message : (error as { unreadable?: string })?.unreadable;
        if (!(discard || isOnDemand) || !restart || !why) throw error;
        ({ door } = instance = restart());
        if (isOnDemand) {
          // Data that only just fits may lack the memory to load a chunk in the middle of the log. Eviction needs all keys too.
          begin(false);
          continue;
        }
        discarded = why;
        yield* erase(store);
        listed = [];
        begin();
        door.recover(undefined);
        break;
      }
    }
    const recovered = door.endRecovery();
    openValues(door);
    // A store that exists only while it has data, like a Durable Object's, is not created before the first write.
    if (store.onEmptied && !store.present && listed.length === 0) door.rarely((engine) => engine.make_store_dormant());
    recovered.ms = Date.now() - begun;
    if (discarded) {
      recovered.lost.push(discarded);
      // After open() has returned, so that the callback can use the database.
      instance.later(() => onCleared?.({ reason: "unreadable" }), 0);
    }
    instance.persistence = new AttachedStore(instance, store, recovered, onCleared);
    // A new log needs its manifest. Writing that now spares the first command the wait.
    // A flush would also finish a checkpoint that is due, which a database that must open quickly leaves to its ticks.
    const needsFlush = door.logs() && !(options.loadOnDemand && door.isDurable(door.requestDurable(ERASE_NOTHING)));
    if (store.synchronous && needsFlush) instance.persistence.flush();
    else instance.work(() => {});
  } catch (error) {
    const closed = store.close();
    yield isPromise(closed) ? closed.catch(() => {}) : undefined;
    // Replay only estimates the memory that a command needs, so it can still run out.
    const advice = error instanceof EngineLostError ? ". Try a higher memoryLimit" : "";
    throw error instanceof StorageError
      ? error
      : new StorageError(`${store.description}: ${messageOf(error)}${advice}`, error);
  }
}

/** Loads a database from its store, and persists it from then on. */
export const openStore = (
  instance: Target,
  storage: Storage,
  options: RecoverOptions,
  restart?: Restart,
): Promise<void> => inTime(openSteps(instance, storage, options, restart));

/** {@link openStore} for a synchronous store. */
export const openStoreSync = (instance: Target, storage: Storage, options: RecoverOptions, restart: Restart): void =>
  now(openSteps(instance, storage, options, restart));
