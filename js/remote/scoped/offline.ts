// Persists the last replies of a scoped client's live stores in IndexedDB. A database has one object store:
//
//   0       the owner: the user whose values these are
//   key     { savedAt, replies }
//
// Each transaction checks the owner, so a tab of an earlier user can neither read nor write another's values.
import { timer } from "../../engine/timers.js";
import { warnOnce } from "../../errors/options.js";

/** Encoded replies by read ID. */
export type Replies = Map<string, Uint8Array>;

const STORE = "values";
const BY_TIME = "savedAt";
const OWNER = 0;

/** The keys that were saved longest ago are deleted beyond this. */
const MAX_KEYS = 1_000;

/** A frozen tab can delay the deletion indefinitely. It does not delay `erase()`, which comes first. */
const DELETE_WAIT_MS = 5_000;

const resultOf = <T>(request: IDBRequest<T>): Promise<T> =>
  new Promise((resolve, reject) => {
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error));
  });

/** The client works without its offline copy. */
const warn = (error: unknown): undefined => void warnOnce(`offline values are unavailable: ${String(error)}`);

async function deleteOldest(store: IDBObjectStore): Promise<void> {
  const byTime = store.index(BY_TIME);
  const excess = (await resultOf(byTime.count())) - MAX_KEYS;
  if (excess > 0) for (const key of await resultOf(byTime.getAllKeys(null, excess))) store.delete(key);
}

export class OfflineStore {
  readonly #name: string;
  #database: Promise<IDBDatabase | undefined> | undefined;
  /** The owner of the values that this client has seen. */
  #owner: string | undefined;
  readonly #unsaved = new Map<string, Replies>();
  readonly #pendingReads = new Set<(reply: undefined) => void>();
  #hasFailedToOpen = false;

  /** `onDeleted` is called when another tab signs out. */
  constructor(name: string, onDeleted: () => void) {
    this.#name = `cachelet-offline ${name}`;
    this.#database = this.#open(onDeleted).catch((error: unknown) => {
      this.#hasFailedToOpen = true;
      return warn(error);
    });
  }

  async #open(onDeleted: () => void): Promise<IDBDatabase> {
    const request = indexedDB.open(this.#name, 1);
    request.addEventListener("upgradeneeded", () =>
      request.result.createObjectStore(STORE).createIndex(BY_TIME, BY_TIME),
    );
    const database = await resultOf(request);
    database.addEventListener("versionchange", () => {
      this.close();
      onDeleted();
    });
    return database;
  }

  /** Runs `work` in a transaction. `isOwn` says whether the stored values belong to this client's user. */
  async #transact<T>(
    mode: IDBTransactionMode,
    work: (store: IDBObjectStore, isOwn: boolean) => T,
  ): Promise<Awaited<T> | undefined> {
    try {
      const transaction = (await this.#database)?.transaction(STORE, mode);
      if (!transaction) return undefined;
      transaction.addEventListener("abort", () => warn(transaction.error));
      const store = transaction.objectStore(STORE);
      const owner = (await resultOf(store.get(OWNER))) as string | undefined;
      return await work(store, owner !== undefined && owner === (this.#owner ??= owner));
    } catch (error) {
      return warn(error);
    }
  }

  get(key: string, id: string): Promise<Uint8Array | undefined> {
    const reading = this.#transact("readonly", async (store, isOwn) =>
      isOwn ? (await resultOf<{ replies: Replies } | undefined>(store.get(key)))?.replies.get(id) : undefined,
    );
    return new Promise((resolve) => {
      this.#pendingReads.add(resolve);
      void reading.then(resolve).then(() => this.#pendingReads.delete(resolve));
    });
  }

  /** IndexedDB can stall indefinitely, which must delay neither the server's values nor a sign-out. */
  abandonReads(): void {
    for (const resolve of this.#pendingReads) resolve(undefined);
    this.#pendingReads.clear();
  }

  /** Changes that arrive while a transaction is starting are saved with it. */
  put(key: string, replies: Replies): void {
    const isScheduled = this.#unsaved.size > 0;
    this.#unsaved.set(key, replies);
    if (isScheduled) return;
    const saving = this.#transact("readwrite", (store, isOwn) => {
      if (!isOwn && this.#unsaved.size > 0)
        warn('a client of another user has replaced them. Give each client a name, as in offline: "shared"');
      if (isOwn) {
        for (const [name, one] of this.#unsaved) store.put({ savedAt: Date.now(), replies: one }, name);
        deleteOldest(store).catch(warn);
      }
      this.#unsaved.clear();
      return true;
    });
    void saving.then((hasRun) => hasRun ?? this.#unsaved.clear());
  }

  /** Erases the values of any other user. Returns whether this client may have shown them. */
  claim(owner: string): boolean {
    const hasChanged = (this.#owner ?? owner) !== owner;
    if (hasChanged) this.#unsaved.clear();
    this.#owner = owner;
    void this.#transact("readwrite", (store, isOwn) => {
      if (!isOwn) store.clear();
      store.put(owner, OWNER);
    });
    return hasChanged;
  }

  /** Erases this user's values. Nothing is saved again before the next {@link claim}. */
  erase(): void {
    this.abandonReads();
    this.#unsaved.clear();
    void this.#transact("readwrite", (store, isOwn) => void (isOwn && store.clear()));
  }

  /** Transactions that have been requested still run. */
  close(): void {
    this.abandonReads();
    void this.#database?.then((database) => database?.close());
    this.#database = undefined;
  }

  /** Deletes the database, which signs out the clients of other tabs. */
  async destroy(): Promise<void> {
    this.close();
    try {
      const timeout = new Promise<void>((resolve) => timer(resolve, DELETE_WAIT_MS, true));
      await Promise.race([resultOf(indexedDB.deleteDatabase(this.#name)), timeout]);
    } catch (error) {
      // Where IndexedDB is missing or denied, nothing has been saved.
      if (!this.#hasFailedToOpen) throw error;
    }
  }
}
