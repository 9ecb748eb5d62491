// Persists the last replies of a scoped client's live stores in IndexedDB. A database has one object store:
//
//   0       the owner: the user whose values these are
//   key     { savedAt, replies, expiries }: two maps by read ID. Release 0.2.0 has no `expiries`
//
// Each transaction checks the owner, so a tab of an earlier user can neither read nor write another's values.
import { warnOnce } from "../../errors/options.js";
import { timer } from "../../timing/timers.js";

export interface SavedReply {
  readonly bytes: Uint8Array;
  /** When the key or one of its fields expires, by this device's clock. */
  readonly expiresAt: number | undefined;
}

/** Replies by read ID. */
export type Replies = Map<string, SavedReply>;

interface StoredKey {
  readonly savedAt: number;
  readonly replies: Map<string, Uint8Array>;
  readonly expiries?: Map<string, number | undefined>;
}

const toStored = (replies: Replies): StoredKey => ({
  savedAt: Date.now(),
  replies: new Map(Array.from(replies, ([id, { bytes }]) => [id, bytes])),
  expiries: new Map(Array.from(replies, ([id, { expiresAt }]) => [id, expiresAt])),
});

const STORE = "values";
const BY_TIME = "savedAt";
const OWNER = 0;

/** The keys that were saved longest ago are deleted beyond this. */
export const MAX_KEYS = 1_000;

/** A frozen tab can delay the deletion indefinitely. It does not delay `erase()`, which comes first. */
const DELETE_WAIT_MS = 5_000;

const resultOf = <T>(request: IDBRequest<T>): Promise<T> =>
  new Promise((resolve, reject) => {
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error));
  });

const completionOf = (transaction: IDBTransaction): Promise<unknown> =>
  new Promise((resolve, reject) => {
    transaction.addEventListener("complete", resolve);
    transaction.addEventListener("abort", () => reject(transaction.error));
  });

/** `isOwn` says whether the stored values belong to this client's user. */
type Work<T> = (store: IDBObjectStore, isOwn: boolean) => T;

/** The client works without its offline copy. */
export const warn = (error: unknown): undefined => void warnOnce(`offline values are unavailable: ${String(error)}`);

async function deleteOldest(store: IDBObjectStore): Promise<void> {
  const byTime = store.index(BY_TIME);
  const excess = (await resultOf(byTime.count())) - MAX_KEYS;
  if (excess > 0) for (const key of await resultOf(byTime.getAllKeys(null, excess))) store.delete(key);
}

/** Storage can stall indefinitely, which must delay neither the server's values nor a sign-out. */
export class PendingReads {
  readonly #resolvers = new Set<(reply: undefined) => void>();

  add(reading: Promise<SavedReply | undefined>): Promise<SavedReply | undefined> {
    return new Promise((resolve) => {
      this.#resolvers.add(resolve);
      void reading.then(resolve).then(() => this.#resolvers.delete(resolve));
    });
  }

  /** Resolves all of them as misses. */
  abandon(): void {
    for (const resolve of this.#resolvers) resolve(undefined);
    this.#resolvers.clear();
  }
}

/** The methods that a client needs from the storage of its offline values. */
export type OfflineValues = Pick<OfflineStore, keyof OfflineStore>;

export class OfflineStore {
  readonly #name: string;
  #database: Promise<IDBDatabase | undefined> | undefined;
  /** The owner of the values that this client has seen. */
  #owner: string | undefined;
  readonly #unsaved = new Map<string, Replies>();
  readonly #reads = new PendingReads();
  readonly #onDeleted: () => void;
  #hasOpened = false;
  #hasFailedToOpen = false;
  #isDeleted = false;
  #isClosed = false;

  /** `onDeleted` is called when another tab signs out, or the site's data turns out to have been cleared. */
  constructor(name: string, onDeleted: () => void) {
    this.#name = `cachelet-offline ${name}`;
    this.#onDeleted = onDeleted;
    // The connection reports a sign-out in another tab.
    void this.#transact("readonly", () => {});
  }

  /** Resolves with undefined if the database has been deleted. Creating it again would undo a sign-out. */
  async #open(): Promise<IDBDatabase | undefined> {
    let isDeleted = false;
    try {
      const request = indexedDB.open(this.#name, 1);
      request.addEventListener("upgradeneeded", () => {
        isDeleted = this.#hasOpened || this.#isClosed;
        if (isDeleted) request.transaction!.abort();
        else request.result.createObjectStore(STORE).createIndex(BY_TIME, BY_TIME);
      });
      const database = await resultOf(request);
      this.#hasOpened = true;
      this.#hasFailedToOpen = false;
      database.addEventListener("versionchange", () => {
        database.close();
        this.#deleted();
      });
      return database;
    } catch (error) {
      if (isDeleted) return void this.#deleted();
      this.#hasFailedToOpen = !this.#hasOpened;
      throw error;
    }
  }

  #deleted(): void {
    this.#isDeleted = true;
    if (!this.#isClosed) this.#onDeleted();
  }

  /** Transactions that have been requested still run. */
  #disconnect(): void {
    this.#database?.then((database) => database?.close()).catch(() => {});
    this.#database = undefined;
  }

  /** Runs `work` in a transaction. Safari closes connections without notice, so a failure is repeated on a new one. */
  async #run<T>(mode: IDBTransactionMode, work: Work<T>, mayRepeat = true): Promise<Awaited<T> | undefined> {
    if (this.#isDeleted) return undefined;
    const opening = (this.#database ??= this.#open());
    try {
      const transaction = (await opening)?.transaction(STORE, mode);
      if (!transaction) return undefined;
      transaction.addEventListener("abort", () => warn(transaction.error));
      const store = transaction.objectStore(STORE);
      const working = resultOf<string | undefined>(store.get(OWNER)).then((owner) =>
        work(store, owner !== undefined && owner === (this.#owner ??= owner)),
      );
      const [result] = await Promise.all([working, completionOf(transaction)]);
      return result;
    } catch (error) {
      if (this.#database === opening) this.#disconnect();
      if (!mayRepeat) throw error;
      return await this.#run(mode, work, false);
    } finally {
      if (this.#isClosed) this.#disconnect();
    }
  }

  /** Like {@link #run}, for work that the client can do without. */
  async #transact<T>(mode: IDBTransactionMode, work: Work<T>): Promise<Awaited<T> | undefined> {
    return this.#isClosed ? undefined : this.#run(mode, work).catch(warn);
  }

  get(key: string, id: string): Promise<SavedReply | undefined> {
    const reading = this.#transact("readonly", async (store, isOwn) => {
      const stored = isOwn ? await resultOf<StoredKey | undefined>(store.get(key)) : undefined;
      const bytes = stored?.replies.get(id);
      return bytes && { bytes, expiresAt: stored!.expiries?.get(id) };
    });
    return this.#reads.add(reading);
  }

  abandonReads(): void {
    this.#reads.abandon();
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
        for (const [name, one] of this.#unsaved) store.put(toStored(one), name);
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
    this.#run("readwrite", (store, isOwn) => void (isOwn && store.clear()))
      // Deleting the database needs neither a connection nor free space.
      .catch(() => this.destroy())
      .catch((error: unknown) => warnOnce(`offline values could not be erased: ${String(error)}`));
  }

  /** The values can still be erased afterwards. */
  close(): void {
    this.abandonReads();
    this.#isClosed = true;
    this.#disconnect();
  }

  /** Deletes the database, which signs out the clients of other tabs. */
  async destroy(): Promise<void> {
    this.close();
    try {
      const timeout = new Promise((resolve) => timer(() => resolve("late"), DELETE_WAIT_MS, true));
      const outcome = await Promise.race([resultOf(indexedDB.deleteDatabase(this.#name)), timeout]);
      if (outcome === "late") warnOnce("IndexedDB has not confirmed the deletion of the offline values");
    } catch (error) {
      // Where IndexedDB is missing or denied, nothing has been saved.
      if (!this.#hasFailedToOpen) throw error;
    }
  }
}
