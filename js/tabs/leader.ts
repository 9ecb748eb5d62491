// Opens the database in the tab that has become the leader.
import type { OpenOptions } from "../client/open.js";
import type { Instance } from "../database/instance.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import type { Storage, Store } from "../storage/adapter.js";
import { sleep } from "../timing/timers.js";
import { afterUnthrottled } from "../timing/unthrottled.js";
import type { EarlyReads } from "./early-reads.js";
import type { Engine } from "./leader-code.js";
import { newId, type Preview } from "./protocol.js";
import { recorded, type Recorder } from "./taken.js";

/** A tab that was closed a moment ago may still hold the store. */
const STORE_RETRIES = 5;
const STORE_RETRY_MS = 50;

/** How long a store may take to open before another tab gets to try. */
const OPEN_TIMEOUT_MS = 2_000;

/** What a leader's term adds to the options of `openShared()`. */
export interface Term extends Recorder {
  /** Whether an earlier leader may still have the store open. */
  readonly takeOver: boolean;
  /** Whether a failure would leave the store to other tabs, one of which may be able to read it. */
  mayPass(): Promise<boolean>;
  /** Called while the store does not open. Returns true to leave it to other tabs. */
  givesUp(): Promise<boolean>;
  /** Called with each engine before it loads the store. */
  prepared(instance: Instance): void;
  /** Called if the instance can serve reads before it has loaded the whole store. Without it, none does. */
  readonly readable: ((instance: Instance, early: EarlyReads) => void) | undefined;
}

export type LeaderOptions = OpenOptions & { storage: Storage; earlyReads?: boolean };

/** Opens the store, and loads the data once the engine is there. `engine` is called after the store's preview. */
export async function openAsLeader(
  engine: () => Promise<Engine>,
  { storage, config, earlyReads = true, ...options }: LeaderOptions,
  term: Term,
): Promise<Instance> {
  const recover = options.recover === "empty" && (await term.mayPass()) ? "refuse" : (options.recover ?? "refuse");
  const opening = unlessStalled(openStore(storage, term.takeOver, recover === "empty"), storage, term);
  let wasDeleted = false;
  let isHandedOver = false;
  let isAwaitingEngine = false;
  const noteDeletion = (): void => {
    wasDeleted = true;
    // Tabs are relying on the preview, which the next term replaces.
    if (isAwaitingEngine) term.lost();
  };
  // Until the database listens for itself, which replaces this listener.
  opening.then((store) => store.onEmptied?.(noteDeletion)).catch(() => {});
  // The member tries again after this kind of error.
  const deleted = () => new StorageTakenError(`${storage.description} was deleted while it was being opened`);
  const isLenient = recover === "salvage" || recover === "empty";
  let previewedStore: Store | undefined;
  const open = async (): Promise<Store> => {
    const store = previewedStore ?? (await recorded(await opening, term, isLenient));
    const { onEmptied } = store;
    if (onEmptied)
      store.onEmptied = (listener) => {
        if (wasDeleted) throw deleted();
        onEmptied(listener);
      };
    isHandedOver = true;
    return store;
  };
  const { readable } = term;
  let early: EarlyReads | undefined;
  try {
    if (term.previewed) {
      previewedStore = await previewStore(await opening, term, isLenient);
      if (wasDeleted) throw deleted();
      isAwaitingEngine = true;
    }
    const { module, code } = await engine().finally(() => (isAwaitingEngine = false));
    if (earlyReads && readable) early = new code.EarlyReads((instance) => readable(instance, early!));
    const { instance } = await code.openDatabase(module, {
      ...options,
      ...early?.options,
      prepared(instance) {
        options.prepared?.(instance);
        term.prepared(instance);
        early?.options.prepared!(instance);
      },
      recover,
      config: { appendfsync: "always", "notify-keyspace-events": "KA", ...config },
      storage: { description: storage.description, open },
    });
    if (instance.persistence!.recovered.lost.length > 0) {
      if (recover === "empty") term.taken.renew({ id: newId(), reason: "unreadable" });
      else term.taken.forgetLinks();
    }
    return instance;
  } catch (error) {
    if (!isHandedOver) await opening.then((store) => store.close()).catch(() => {});
    throw wasDeleted ? deleted() : error;
  } finally {
    early?.finish();
  }
}

/** Reports the store's preview, unless its generation is uncertain. Returns the store with the record in it. */
async function previewStore(opened: Store, term: Term, isLenient: boolean): Promise<Store> {
  let preview!: Preview;
  const store = await recorded(opened, { ...term, previewed: (found) => (preview = found) }, isLenient);
  if (store.discarded !== undefined) return store;
  try {
    // The next leader would otherwise start another generation, which tabs would take for a deletion.
    if (term.taken.isNew) await store.write([], false);
  } catch {
    // The engine handles a full store, and reports one that fails.
    return store;
  }
  term.previewed!(preview);
  return store;
}

/** A browser may never answer one tab's request, while it answers those of the others. */
function unlessStalled(opening: Promise<Store>, storage: Storage, term: Term): Promise<Store> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    const opened = (store: Store) => (isOver ? store.close() : resolve(store));
    void opening
      .then(opened)
      .catch(reject)
      .finally(() => (isOver = true));
    const check = async (): Promise<void> => {
      if (isOver) return;
      if (!(await term.givesUp())) return wait();
      isOver = true;
      reject(new StorageError(`${storage.description} did not open in time`));
    };
    const wait = (): void => afterUnthrottled(OPEN_TIMEOUT_MS, () => void check());
    wait();
  });
}

async function openStore(storage: Storage, takeOver: boolean, discard: boolean): Promise<Store> {
  for (let retries = takeOver ? 0 : STORE_RETRIES; ; retries--) {
    try {
      return await storage.open({ takeOver, ...(discard && { discard }) });
    } catch (error) {
      if (!(error instanceof StorageTakenError) || retries === 0) throw error;
      await sleep(STORE_RETRY_MS);
    }
  }
}
