// A Durable Object's storage, of a class with SQLite (`new_sqlite_classes`). Synchronous. All that is
// written in one turn of the program becomes one transaction, and from the turn's first write on the object's output gate holds
// back replies, fetches and messages until that is durable. So `always` costs no wait, and one append a turn is as safe as one
// for each command: the first command only shuts the gate.
//
//   table cachelet    name, part, bytes    an object's bytes in parts, from 0 on
//
// A row takes 2 MB, so long objects have several. An append goes into the last part while that is short, and begins another
// then: a row read back for every small record would make loading a log slow, and one long row would be written again for
// each. The last part of each log is kept in memory for that.
//
// Cloudflare sees to it that an object runs in one place, and that what an instance writes after it was replaced fails: only
// a second open within the instance has to be refused here. Alarms and all other keys and tables are left alone.
//
// A turn's transaction can fail after its writes have returned, as on a full disk, and workerd may commit the next turn before it ends the
// object. That would leave a hole in the log. So each write first looks whether the row that was written last is there.
//
// An object ceases to exist while nothing is in its storage, so the table is made with the first write. `deleteAll` takes it
// along; the database must then forget what it holds, and nothing else says so: the method is watched.
import { checkOptions } from "../errors/options.js";
import { StorageError } from "../errors/index.js";
import type { InstantStorage, Limits, Operation, Store } from "./adapter.js";
import { after, check, closed, Owners } from "./internal/contract.js";
import { RowReader } from "./internal/row-reader.js";

const limits: Limits = { object: 8 << 20, operations: 1_000, bytes: 32 << 20 };

/** Most bytes of a part, and of one that is appended to. */
const PART = 1_900_000;
const TAIL = 900;

/** Bytes at a row's beginning that tell it from the one it replaced, with its length: a frame has its checksum there. */
const HEAD = 64;

/** What is used of a Durable Object's `ctx.storage`. */
export interface ObjectStorage {
  deleteAll?(...options: never[]): Promise<void>;
  readonly sql: { exec(query: string, ...bindings: unknown[]): { toArray(): Record<string, unknown>[] } };
  transactionSync<T>(work: () => T): T;
}

const owners = new Owners<ObjectStorage, SqlStore>();

/**
 * Objects in a Durable Object's own storage: `durableObject(ctx.storage)`. Once a write was rolled back, the store takes no more, and
 * calls `onRollback`: `ctx.abort` there has the object start again with what is stored.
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

class SqlStore implements Store {
  readonly description = "Durable Object storage";
  readonly limits = limits;
  readonly synchronous = true;
  readonly atomic = true;
  readonly appends = true;
  readonly logs = true;
  readonly eventual = false;
  readonly #storage: ObjectStorage;
  /** The last part of objects that were appended to. */
  readonly #tails = new Map<string, { part: number; bytes: Uint8Array }>();
  /** The row that was written last, unless it was deleted since. */
  #last: [name: string, part: number, length: number, head: Uint8Array] | undefined;
  readonly #onRollback: ((why: string) => void) | undefined;
  #reader: RowReader | undefined;
  #isReleaseQueued = false;
  #isClosed = false;

  constructor(storage: ObjectStorage, onRollback: ((why: string) => void) | undefined) {
    this.#onRollback = onRollback;
    this.#storage = storage;
    // What `deleteAll` takes was not rolled back.
    this.onEmptied(() => {});
  }

  onEmptied(listener: (done: Promise<void>) => void): void {
    watch(this.#storage, (done) => {
      if (this.#isClosed) return;
      this.#tails.clear();
      this.#last = this.#reader = undefined;
      listener(done);
    });
  }

  /** What opens the transaction that is committed when the stretch ends: from here on the output gate is shut. */
  hold(): void {
    this.#try(() => this.#rows("DELETE FROM cachelet WHERE name = ''"));
  }

  #create(): void {
    this.#storage.sql.exec("CREATE TABLE IF NOT EXISTS cachelet (name TEXT, part INTEGER, bytes BLOB, PRIMARY KEY (name, part)) WITHOUT ROWID");
  }

  #rows(query: string, ...bindings: unknown[]): Record<string, unknown>[] {
    return this.#storage.sql.exec(query, ...bindings).toArray();
  }

  #try<T>(work: () => T): T {
    if (this.#isClosed) throw closed(this.description);
    try {
      try {
        return work();
      } catch (error) {
        this.#tails.clear();
        if (!/no such table/.test(String(error))) throw error;
        this.#create();
        return work();
      }
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      throw new StorageError(`${this.description}: ${/SQLITE_FULL/.test(text) ? "storage is full" : text}`, error);
    }
  }

  /** {@link #try} for reading: where there is no table there is nothing. */
  #read(query: string, ...bindings: unknown[]): Record<string, unknown>[] {
    return this.#try(() => [...this.#cursor(query, ...bindings)]);
  }

  /** Fetches rows on demand, unless the storage is a wrapper that offers only `toArray`. */
  #cursor(query: string, ...bindings: unknown[]): Iterable<Record<string, unknown>> {
    try {
      const cursor = this.#storage.sql.exec(query, ...bindings);
      return Symbol.iterator in cursor ? (cursor as Iterable<Record<string, unknown>>) : cursor.toArray();
    } catch (error) {
      if (/no such table/.test(String(error))) return [];
      throw error;
    }
  }

  read(name: string, offset: number, target: Uint8Array): number | undefined {
    if (!this.#isReleaseQueued) {
      this.#isReleaseQueued = true;
      // Recovery is synchronous. Its cursor and cache must not outlive it, even if nothing is written afterwards.
      queueMicrotask(() => {
        this.#isReleaseQueued = false;
        this.#releaseReader();
      });
    }
    try {
      return this.#try(() => (this.#reader ??= new RowReader(this.#cursor.bind(this))).read(name, offset, target));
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
    const parts = this.#read("SELECT bytes FROM cachelet WHERE name = ? ORDER BY part", name).map(({ bytes }) => new Uint8Array(bytes as ArrayBuffer));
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
    // From name to name, past the parts in between.
    const next = "WITH RECURSIVE names(name) AS (SELECT min(name) FROM cachelet WHERE name >= ?1 AND name < ?2 UNION ALL SELECT (SELECT min(name) FROM cachelet WHERE name > names.name AND name < ?2) FROM names WHERE names.name IS NOT NULL) SELECT name FROM names WHERE name IS NOT NULL";
    return this.#read(next, prefix, after(prefix)).map(({ name }) => name as string);
  }

  write(operations: readonly Operation[]): void {
    this.sync();
    check(this, operations);
    this.#dropReader();
    this.#checkLast();
    const last = this.#last;
    const work = () => {
      for (const operation of operations) {
        if (operation.kind === "append") this.#append(operation.name, operation.bytes);
        else {
          this.#tails.delete(operation.name);
          if (this.#last?.[0] === operation.name) this.#last = undefined;
          this.#rows("DELETE FROM cachelet WHERE name = ?", operation.name);
          if (operation.kind === "put") this.#insert(operation.name, 0, operation.bytes);
        }
      }
    };
    try {
      this.#try(() => this.#storage.transactionSync(work));
    } catch (error) {
      this.#last = last;
      throw error;
    }
  }

  #checkLast(): void {
    const query = `SELECT 1 FROM cachelet WHERE name = ? AND part = ? AND length(bytes) = ? AND hex(substr(bytes, 1, ${HEAD})) = hex(?)`;
    if (!this.#last || this.#read(query, ...this.#last).length > 0) return;
    const why = `${this.description}: an earlier write was rolled back, so the object must restart`;
    this.#onRollback?.(why);
    throw new StorageError(why);
  }

  /** Writes bytes as parts from `first` on; the number of the part behind them. */
  #insert(name: string, first: number, bytes: Uint8Array): number {
    let part = first;
    let at = 0;
    do {
      const piece = bytes.subarray(at, at + PART);
      this.#rows("INSERT OR REPLACE INTO cachelet VALUES (?, ?, ?)", name, part, piece);
      this.#last = [name, part++, piece.length, piece.slice(0, HEAD)];
      at += PART;
    } while (at < bytes.length);
    return part;
  }

  #append(name: string, bytes: Uint8Array): void {
    const tail = this.#tails.get(name) ?? this.#tail(name);
    const length = tail.bytes.length + bytes.length;
    if (length <= TAIL) {
      const grown = new Uint8Array(length);
      grown.set(tail.bytes);
      grown.set(bytes, tail.bytes.length);
      this.#insert(name, tail.part, grown);
      this.#tails.set(name, { part: tail.part, bytes: grown });
    } else {
      const first = tail.part + (tail.bytes.length > 0 ? 1 : 0);
      const next = this.#insert(name, first, bytes);
      this.#tails.set(name, bytes.length <= TAIL ? { part: first, bytes: bytes.slice() } : { part: next, bytes: new Uint8Array() });
    }
  }

  /** The part to append to, with what is in it. */
  #tail(name: string): { part: number; bytes: Uint8Array } {
    const [last] = this.#rows("SELECT part, CASE WHEN length(bytes) <= ? THEN bytes END AS bytes FROM cachelet WHERE name = ? ORDER BY part DESC LIMIT 1", TAIL, name) as { part: number; bytes: ArrayBuffer | null }[];
    if (!last) return { part: 0, bytes: new Uint8Array() };
    return last.bytes ? { part: last.part, bytes: new Uint8Array(last.bytes) } : { part: last.part + 1, bytes: new Uint8Array() };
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
