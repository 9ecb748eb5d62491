// A Durable Object's storage, of a class with SQLite (`new_sqlite_classes`). Synchronous. All that is
// written in one turn of the program becomes one transaction, and from the turn's first write on the object's output gate holds
// back replies, fetches and messages until that is durable. So `always` costs no wait, and one append a turn is as safe as one
// for each command: the first command only shuts the gate.
//
// An object is one or more rows of the table `cachelet`, see internal/object-table.ts. A row takes 2 MB, so long objects have
// several. An append extends the last row while that is short, because Cloudflare bills each row again when it is deleted. The
// last row of each log is cached for that.
//
// Cloudflare sees to it that an object runs in one place, and that what an instance writes after it was replaced fails: only
// a second open within the instance has to be refused here. Alarms and all other keys and tables are left alone.
//
// A turn's transaction can fail after its writes have returned, as on a full disk, and workerd may commit the next turn before it ends the
// object. That would leave a hole in the log. The application can roll rows back too. internal/rollback-guard.ts detects both,
// and internal/redo-log.ts repairs the rollback of a synchronous transaction.
//
// An object ceases to exist while nothing is in its storage, so the table is made with the first write. `deleteAll` takes it
// along; the database must then forget what it holds, and nothing else says so: the method is watched.
import { checkOptions, warnOnce } from "../errors/options.js";
import { StorageError } from "../errors/index.js";
import type { InstantStorage, Limits, Operation, Reclaimer, Store } from "./adapter.js";
import { check, closed, Owners } from "./internal/contract.js";
import { HEAD, ObjectTable } from "./internal/object-table.js";
import { failCommit } from "./internal/fail-commit.js";
import { OpenTransaction } from "./internal/open-transaction.js";
import { RedoLog } from "./internal/redo-log.js";
import { ROLLED_BACK, RollbackGuard } from "./internal/rollback-guard.js";
import { RowReader } from "./internal/row-reader.js";
import { isFullError, SpaceLimit } from "./internal/space-limit.js";
import { ValueTable } from "./internal/value-table.js";

const limits: Limits = { object: 8 << 20, operations: 1_000, bytes: 32 << 20 };

/** Most bytes of a part, and of one that is appended to. */
const PART = 1_900_000;
const TAIL = 8_000;

/** What is used of a Durable Object's `ctx.storage`. */
export interface ObjectStorage {
  deleteAll?(...options: never[]): Promise<void>;
  readonly sql: { exec(query: string, ...bindings: unknown[]): { toArray(): Record<string, unknown>[] }; readonly databaseSize?: number };
  transactionSync<T>(work: () => T): T;
}

const owners = new Owners<ObjectStorage, SqlStore>();

/**
 * Objects in a Durable Object's own storage: `durableObject(ctx.storage)`. If the application rolls back a write that cannot be
 * repeated, the next command fails, and the object restarts from its stored data.
 *
 * `onRollback` replaces that restart. With `(reason) => ctx.abort(reason)`, callers see the reason, and a full store can also compact
 * itself and evict keys.
 */
export function durableObject(storage: ObjectStorage, options: { onRollback?: (why: string) => void } = {}): InstantStorage {
  checkOptions("durableObject", options, { onRollback: 1 });
  const { onRollback } = options;
  return owners.storage(storage, "Durable Object storage", () => new SqlStore(storage, onRollback));
}

/** Who is told when a storage was emptied. */
const watchers = new WeakMap<ObjectStorage, (done: Promise<void>) => void>();

/** Has `emptied` called behind every `deleteAll` of a storage, instead of what was given before. */
function watch(storage: ObjectStorage, emptied: (done: Promise<void>) => void): void {
  const { deleteAll } = storage;
  if (deleteAll && !watchers.has(storage)) {
    storage.deleteAll = (...options) => {
      // The tables are gone when the call returns.
      const done = deleteAll.apply(storage, options);
      watchers.get(storage)!(done);
      return done;
    };
  }
  watchers.set(storage, emptied);
}

const EMPTY = new Uint8Array();

/** Returns `start`, which an earlier call returned or which is copied, followed by `more`. Together they have at most {@link TAIL} bytes. */
function joined(start: Uint8Array, more: Uint8Array): Uint8Array {
  const hasRoom = start.buffer.byteLength === TAIL;
  const bytes = new Uint8Array(hasRoom ? start.buffer : new ArrayBuffer(TAIL), 0, start.length + more.length);
  if (!hasRoom) bytes.set(start);
  bytes.set(more, start.length);
  return bytes;
}

class SqlStore implements Store {
  readonly description = "Durable Object storage";
  readonly limits = limits;
  readonly synchronous = true;
  readonly atomic = true;
  readonly appends = true;
  readonly acceptsViews = true;
  readonly logs = true;
  readonly eventual = false;
  readonly values: ValueTable;
  readonly reclaimer: Reclaimer = {
    lacking: 0,
    objectBytes: () => (this.#objectBytes ??= this.#try(() => this.#table.totalBytes())),
    loadLimit: () => this.#canRestart && this.#try(() => this.#space.load()),
    hasSpace: (bytes) => this.#hasSpace(bytes),
    transaction: (work) => this.#reclaim(work),
  };
  openTransaction: OpenTransaction | undefined;
  readonly #storage: ObjectStorage;
  readonly #table: ObjectTable;
  /** The last part of objects that were appended to. */
  readonly #tails = new Map<string, { part: number; bytes: Uint8Array }>();
  readonly #sql: RedoLog;
  readonly #guard: RollbackGuard;
  readonly #space: SpaceLimit;
  /** The total length of the objects, until the next write. */
  #objectBytes: number | undefined;
  /** Whether there is an `onRollback`. The default needs free space, so it leaves a full database to SQLite, which rolls back the turn. */
  readonly #canRestart: boolean;
  /** Whether `onRollback` has been called. Work that is still running must not fail again, where nothing would catch it. */
  #isRestarting = false;
  #onRolledBack: ((reason: string) => void) | undefined;
  #reader: RowReader | undefined;
  #isReleaseQueued = false;
  #isClosed = false;

  constructor(storage: ObjectStorage, onRollback: ((why: string) => void) | undefined) {
    this.#storage = storage;
    this.#guard = new RollbackGuard(this.description, (reason) => {
      if (!onRollback) return failCommit(storage.sql, reason);
      this.#isRestarting = true;
      onRollback(reason);
    });
    this.#sql = RedoLog.of(storage);
    this.#sql.onLost = () => {
      if (this.#isClosed) return;
      this.#reportRollback();
      this.#guard.check();
    };
    this.#sql.onAsyncBegin = () => this.#beginTransaction();
    // If deleting values frees too little, only a restart can withdraw the replies of the turn.
    this.#canRestart = onRollback !== undefined;
    this.#table = new ObjectTable(this.#sql, this.#canRestart);
    this.#space = new SpaceLimit(this.#sql, this.#table, () => storage.sql.databaseSize ?? 0);
    this.values = new ValueTable(this.#sql, this.#guard, (work, bytes) => (this.sync(), this.#try(work, bytes)));
    // What `deleteAll` takes was not rolled back.
    this.onEmptied(() => {});
  }

  onEmptied(listener: (done: Promise<void>) => void): void {
    watch(this.#storage, (done) => {
      if (this.#isClosed) return;
      this.#tails.clear();
      this.#table.reset();
      this.#guard.reset();
      this.#space.reset();
      this.#objectBytes = undefined;
      this.#reader = undefined;
      listener(done);
    });
  }

  /** What opens the transaction that is committed when the stretch ends: from here on the output gate is shut. */
  hold(): void {
    this.#try(() => this.#table.beginWriting());
  }

  onRolledBack(listener: (reason: string) => void): void {
    this.#onRolledBack = listener;
  }

  /** Returns the function that ends it. */
  #beginTransaction(): (isCommitted: boolean) => void {
    const transaction = (this.openTransaction = new OpenTransaction(this.openTransaction));
    return (isCommitted) => {
      let isIntact = false;
      try {
        isIntact = this.#isClosed || !this.#guard.isRolledBack();
      } finally {
        this.openTransaction = transaction.outer;
        transaction.end(isCommitted && isIntact);
      }
      // The restart waits for the next command, so the request that has rolled back may still succeed.
      if (!isIntact) this.#reportRollback();
    };
  }

  #reportRollback(): void {
    const reason = this.#guard.refuse(ROLLED_BACK);
    this.#onRolledBack?.(reason);
  }

  verify(): void {
    if (this.#guard.hasFailed && !this.#isRestarting && !this.#isClosed) this.#guard.check();
  }

  confirm(): undefined {
    if (this.#guard.hasFailed) this.#guard.check();
  }

  #hasSpace(bytes: number): boolean {
    if (this.#try(() => this.#space.isKnownToFit(bytes))) return true;
    this.sync();
    this.#guard.check();
    this.#dropReader();
    return this.#try(() => this.#space.hasSpace(bytes));
  }

  #reclaim(work: () => void): void {
    warnOnce(`${this.description} is full. Delete keys or your own rows, or lower maxstorage if it is set`);
    try {
      this.#sql.transaction(work);
      this.#space.store();
    } catch (error) {
      this.#space.handOver();
      this.#guard.fail((error as Error).message.replace(`${this.description}: `, ""));
    }
  }

  /** `bytes` is the size of the data that `work` writes. */
  #try<T>(work: () => T, bytes = 0): T {
    if (this.#isClosed) throw closed(this.description);
    try {
      try {
        return work();
      } catch (error) {
        this.#tails.clear();
        this.#table.reset();
        // A storage wrapper may have emptied it without notice.
        if (!/no such table/.test(String(error))) throw error;
        return work();
      }
    } catch (error) {
      this.#table.reset();
      const text = error instanceof Error ? error.message : String(error);
      const isFull = isFullError(error);
      if (isFull && this.#canRestart) {
        this.reclaimer.lacking = Math.max(bytes, 1);
        this.#space.noteFull(bytes);
      }
      throw new StorageError(`${this.description}: ${isFull ? "storage is full" : text}`, error);
    }
  }

  read(name: string, offset: number, target: Uint8Array): number | undefined {
    if (!this.#isReleaseQueued) {
      this.#isReleaseQueued = true;
      // Loading is synchronous. Its cursor and cache must not outlive it, even if nothing is written afterwards.
      queueMicrotask(() => {
        this.#isReleaseQueued = false;
        this.#releaseReader();
      });
    }
    try {
      const length = this.#try(() => (this.#reader ??= new RowReader(this.#table)).read(name, offset, target));
      if (length === undefined) this.#guard.check();
      return length;
    } catch (error) {
      this.#dropReader();
      throw error;
    }
  }

  #releaseReader(): void {
    try {
      this.#reader?.release();
    } catch {
      // No caller asked for these rows. A later read starts over and reports the error if it persists.
      this.#reader = undefined;
    }
  }

  #dropReader(): void {
    this.#releaseReader();
    this.#reader = undefined;
  }

  get(name: string): Uint8Array | undefined {
    const parts = this.#try(() => Array.from(this.#table.select("bytes", name), ({ bytes }) => new Uint8Array(bytes as ArrayBuffer)));
    if (parts.length < 2) return parts[0];
    const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
    let at = 0;
    for (const part of parts) {
      whole.set(part, at);
      at += part.length;
    }
    return whole;
  }

  list(prefix: string): string[] {
    return this.#try(() => this.#table.names()).filter((name) => name.startsWith(prefix));
  }

  write(operations: readonly Operation[]): void {
    this.sync();
    check(this, operations);
    this.#dropReader();
    this.#objectBytes = undefined;
    if (operations.length === 1 && this.#extendLast(operations[0]!)) return;
    this.#guard.check();
    const work = () => {
      this.#table.prepare();
      for (const operation of operations) {
        if (operation.kind === "append") this.#append(operation.name, operation.bytes);
        else {
          this.#tails.delete(operation.name);
          if (operation.kind === "put") this.#table.truncate(operation.name, this.#insert(operation.name, 0, operation.bytes));
          else this.#delete(operation.name);
        }
      }
    };
    const bytes = operations.reduce((sum, operation) => sum + (operation.kind === "delete" ? 0 : operation.bytes.length), 0);
    this.#guard.attempt(() => this.#try(() => this.#sql.transaction(work), bytes));
  }

  /** The usual write: an append to the row that was written last. One statement checks for a rollback and extends it. */
  #extendLast(operation: Operation): boolean {
    const tail = this.#tails.get(operation.name);
    if (operation.kind !== "append" || !tail?.bytes.length || tail.bytes.length + operation.bytes.length > TAIL) return false;
    this.#guard.check(operation.name);
    const grown = joined(tail.bytes, operation.bytes);
    if (!this.#try(() => this.#table.extend(operation.name, tail.part, tail.bytes.length, grown), grown.length)) return false;
    tail.bytes = grown;
    this.#wrote(operation.name, tail.part, grown.length, grown);
    return true;
  }

  #wrote(name: string, part: number, length: number, start: Uint8Array): void {
    this.#guard.wrote(name, () => this.#try(() => this.#table.has(name, part, length, start)));
  }

  #delete(name: string): void {
    const id = this.#table.truncate(name, 0);
    if (id !== undefined) this.#guard.deleted((subject) => subject === name, () => this.#try(() => this.#table.lacks(id)));
  }

  /** Writes bytes as parts from `first` on; the number of the part behind them. */
  #insert(name: string, first: number, bytes: Uint8Array): number {
    let part = first;
    let at = 0;
    do {
      const piece = bytes.subarray(at, at + PART);
      this.#table.put(name, part, piece);
      this.#wrote(name, part++, piece.length, piece.slice(0, HEAD));
      at += PART;
    } while (at < bytes.length);
    return part;
  }

  #append(name: string, bytes: Uint8Array): void {
    const tail = this.#tails.get(name) ?? this.#tail(name);
    const fits = tail.bytes.length + bytes.length <= TAIL;
    const part = tail.part + (fits || tail.bytes.length === 0 ? 0 : 1);
    const row = bytes.length > TAIL ? bytes : joined(fits ? tail.bytes : EMPTY, bytes);
    const next = this.#insert(name, part, row);
    this.#tails.set(name, row.length <= TAIL ? { part, bytes: row } : { part: next, bytes: EMPTY });
  }

  /** The part to append to, with what is in it. */
  #tail(name: string): { part: number; bytes: Uint8Array } {
    const [last] = [...this.#table.select(`part, CASE WHEN length(bytes) <= ${TAIL} THEN bytes END AS bytes`, name, 0, "DESC LIMIT 1")] as { part: number; bytes: ArrayBuffer | null }[];
    if (!last) return { part: 0, bytes: EMPTY };
    return last.bytes ? { part: last.part, bytes: new Uint8Array(last.bytes) } : { part: last.part + 1, bytes: EMPTY };
  }

  /** Nothing to do: what was written is held by the output gate until it is durable. */
  sync(): void {
    if (this.#isClosed) throw closed(this.description);
    owners.check(this.#storage, this);
  }

  close(): void {
    this.#dropReader();
    this.#isClosed = true;
    owners.release(this.#storage, this);
  }
}
