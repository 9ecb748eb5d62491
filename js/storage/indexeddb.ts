// IndexedDB, in pages and workers: a database `cachelet:NAME` with one object store, in which names are keys and values are
// bytes. A write is a transaction. Nothing can be appended to a value, so a log is kept in pieces.
//
// Who has it. A Web Lock, which ends with the tab or worker that holds it, tells whether somebody does. It does not stop a tab
// that was frozen, whose lock was stolen and that thaws in the middle of a write. So owners take turns in the object store too:
// each adds the key of its turn. A write adds, and deletes, the key of the turn behind its owner's; where there is one, that fails
// and the transaction with it, as the database finds by itself: a transaction that waited for its page would last as long as that is
// frozen, and nobody could take over.
//
// Firefox finds by itself only that the last request failed. So a write ends with another key that cannot be added after a takeover: an
// owner has two guards, of which one is there. Each write deletes that one first and adds the other last; whoever takes over puts both.
// Likewise, where there is no room for one object of a write Firefox may keep the others; the write is said to have failed all the same.
//
// What a browser does to it. It closes the connection when the site's data is deleted, and Safari that of a tab in the background, too:
// then the database is opened again, and by the mark that stands at its owner's turn it is known whether it is the same. Transactions under
// way should end before the connection does; in Chromium some never do, and fail when it has ended. Chromium also deletes
// all databases of an origin whose files it finds damaged, which can happen when it is killed, durable or not. That is not passed over:
// opening fails once, and says so. (Other browsers do not tell.)
//
// Where there are no Web Locks (pages that did not come over HTTPS), nobody can tell whether the last owner is there still:
// opening always takes over, and the former owner's next write fails.
import { checkOptions } from "../errors/options.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import type { Limits, Operation, Storage, Store } from "./adapter.js";
import { after, check, closed } from "./internal/contract.js";

const limits: Limits = { object: 8 << 20, operations: 10_000, bytes: 64 << 20 };

const OBJECTS = "objects";
/** The key that stands for an owner, by its turn. Names of objects start with a letter. */
const keyOf = (turn: number) => `.turn.${String(turn).padStart(12, "0")}`;

/** The guards of an owner, by its turn. */
const guardOf = (turn: number, which: number) => `.guard.${String(turn).padStart(12, "0")}.${which}`;

/** So many owners leave their keys: whoever was frozen through fewer takeovers finds that it is not the owner any more. */
const TURNS = 1000;

/** How an IndexedDB is used. */
export interface IndexedDBOptions {
  /**
   * What a durable write waits for: `strict`, the default, that it is on the disk; `relaxed`, that the system has it, which a
   * crash of the browser survives and a power cut may not.
   */
  durability?: "strict" | "relaxed";
}

/** Objects in the IndexedDB database `cachelet:NAME` of this page's origin. */
export function indexedDB(name: string, options: IndexedDBOptions = {}): Storage {
  checkOptions("indexedDB", options, { durability: 1 });
  const { durability = "strict" } = options;
  const description = `IndexedDB "${name}"`;
  return { description, open: ({ takeOver = false } = {}) => IndexedStore.open(`cachelet:${name}`, description, durability, takeOver) };
}

/** A Web Lock that is held. */
interface Held {
  /** Gives it back; others can have it when that is done. */
  release(): Promise<void>;
  /** Another stole it. */
  readonly stolen: Promise<void>;
}

/** Somebody who waits for an object. */
interface Asked {
  name: string;
  resolve(bytes: Uint8Array | undefined): void;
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
  readonly #name: string;
  #db: IDBDatabase;
  readonly #durability: IDBTransactionDurability;
  readonly #lock: Held | undefined;
  readonly #turn: number;
  /** What stands at this owner's turn. */
  readonly #mark: string;
  /** The guard that is there, or none is, and the write under way, which changes that. */
  #guard = 0;
  #writing: Promise<void> | undefined;
  readonly #pending = new Set<Promise<unknown>>();
  #asked: Asked[] | undefined;
  /** Why nothing goes any more; and why not before it is opened again. */
  #why: StorageError | undefined;
  #gone: StorageError | undefined;

  private constructor(name: string, description: string, db: IDBDatabase, durability: IDBTransactionDurability, lock: Held | undefined, turn: number) {
    this.#name = name;
    this.#turn = turn;
    this.#mark = Math.random().toString(36);
    this.description = description;
    this.#db = this.#watched(db);
    this.#durability = durability;
    this.#lock = lock;
    void lock?.stolen.then(() => this.#end(taken(description)));
  }

  /** A connection of which it is known when it ends. */
  #watched(db: IDBDatabase): IDBDatabase {
    db.onversionchange = () => {
      this.#gone ??= new StorageError(`${this.description} is closed: another tab is deleting it`);
      db.close();
    };
    // The browser's doing: the site's data was cleared, or the disk failed.
    db.onclose = () => (this.#gone ??= new StorageError(`${this.description} is closed: the browser cleared or revoked the storage`));
    return db;
  }

  static async open(name: string, description: string, durability: IDBTransactionDurability, takeOver: boolean): Promise<Store> {
    const lock = await claim(name, description, takeOver);
    let db: IDBDatabase | undefined;
    try {
      db = await openDatabase(name, description);
      for (;;) {
        const [last] = await lastTurn(db);
        const store = new IndexedStore(name, description, db, durability, lock, last + 1);
        try {
          await store.#begin();
          return store;
        } catch (error) {
          // Another had the same turn.
          if (((error as StorageError).cause as DOMException | undefined)?.name !== "ConstraintError") throw error;
        }
      }
    } catch (error) {
      db?.close();
      await lock?.release();
      throw error;
    }
  }

  /** Takes its turn; fails where another had the same one. */
  #begin(): Promise<unknown> {
    const turn = this.#turn;
    return this.#transact("readwrite", this.#durability, (objects) => {
      const old = Math.max(turn - TURNS, 0);
      objects.delete(IDBKeyRange.bound(keyOf(0), keyOf(old)));
      objects.delete(IDBKeyRange.bound(guardOf(0, 0), guardOf(old, 1)));
      for (const which of [0, 1]) objects.put(0, guardOf(turn - 1, which));
      objects.add(this.#mark, keyOf(turn));
    });
  }

  async present(): Promise<boolean> {
    if (this.#why) throw this.#why;
    if (!this.#gone) {
      try {
        if ((await lastTurn(this.#db))[1] === this.#mark) return true;
      } catch {
        // Closed by the browser, which need not have said so.
      }
    }
    this.#db.close();
    const db = await openDatabase(this.#name, this.description);
    const [turn, mark] = await lastTurn(db);
    if (this.#why || (turn > 0 && mark !== this.#mark)) {
      db.close();
      this.#end(taken(this.description));
      throw this.#why!;
    }
    this.#db = this.#watched(db);
    this.#gone = undefined;
    if (turn > 0) {
      // A write that seemed to fail may have been done.
      this.#guard = await this.#transact("readonly", "default", (objects) => objects.count(guardOf(this.#turn, 1)));
      return true;
    }
    await this.#begin();
    this.#guard = 0;
    return false;
  }

  #end(why: StorageError): void {
    this.#why ??= why;
  }

  /** One transaction: what `work` asks for, answered when all of it is done. It begins, in order, before this returns. */
  #transact<T>(mode: IDBTransactionMode, durability: IDBTransactionDurability, work: (objects: IDBObjectStore, abort: (error: unknown) => void) => IDBRequest<T> | void): Promise<T> {
    const done = new Promise<T>((resolve, reject) => {
      if (this.#why ?? this.#gone) throw this.#why ?? this.#gone;
      let transaction: IDBTransaction;
      try {
        transaction = this.#db.transaction(OBJECTS, mode, { durability });
      } catch (error) {
        throw (this.#gone = closed(this.description, error));
      }
      let reason: unknown;
      // Firefox may commit what else there was.
      let failed: unknown;
      transaction.onerror = ({ target }) => (failed ??= (target as IDBRequest).error);
      const abort = (error: unknown) => {
        reason ??= error;
        try {
          transaction.abort();
        } catch {
          // It ended by itself.
        }
      };
      onFailure(this.#db, transaction, () => {
        const cause = reason ?? this.#gone ?? transaction.error ?? failed;
        reject(mode === "readonly" ? failure(this.description, cause) : refused(this.description, cause));
      });
      let request: IDBRequest<T> | void;
      try {
        request = work(transaction.objectStore(OBJECTS), abort);
        // By itself it would be committed when this page has heard of its requests, and hold up all others until then: for as
        // long as the page is frozen.
        transaction.commit();
      } catch (error) {
        abort(error);
      }
      transaction.oncomplete = () => (failed ? reject(refused(this.description, failed)) : resolve(request?.result as T));
    });
    this.#pending.add(done);
    const forget = () => this.#pending.delete(done);
    done.then(forget, forget);
    return done;
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    // What is asked for in one go is read in one transaction, which costs far more than a request does.
    if (!this.#asked) {
      const asked: Asked[] = (this.#asked = []);
      queueMicrotask(() => {
        this.#asked = undefined;
        const read = (objects: IDBObjectStore) => {
          for (const one of asked) {
            const request = objects.get(one.name) as IDBRequest<Uint8Array | undefined>;
            request.onsuccess = () => one.resolve(request.result);
          }
        };
        this.#transact("readonly", "default", read).catch((error: unknown) => asked.forEach(({ reject }) => reject(error)));
      });
    }
    const asked = this.#asked;
    return new Promise((resolve, reject) => asked.push({ name, resolve, reject }));
  }

  async list(prefix: string): Promise<string[]> {
    // Letters come after the mark's full stop.
    const names = IDBKeyRange.bound(prefix || "a", after(prefix));
    return this.#transact("readonly", "default", (objects) => objects.getAllKeys(names) as IDBRequest<string[]>);
  }

  async write(operations: readonly Operation[], durable: boolean): Promise<void> {
    if (!this.#why && !this.#gone) check(this, operations);
    await this.#change(durable ? this.#durability : "relaxed", (objects) => {
      for (const operation of operations) {
        if (operation.kind === "delete") objects.delete(operation.name);
        else objects.put(whole(operation.bytes), operation.name);
      }
    });
  }

  async sync(): Promise<void> {
    await this.write([], true);
  }

  /** A write. It begins before this returns, unless another is under way. */
  #change(durability: IDBTransactionDurability, work: (objects: IDBObjectStore) => void): Promise<void> {
    const begin = () => this.#guarded(durability, work);
    const writing = this.#writing ? this.#writing.then(begin, begin) : begin();
    this.#writing = writing;
    const end = () => {
      if (this.#writing === writing) this.#writing = undefined;
    };
    writing.then(end, end);
    return writing;
  }

  async #guarded(durability: IDBTransactionDurability, work: (objects: IDBObjectStore) => void): Promise<void> {
    const next = 1 - this.#guard;
    await this.#transact("readwrite", durability, (objects, abort) => {
      // Where there is a next owner both fail, and the transaction with them, though nobody here hears of it. They also are something to
      // be flushed, with which what came before is.
      const overtaken = ({ target }: Event) => {
        if ((target as IDBRequest).error?.name !== "ConstraintError") return;
        this.#end(taken(this.description));
        abort(this.#why);
      };
      objects.add(0, keyOf(this.#turn + 1)).onerror = overtaken;
      objects.delete(keyOf(this.#turn + 1));
      objects.delete(guardOf(this.#turn, this.#guard));
      work(objects);
      objects.add(0, guardOf(this.#turn, next)).onerror = overtaken;
      objects.transaction.addEventListener("complete", () => (this.#guard = next));
    });
  }

  async close(): Promise<void> {
    this.#end(closed(this.description));
    await Promise.allSettled(this.#pending);
    this.#db.close();
    await this.#lock?.release();
  }
}

const taken = (description: string) => new StorageTakenError(`${description} was taken over by another instance`);

/** The last turn that an owner had, and its mark; 0 where there was none. */
function lastTurn(db: IDBDatabase): Promise<[turn: number, mark?: unknown]> {
  return new Promise((resolve, reject) => {
    const transaction = db.transaction(OBJECTS, "readonly");
    const turns = transaction.objectStore(OBJECTS).openCursor(IDBKeyRange.bound(keyOf(0), ".turn/", false, true), "prev");
    turns.onsuccess = () => resolve(turns.result ? [Number(String(turns.result.key).slice(6)), turns.result.value] : [0]);
    onFailure(db, transaction, () => reject(transaction.error ?? new DOMException("the browser closed the connection", "AbortError")));
  });
}

/** Calls `fail` when the transaction is aborted, or its connection ends without its having ended. */
function onFailure(db: IDBDatabase, transaction: IDBTransaction, fail: () => void): void {
  const settled = new AbortController();
  const untilThen = { signal: settled.signal };
  db.addEventListener("close", fail, untilThen);
  transaction.addEventListener("abort", fail, untilThen);
  for (const end of ["abort", "complete"]) transaction.addEventListener(end, () => settled.abort());
}

/** Bytes with nothing around them: a clone takes the whole buffer along. */
const whole = (bytes: Uint8Array) => (bytes.length === bytes.buffer.byteLength ? bytes : bytes.slice());

/** Why a write failed. Browsers have no name of its own for a full disk. */
function refused(description: string, error: unknown): StorageError {
  const { name, message } = (error ?? {}) as Partial<DOMException>;
  if (name !== undefined && !["AbortError", "DataError", "UnknownError"].includes(name)) return failure(description, error);
  return new StorageError(`${description}: write failed, possibly because the disk is full${message ? ` (${message})` : ""}`, error);
}

function failure(description: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  const { name, message } = (error ?? {}) as Partial<DOMException>;
  if (name === "QuotaExceededError") return new StorageError(`${description}: browser storage quota exceeded`, error);
  return new StorageError(`${description}: ${message || name || "the transaction was aborted"}`, error);
}

/** The lock of a database; undefined where there are none. */
async function claim(name: string, description: string, takeOver: boolean): Promise<Held | undefined> {
  const locks = (globalThis.navigator as Navigator | undefined)?.locks;
  if (!locks) return undefined;
  return new Promise((resolve, reject) => {
    let steal: () => void;
    const stolen = new Promise<void>((settle) => (steal = settle));
    const over = locks
      .request(name, takeOver ? { steal: true } : { ifAvailable: true }, (lock) => {
        if (!lock) return reject(new StorageTakenError(`${description} is open in another tab or worker. Close it there, or use openShared() from cachelet/tabs in every tab`));
        return new Promise<void>((free) => {
          const release = async () => {
            free();
            await over;
            // Browsers keep locks in a process of their own: when it has answered this, it has heard that.
            await locks.query().catch(() => {});
          };
          resolve({ release, stolen });
        });
      })
      .catch((error: unknown) => {
        steal();
        reject(failure(description, error));
      });
  });
}

function openDatabase(name: string, description: string): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const fail = (error: unknown) => reject(failure(description, error));
    const factory = globalThis.indexedDB as IDBFactory | undefined;
    if (!factory) throw new StorageError("IndexedDB is not available in this environment");
    let request: IDBOpenDBRequest;
    try {
      request = factory.open(name, 1);
    } catch (error) {
      return fail(error);
    }
    let damage: string | undefined;
    request.onupgradeneeded = (event) => {
      // What Chromium tells whoever opens the first database after it found an origin's files damaged and deleted them all.
      const { dataLoss, dataLossMessage } = event as { dataLoss?: string; dataLossMessage?: string };
      if (dataLoss !== undefined && dataLoss !== "none") damage = dataLossMessage || dataLoss;
      request.result.createObjectStore(OBJECTS);
    };
    request.onblocked = () => fail(new DOMException("another tab has an older version open. Close that tab", "BlockedError"));
    request.onerror = () => fail(request.error);
    request.onsuccess = () => {
      if (request.result.objectStoreNames.contains(OBJECTS) && damage === undefined) return resolve(request.result);
      request.result.close();
      if (damage !== undefined) fail(new DOMException(`the browser deleted the database because it was corrupt: ${damage}. Open it again to start with an empty database`, "DataError"));
      else fail(new DOMException("the database was not created by Cachelet. Choose another name", "VersionError"));
    };
  });
}
