// IndexedDB, in pages and workers: a database `cachelet:NAME` with one object store, in which names are keys and values are
// bytes. A write is a transaction. Nothing can be appended to a value, so a log is kept in pieces.
//
// Who has it. A Web Lock, which ends with the tab or worker that holds it, tells whether somebody does. The writes of a former owner
// are stopped by keys in the object store, which start with a full stop: see internal/indexeddb-fence.ts. Where there is no room for one
// object of a write Firefox may keep the others; the write is said to have failed all the same.
//
// What a browser does to it. It closes the connection when the site's data is deleted, and Safari that of a tab in the background, too:
// then the database is opened again, and by the mark that stands at its owner's turn it is known whether it is the same. One that was
// deleted is reported to the listener of `onEmptied`, and is only created again by the next write. Transactions under
// way should end before the connection does; in Chromium some never do, and fail when it has ended. Chromium also deletes
// all databases of an origin whose files it finds damaged, which can happen when it is killed, durable or not. That is not passed over:
// an open store is restored from memory; otherwise opening fails once, and says so. (Other browsers do not tell.)
//
// Over quota, browsers refuse every transaction that adds a key, including the fence. Deletions then check the owner by reading,
// and a store without room for its turn opens without one. It takes the turn before its first put.
//
// Where there are no Web Locks (pages that did not come over HTTPS), nobody can tell whether the last owner is there still:
// opening always takes over, and the former owner's next write fails.
import { checkChoice, checkOptions } from "../errors/options.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import type { Limits, Operation, Storage, Store } from "./adapter.js";
import { checkIfDeleted, type DeletionOptions, enqueue, heldHere, SAVE_POINTS } from "./internal/browser.js";
import { after, check, closed } from "./internal/contract.js";
import { ExitRecord } from "./internal/exit-record.js";
import { connect, type Connection, type EndCause, failure, isOverQuota, nameOf, refused, remove, retrying } from "./internal/indexeddb-connection.js";
import { block, Fence, locksOutOldReleases, type Predecessor, type Query, readPredecessor, readVersion } from "./internal/indexeddb-fence.js";
import { LastWrites, type Transaction } from "./internal/last-writes.js";
import { handled, LOG, READ_AHEAD, ReadAhead } from "./internal/read-ahead.js";
import { withStallTimeout as withTimeout } from "../timing/stalls.js";
import { claim, type Held } from "./internal/web-lock.js";

const limits: Limits = { object: 8 << 20, operations: 10_000, bytes: 64 << 20 };

/** Chromium keeps large values in files, and reports this error if one is gone for good. */
const LOST_VALUE = "NotReadableError";

/** The longest delay between attempts to reconnect. */
const MAX_RETRY_MS = 60_000;

const END_REASONS: Record<EndCause, string> = {
  closed: "the browser cleared or revoked the storage",
  deleted: "another tab is deleting it",
  upgraded: "another tab is deleting it",
  stalled: "the browser did not report the outcome of a transaction",
};

/** How an IndexedDB is used. */
export interface IndexedDBOptions extends DeletionOptions {
  /**
   * What a durable write waits for: `strict`, the default, that it is on the disk; `relaxed`, that the system has it, which a
   * crash of the browser survives and a power cut may not.
   */
  durability?: "strict" | "relaxed";
}

/** Objects in the IndexedDB database `cachelet:NAME` of this page's origin. */
export function indexedDB(name: string, options: IndexedDBOptions = {}): Storage {
  checkOptions("indexedDB", options, { durability: 1, ifDeleted: 1 });
  checkChoice("durability", options.durability, ["strict", "relaxed"]);
  const description = `IndexedDB "${name}"`;
  const settings = { name: `cachelet:${name}`, description, durability: options.durability ?? "strict", restores: checkIfDeleted(options) === "restore" };
  return {
    description,
    open: ({ takeOver = false, discard = false } = {}) => IndexedStore.open(settings, takeOver, discard),
    enqueue: (open) => enqueue(description, open),
  };
}

interface Settings {
  readonly name: string;
  readonly description: string;
  readonly durability: IDBTransactionDurability;
  readonly restores: boolean;
}

/** Somebody who waits for a read. */
interface Asked {
  ask(objects: IDBObjectStore): IDBRequest;
  readonly result: Promise<unknown>;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

class IndexedStore implements Store {
  readonly description: string;
  readonly limits = limits;
  readonly synchronous = false;
  readonly atomic = true;
  readonly appends = false;
  readonly logs = true;
  readonly eventual = false;
  readonly savePoints = SAVE_POINTS;
  readonly inBrowser = true;
  discarded: string | undefined;
  readonly #settings: Settings;
  /** Undefined from a deletion until the next write. */
  #connection: Connection | undefined;
  #lock: Held | undefined;
  #fence!: Fence;
  /** Set until a postponed turn is taken: the previous owner's last write, as JSON. */
  #unclaimed: string | undefined;
  #opening: ReadAhead | undefined;
  #onEmptied: ((done: Promise<void>) => void) | undefined;
  #restore: (() => Promise<unknown>) | undefined;
  /** Counts deletions, so that a write from before one is not carried out after it. */
  #deletions = 0;
  /** The data is lost and has to be written again, which `present()` has not reported yet. */
  #needsRestore = false;
  /** Whether a write has exceeded the quota since the database was created or opened. */
  #hasExceeded = false;
  /** Whether a value that the browser has lost counts as missing. */
  #discards = false;
  #retry: ReturnType<typeof setTimeout> | undefined;
  #checking: Promise<void> | undefined;
  #creating: Promise<void> | undefined;
  readonly #listening = new AbortController();
  readonly #lastWrites = new LastWrites(
    {
      transact: (transaction) => this.#write(transaction),
      endsEarly: (operations) => this.#exitRecord?.save(this.#fence.pending, operations),
      confirmed: () => this.#exitRecord?.removeUnlessNewer(),
      left: () => this.#exitRecord?.exited(),
    },
    limits,
    this.#listening.signal,
  );
  readonly #exitRecord: ExitRecord | undefined;
  /** The last of the writes in progress, and their number. */
  #writing: Promise<unknown> | undefined;
  #writes = 0;
  readonly #pending = new Set<Promise<unknown>>();
  #asked: Asked[] | undefined;
  /** Why nothing goes any more; and why not before it is opened again. */
  #why: StorageError | undefined;
  #gone: StorageError | undefined;

  private constructor(settings: Settings, lock: Held | undefined) {
    this.#settings = settings;
    this.description = settings.description;
    this.#exitRecord = ExitRecord.ifNeeded(settings.name, this.#listening.signal);
    this.#hold(lock);
  }

  #hold(lock: Held | undefined): void {
    this.#lock = lock;
    let wasCached = false;
    if (globalThis.document) addEventListener("pagehide", ({ persisted }) => (wasCached = persisted), { signal: this.#listening.signal });
    void lock?.stolen.then(() => (wasCached && !this.#why ? this.#relock() : this.#end(taken(this.description))));
  }

  /** WebKit revokes the lock of a page in the back/forward cache. The fence shows whether there has been another owner since. */
  async #relock(): Promise<void> {
    try {
      this.#hold(await claim(this.#settings.name, this.description, false));
    } catch {
      return this.#end(taken(this.description));
    }
    // If the check fails, the next write finds out.
    if (!this.#why) await this.#check().catch(() => {});
    if (this.#why) await this.#lock?.release();
  }

  static async open(settings: Settings, takeOver: boolean, discard: boolean): Promise<Store> {
    const { name, description } = settings;
    const store = new IndexedStore(settings, await claim(name, description, takeOver));
    heldHere.set(description, store);
    store.#discards = discard;
    try {
      // Other opens do not wait, because that would delay every start after the browser has killed the page.
      if (takeOver) await store.#exitRecord?.waitForExit();
      const { connection, isNew, damage } = await retrying(() => connect(name, true));
      store.#use(connection!);
      if (damage !== undefined) {
        store.discarded = `the browser deleted the database because it was corrupt: ${damage}`;
        if (!discard) throw failure(description, new DOMException(`${store.discarded}. Open it again to start with an empty database`, "DataError"));
      }
      await store.#claim(isNew).catch((error: unknown) => store.#postponeClaim(error));
      const dropped = store.#exitRecord?.take();
      if (dropped) await store.#storeDropped(dropped);
      return store;
    } catch (error) {
      await store.close();
      throw failure(description, error);
    }
  }

  async #claim(isNew: boolean): Promise<void> {
    let isOwner = isNew && (await this.#begin({ turn: 0 }));
    while (!isOwner) isOwner = await this.#begin(await this.#transact(readPredecessor));
  }

  /** Stores the former owner's last operations. They were never durable, so a store that refuses them opens without them. */
  async #storeDropped(operations: readonly Operation[]): Promise<void> {
    await this.#write({ operations, durable: true, overtakes: false, begun() {} }).catch(() => {});
    const reading = handled(this.#readFrom(LOG));
    this.#opening = new ReadAhead(await this.list(""), reading, (first) => this.#readFrom(first));
  }

  /** Continues without a turn if a claim has failed because of the quota. */
  async #postponeClaim(error: unknown): Promise<void> {
    if (!isOverQuota(error)) throw error;
    this.#hasExceeded = true;
    [this.#fence, this.#unclaimed] = await this.#transact((objects) => {
      const [fence, predecessor] = [Fence.borrow(objects), readPredecessor(objects)];
      return () => [fence(), JSON.stringify(predecessor())] as const;
    });
  }

  /** Takes the postponed turn, unless another owner has written since the data was loaded. */
  async #claimLate(): Promise<void> {
    const takeTurn = async () => {
      if (!this.#unclaimed) throw new StorageError(`${this.description} was deleted`);
      const [borrowed, predecessor] = [this.#fence, await this.#transact(readPredecessor)];
      try {
        // Only a claim that the former owner has not raced with reads ahead.
        const isOwner = JSON.stringify(predecessor) === this.#unclaimed && (await this.#begin(predecessor)) && this.#opening;
        if (!isOwner) throw (this.#end(taken(this.description)), this.#why);
        this.#unclaimed = undefined;
      } catch (error) {
        this.#fence = borrowed;
        await this.#postponeClaim(error);
        throw error;
      }
    };
    await this.#exclusively(takeTurn);
  }

  /** Runs work that replaces the fence or the database. A check during it would conclude that the store was deleted. */
  async #exclusively(work: () => Promise<void>): Promise<void> {
    while (this.#checking) await this.#checking.catch(() => {});
    await (this.#creating = work().finally(() => (this.#creating = undefined)));
  }

  /** Goes on with this connection, and watches for its end. */
  #use(connection: Connection): void {
    this.#connection = connection;
    this.#gone = undefined;
    connection.onEnd = (cause) => {
      if (this.#connection !== connection) return;
      this.#gone ??= new StorageError(`${this.description} is closed: ${END_REASONS[cause]}`);
      // A deletion cannot be cancelled, and any later open waits for it.
      if (cause === "deleted") this.#deleted(false);
      else this.#watch();
    };
  }

  /** Takes the turn after `predecessor`, and reads what every recovery needs. Returns false if another owner was faster. */
  async #begin(predecessor: Predecessor): Promise<boolean> {
    // Assigned at once, because a claim that seems to fail may have been stored.
    const fence = (this.#fence = new Fence(predecessor.turn + 1));
    const takeTurn = (objects: IDBObjectStore) => {
      const version = this.#exitRecord && readVersion(objects, predecessor.turn);
      const escaped = block(objects, predecessor.position, 1);
      const names = objects.getAllKeys(IDBKeyRange.lowerBound("a")) as IDBRequest<string[]>;
      fence.claim(objects);
      return () => ({ position: escaped(), names: names.result, version: version?.() });
    };
    // No flush is needed: a power failure ends all owners, and the first durable write flushes this too.
    const claiming = this.#transact(takeTurn, "relaxed");
    // Queued right behind it.
    const reading = handled(this.#readFrom(LOG));
    try {
      const { position, names, version } = await claiming;
      this.#exitRecord?.claimed(predecessor.turn + 1, names, position ? undefined : version);
      // If the former owner is still writing, what was read is out of date.
      for (let seen = position; seen && seen.turn <= predecessor.turn; ) seen = await this.#transact((objects) => block(objects, seen), "relaxed");
      if (!position) this.#opening = new ReadAhead(names, reading, (first) => this.#readFrom(first));
    } catch (error) {
      if (nameOf(error) === "ConstraintError") return false;
      throw error;
    }
    return true;
  }

  onEmptied(listener: (done: Promise<void>) => void): void {
    if (this.#settings.restores) return;
    this.#onEmptied = listener;
    // A page that was frozen or in the background may have missed the end of its connection.
    const { signal } = this.#listening;
    globalThis.document?.addEventListener("resume", () => this.#watch(), { signal });
    // A page that becomes hidden may be closing, and its last write must not be queued behind this check.
    globalThis.document?.addEventListener("visibilitychange", () => document.hidden || this.#watch(), { signal });
    // The store was deleted while its data was being loaded.
    if (this.#gone) queueMicrotask(() => (this.#connection ? this.#watch() : this.#onEmptied && this.#deleted(false)));
  }

  get needsRestore(): boolean {
    return this.#needsRestore && !this.#why;
  }

  onDataLost(restore: () => Promise<unknown>): void {
    this.#restore = restore;
  }

  /** Looks for a deletion without being asked, until it gets an answer. */
  #watch(delay = 1_000): void {
    if (!this.#onEmptied) return;
    const checked = this.#check().then(() => (this.needsRestore ? this.#restore?.() : undefined));
    checked.catch(() => {
      clearTimeout(this.#retry);
      if (this.#onEmptied) this.#retry = setTimeout(() => this.#watch(Math.min(2 * delay, MAX_RETRY_MS)), delay);
    });
  }

  /** The database no longer exists, or is another one of the same name. */
  #deleted(isDamage: boolean): void {
    this.#connection = this.#opening = this.#unclaimed = undefined;
    this.#deletions++;
    this.#lastWrites.forget();
    this.#exitRecord?.remove();
    this.#needsRestore = isDamage || !this.#onEmptied;
    if (!this.#onEmptied) return;
    this.#gone = undefined;
    // Without a connection, a deletion before the data is restored would go unnoticed. After a failure, present() tries again.
    if (isDamage) this.#change("relaxed", () => {}).catch(() => {});
    else this.#onEmptied(Promise.resolve());
  }

  async present(): Promise<boolean> {
    if (this.#why) throw this.#why;
    await this.#check().catch((error: unknown) => Promise.reject(failure(this.description, error)));
    if (this.#why) throw this.#why;
    if (!this.#needsRestore) return true;
    if (!this.#connection) this.#gone = undefined;
    await this.#change("relaxed", () => {});
    this.#needsRestore = false;
    return false;
  }

  /** Finds out whether the database is still there and this owner's, and reconnects if necessary. */
  #check(): Promise<void> {
    return (this.#checking ??= retrying(() => this.#reconnect()).finally(() => (this.#checking = undefined)));
  }

  async #reconnect(): Promise<void> {
    const gathering = this.#lastWrites.gathering();
    if (gathering) await gathering;
    if (this.#creating) await this.#creating.catch(() => {});
    const old = this.#connection;
    if (!old) return;
    // The browser need not say that it has closed a connection.
    let found = this.#gone ? undefined : await old.run((objects) => this.#fence.check(objects, false)).catch(() => undefined);
    if (this.#connection !== old) return;
    // An earlier transaction may have failed during the check.
    if (!found || this.#gone) {
      this.#gone ??= closed(this.description);
      old.close();
      const { connection, damage } = await connect(this.#settings.name, false);
      try {
        found = await connection?.run((objects) => this.#fence.check(objects, true));
      } catch (error) {
        connection!.close();
        throw error;
      }
      if (this.#connection !== old) return connection?.close();
      if (connection && found !== "replaced") this.#use(connection);
      else {
        connection?.close();
        // If another owner has created it again, the next write finds that out.
        this.#deleted(damage !== undefined);
      }
    }
    if (found === "taken") this.#end(taken(this.description));
  }

  /** Creates the database after a deletion. */
  async #create(): Promise<void> {
    const connection = (await connect(this.#settings.name, true)).connection!;
    try {
      this.#use(connection);
      // Whoever else creates it also takes the first turn.
      const predecessor = await this.#transact(readPredecessor);
      const isOwner = predecessor.turn === 0 ? await this.#begin(predecessor) : (await this.#transact((objects) => this.#fence.check(objects, true))) === "owned";
      if (!isOwner) throw (this.#end(taken(this.description)), this.#why);
    } catch (error) {
      connection.close();
      if (this.#connection === connection) this.#connection = this.#gone = undefined;
      throw error;
    }
  }

  #end(why: StorageError): void {
    this.#why ??= why;
    if (heldHere.get(this.description) === this) heldHere.delete(this.description);
  }

  /** One transaction, which writes if it has a `durability`. It begins, in order, before this returns. */
  async #transact<T>(query: Query<T>, durability?: IDBTransactionDurability, waits = false): Promise<T> {
    if (this.#why ?? this.#gone) throw this.#why ?? this.#gone;
    const connection = this.#connection!;
    const running = connection.run(query, durability, waits);
    this.#pending.add(running);
    try {
      return await running;
    } catch (error) {
      if (this.#connection === connection && nameOf(error) === "InvalidStateError") this.#gone ??= closed(this.description, error);
      throw this.#gone ?? (durability ? refused : failure)(this.description, error);
    } finally {
      this.#pending.delete(running);
    }
  }

  /** The database was deleted, and nothing has been written since. */
  get #isAbsent(): boolean {
    return !this.#connection && !this.#why && !this.#gone;
  }

  get(name: string): Promise<Uint8Array | undefined> {
    return this.#get(name).catch((error: unknown) => (this.#discards && nameOf(error) === LOST_VALUE ? undefined : Promise.reject(error)));
  }

  async #get(name: string): Promise<Uint8Array | undefined> {
    if (this.#isAbsent) return undefined;
    const ahead = this.#why ?? this.#gone ? undefined : this.#opening?.take(name);
    return ahead ?? this.#read((objects) => objects.get(name) as IDBRequest<Uint8Array | undefined>);
  }

  #readFrom(first: string): Promise<Uint8Array[]> {
    return this.#read((objects) => objects.getAll(IDBKeyRange.lowerBound(first), READ_AHEAD) as IDBRequest<Uint8Array[]>);
  }

  /** What is asked for in one go is read in one transaction, which costs far more than a request does. */
  #read<T>(ask: (objects: IDBObjectStore) => IDBRequest<T>): Promise<T> {
    if (!this.#asked) {
      const asked: Asked[] = (this.#asked = []);
      void Promise.resolve(this.#lastWrites.gathering()).then(() => {
        this.#asked = undefined;
        const read = (objects: IDBObjectStore) => {
          let failed: unknown;
          for (const { ask, resolve, reject } of asked) {
            // Chromium delivers large values, and their errors, after the transaction has completed. The first error aborts the other requests.
            const request = ask(objects);
            request.onsuccess = () => resolve(request.result);
            request.onerror = () => reject(this.#gone ?? failure(this.description, (failed ??= request.error)));
          }
          return () => {};
        };
        this.#transact(read)
          .then(() => withTimeout("deliver a value", Promise.allSettled(asked.map(({ result }) => result))))
          .catch((error: unknown) => asked.forEach(({ reject }) => reject(failure(this.description, error))));
      });
    }
    const { promise: result, resolve, reject } = Promise.withResolvers<T>();
    this.#asked.push({ ask, result, resolve, reject });
    return result;
  }

  async list(prefix: string): Promise<string[]> {
    if (this.#isAbsent) return [];
    if (this.#opening && !this.#why && !this.#gone) return this.#opening.names.filter((name) => name.startsWith(prefix));
    // Letters come after the mark's full stop.
    return this.#read((objects) => objects.getAllKeys(IDBKeyRange.bound(prefix || "a", after(prefix))) as IDBRequest<string[]>);
  }

  async write(operations: readonly Operation[], durable: boolean): Promise<void> {
    if (!this.#why && !this.#gone) check(this, operations);
    if (this.#needsRestore) throw this.#why ?? this.#gone ?? closed(this.description);
    await this.#lastWrites.write(operations, durable);
  }

  get hasUnconfirmed(): boolean {
    return this.#lastWrites.hasUnconfirmed;
  }

  confirm(): Promise<void> | undefined {
    return this.#lastWrites.confirm()?.catch(async (error: unknown) => {
      // After the back/forward cache, WebKit fails the dropped transaction as if the connection were closed.
      if (!this.#why && this.#gone) await this.#check().catch(() => {});
      await (this.#lastWrites.confirm() ?? Promise.reject(error));
    });
  }

  async #write({ operations, durable, overtakes, begun }: Transaction): Promise<void> {
    const work = (objects: IDBObjectStore) => {
      for (const operation of operations) {
        if (operation.kind === "delete") objects.delete(operation.name);
        else objects.put(whole(operation.bytes), operation.name);
      }
      begun();
    };
    const durability = durable ? this.#settings.durability : "relaxed";
    const deletions = this.#deletions;
    try {
      await this.#change(durability, work, locksOutOldReleases(operations), overtakes);
    } catch (error) {
      if (!isOverQuota(error) || !this.#connection || deletions !== this.#deletions) throw error;
      this.#hasExceeded = true;
      const onlyDeletes = operations.length > 0 && operations.every(({ kind }) => kind === "delete");
      // In Firefox, the transaction after this error can only delete, so the next write must not be that one.
      await this.#deleteUnguarded(onlyDeletes ? work : () => {}, durability);
      if (!onlyDeletes) throw error;
    }
    this.#exitRecord?.stored(operations);
  }

  /** Over quota, the browser refuses even the guards, but not a transaction that only deletes. */
  async #deleteUnguarded(work: (objects: IDBObjectStore) => void, durability: IDBTransactionDurability): Promise<void> {
    if (await this.#transact((objects) => this.#fence.ifOwner(objects, () => work(objects)), durability, true)) return;
    this.#end(taken(this.description));
    throw this.#why!;
  }

  async sync(): Promise<void> {
    await this.write([], true);
  }

  async clear(): Promise<void> {
    this.#lastWrites.forget();
    this.#exitRecord?.remove();
    if (this.#isAbsent && !this.#writing) return;
    if (this.#hasExceeded && this.#connection && !this.#writing) return this.#exclusively(() => this.#deleteDatabase());
    const { durability } = this.#settings;
    const work = (objects: IDBObjectStore) => objects.delete(IDBKeyRange.lowerBound("a"));
    try {
      await this.#change(durability, work, false, false, true);
    } catch (error) {
      if (this.#why ?? this.#gone) throw error;
      if (this.#connection) await this.#deleteUnguarded(work, durability);
    }
    this.#exitRecord?.cleared();
  }

  /** Chromium counts small deleted values against the quota until their database is deleted. The next write creates it again. */
  async #deleteDatabase(): Promise<void> {
    if (this.#isAbsent) return;
    if ((await this.#transact((objects) => this.#fence.check(objects, false))) !== "owned") throw (this.#end(taken(this.description)), this.#why);
    this.#connection?.close();
    this.#connection = this.#opening = this.#unclaimed = this.#gone = undefined;
    this.#hasExceeded = false;
    await remove(this.#settings.name).catch((error: unknown) => Promise.reject(failure(this.description, error)));
  }

  /** A write. It begins before this returns, unless another is under way. See {@link Fence.protect} for `locksOut` and `overtakes`. */
  #change(durability: IDBTransactionDurability, work: (objects: IDBObjectStore) => void, locksOut?: boolean, overtakes = false, isClearing = false): Promise<void> {
    const deletions = this.#deletions;
    const begin = async () => {
      try {
        if (this.#isAbsent && deletions === this.#deletions) await (this.#creating = retrying(() => this.#create()).finally(() => (this.#creating = undefined)));
        if (deletions !== this.#deletions) throw this.#why ?? this.#gone ?? new StorageError(`${this.description} was deleted`);
        if (this.#unclaimed) await this.#claimLate();
        this.#opening = undefined;
        // WebKit would fail the puts, including the fence, but commit the deletions. The exit record replaces the transaction.
        const aborts = this.#exitRecord !== undefined && this.#lastWrites.isLeaving && !isClearing;
        const fenced = (objects: IDBObjectStore) => {
          const committed = this.#fence.protect(objects, () => work(objects), locksOut, overtakes);
          if (aborts) objects.transaction.abort();
          return committed;
        };
        // The fence is also something to be flushed, with which what came before is.
        await this.#transact(fenced, durability, aborts);
      } catch (error) {
        // A write that overtook a failed one has used the wrong guard.
        if (nameOf(error) !== "ConstraintError" || overtakes) {
          // Firefox may have stored the guard of the failed write, which the next one would mistake for a takeover.
          if (this.#connection) await this.#transact((objects) => this.#fence.check(objects, true)).catch(() => {});
          throw failure(this.description, error);
        }
        this.#end(taken(this.description));
        throw this.#why!;
      } finally {
        if (--this.#writes === 0) this.#writing = undefined;
      }
    };
    this.#writes++;
    const earlier = this.#writing;
    const writing = earlier && !overtakes ? earlier.then(begin, begin) : begin();
    if (this.#writes > 0) this.#writing = overtakes ? Promise.allSettled([earlier, writing]) : writing;
    return writing;
  }

  async close(): Promise<void> {
    this.#lastWrites.flush();
    this.#exitRecord?.exited();
    this.#end(closed(this.description));
    this.#listening.abort();
    clearTimeout(this.#retry);
    this.#onEmptied = undefined;
    await Promise.allSettled([...this.#pending, this.#checking, this.#creating]);
    this.#connection?.close();
    await this.#lock?.release();
  }
}

const taken = (description: string) => new StorageTakenError(`${description} was taken over by another instance`);

/** Bytes with nothing around them: a clone takes the whole buffer along. */
const whole = (bytes: Uint8Array) => (bytes.length === bytes.buffer.byteLength ? bytes : bytes.slice());
