// The contract between persistence and a place that keeps bytes. The engine decides which bytes go under which name; an
// adapter knows its store's calls and limits and nothing of the format.
//
// Names are 1 to 64 characters of [a-z0-9./-]; they start with a letter and sort as text. What is written under a name:
//
//   put      a whole object, new or over an old one. Never torn: after a crash it is the old one or the new one.
//   append   the end of an object, which it makes where there is none. May be torn: a crash can leave a part of it.
//   delete   an object that may not be there.
import type { OpenTransaction } from "./internal/open-transaction.js";

/** An answer now, or the promise of one. A store that is {@link Store.synchronous} never promises. */
export type Awaitable<T> = T | Promise<T>;

/** One change of a store. */
export type Operation =
  | { readonly kind: "put"; readonly name: string; readonly bytes: Uint8Array }
  | { readonly kind: "append"; readonly name: string; readonly bytes: Uint8Array }
  | { readonly kind: "delete"; readonly name: string };

/** What a store takes in one {@link Store.write}. */
export interface Limits {
  /** Longest object, in bytes. Where a store appends this bounds a put and an append, not the object that grows. */
  readonly object: number;
  /** Most operations of one write. */
  readonly operations: number;
  /** Most bytes of one write, names included. */
  readonly bytes: number;
}

/**
 * @internal Holds the values that `maxstorage` moves out of memory. Every method is synchronous, and throws
 * {@link StorageError} on failure. Nothing is read or created before the first call.
 *
 * A value has a positive integer ID below 2^40, and one or more parts of at most 1 MiB. It never changes. The engine
 * checks its length and checksum.
 */
export interface ValueStore {
  /**
   * Stores a part. IDs ascend, and a value's parts follow each other from 0 on. After a failure, the engine deletes the value.
   * `bytes` is valid only during the call.
   */
  put(id: number, part: number, bytes: Uint8Array): void;
  /** Returns a part, or undefined if it does not exist. The result is valid until the next call. */
  get(id: number, part: number): Uint8Array | undefined;
  /** Deletes a value, if it exists. The value may reappear after a restart, but only in a store that has {@link size}. */
  delete(id: number): void;
  /** Returns up to `limit` IDs from `first` on, in ascending order. */
  list(first: number, limit: number): number[];
  /** Returns a number that no stored ID exceeds, and above which {@link put} accepts IDs. It is 0 for a new store. */
  last(): number;
  /** Returns the total length of all parts. */
  size?(): number;
  /** Makes all parts durable. It is called before every write to the store, so it must cost nothing if there are no new ones. */
  sync(): void;
  /** Deletes all values. The store's objects may have been deleted already. */
  clear(): void;
}

/** @internal Lets the engine free space in a full store that has transactions. See `database/store/full-store.ts`. */
export interface Reclaimer {
  /** The size of the last write that did not fit, or 0. The caller resets it. */
  lacking: number;
  /** The total length of the objects, without the values. */
  objectBytes(): number;
  /** Reads the size at which an earlier instance found the store full. Returns whether there is one. */
  loadLimit(): boolean;
  /** Whether so many more bytes fit. It is true until the store has been full. */
  hasSpace(bytes: number): boolean;
  /** Commits all changes that `work` makes, or none. If it throws, the database must restart. */
  transaction(work: () => void): void;
}

/** A store that is open, and this program's until it is closed. */
export interface Store {
  /** What it is, for messages: `IndexedDB "app"`. */
  readonly description: string;
  readonly limits: Limits;
  /** Every method answers at once. */
  readonly synchronous: boolean;
  /**
   * A write happens whole or not at all. Otherwise it happens in order, and a crash leaves a beginning of it; where the store is
   * {@link Store.eventual}, any part of it.
   */
  readonly atomic: boolean;
  /** It takes `append`. Without it a log is kept as an object for every piece. */
  readonly appends: boolean;
  /** It is fit for an append log: many small writes a second, each read back by whoever opens the store next. */
  readonly logs: boolean;
  /**
   * Objects that were put, need not be durable, and are flushed by another thread: what is durable, and what is deleted, may hold this
   * thread until they are. None where it is left out.
   */
  readonly flushing?: number;
  /**
   * Others write to it as well, and whoever opens it may for a while see what stood there before: what others may still look for
   * stays for some minutes. It is not listed when it is opened.
   */
  readonly eventual: boolean;
  /** Milliseconds after which a pending write counts as failed, because the request that started it may have ended. */
  readonly writeTimeout?: number;

  /** @internal Present if the store supports `maxstorage`. */
  readonly values?: ValueStore;
  /** @internal Present if deleting values can make room for a write that did not fit. */
  readonly reclaimer?: Reclaimer;
  /** @internal Restarts the database if the application has rolled back its writes. It precedes replies, so it must be cheap. */
  verify?(): void;
  /** @internal `listener` is called when the application has rolled back writes, after which the store takes no more. */
  onRolledBack?(listener: (reason: string) => void): void;
  /** @internal The application's innermost asynchronous transaction, while one is open. */
  readonly openTransaction?: OpenTransaction | undefined;

  /** @internal The default of `appendfsync`, for a store whose pending writes would not survive the process. */
  readonly appendfsync?: "always";
  /** The default of the `save` parameter. */
  readonly savePoints?: string;
  /**
   * It is a browser's store, which deleted values must leave promptly: expiration and eviction count as changes, `durable()`
   * after a flush waits for a snapshot, and `close()` compacts the log. It also has a quota: the database reserves space in it,
   * and makes room after an error whose `cause` is a `QuotaExceededError`. Default: true if {@link savePoints} is set.
   */
  readonly inBrowser?: boolean;
  /** Why {@link Storage.open} discarded the store's contents, if it did. */
  readonly discarded?: string | undefined;

  /**
   * The place ceases to exist while nothing is in it, and the program may empty it at any time: nothing is written before there
   * is something to keep. `listener` is called when it was emptied; `done` is what the program was promised.
   * The database then empties its memory. A store that also has {@link Store.present} calls `listener` when the platform deleted it, and
   * must not carry out an earlier write afterwards.
   */
  onEmptied?(listener: (done: Promise<void>) => void): void;
  /**
   * Holds back what the program sends from now on until all that is written by the end of this stretch of it is durable. So
   * `appendfsync always` needs one write for a stretch, not one for a command.
   */
  hold?(): void;

  /** @internal Whether the bytes of an operation may be a view of a larger buffer, which saves an allocation. */
  readonly acceptsViews?: boolean;

  /** An object that is there and cannot be seen yet: waits for it, `undefined` when it does not come. */
  late?(name: string): Promise<Uint8Array | undefined>;

  /** An object's bytes, `undefined` where there is none. */
  get(name: string): Awaitable<Uint8Array | undefined>;

  /**
   * Copies an object's bytes from `offset` on into `target`. Returns the number of bytes copied, which is less than
   * `target.length` only at the end of the object, or `undefined` if the object does not exist. Without this method,
   * recovery holds each object in memory whole, so implement it if the store appends.
   */
  read?(name: string, offset: number, target: Uint8Array): Awaitable<number | undefined>;

  /** The names that start with `prefix`, sorted. */
  list(prefix: string): Awaitable<string[]>;

  /**
   * Does the operations in order; their number and size are within {@link Store.limits}. With `durable` it answers once
   * they, and all that was written before, would survive a crash of the program and of the machine as far as the store
   * can promise that; without, once they are handed over: then an append outlives the program, a put may be lost with it,
   * whole. Where the store appends, a durable write of nothing but appends leaves out what was put without being durable:
   * that becomes durable with a durable put or a sync. Throws {@link StorageError}.
   *
   * The bytes must stay as they are until it has answered. Writes are done in the order of their calls. Of those that are not
   * durable yet a crash of the machine may leave one without an earlier one, where both are of other objects. A write that
   * throws may have done a beginning of its operations, none where the store is atomic; an append that failed left no part.
   */
  write(operations: readonly Operation[], durable: boolean): Awaitable<void>;

  /**
   * Deletes all objects, durably and atomically, even if the store is full. Without this method, `wipe()` replaces the manifest and then
   * deletes the other objects. Implement it if the store is not {@link Store.atomic}, and cannot replace an object with a smaller one while it is full.
   */
  clear?(): Awaitable<void>;

  /** @internal Renames an object if it exists, durably and atomically, without space for a copy. It must not have been appended to. */
  rename?(from: string, to: string): Awaitable<void>;

  /**
   * Makes durable what was written so far. An object for which that failed, here or in a durable write, takes no append
   * any more and is no part of a later sync, until it is put anew or deleted: whoever wrote it writes elsewhere what it held.
   */
  sync(): Awaitable<void>;

  /**
   * Whether what was written is there still. Platforms that delete or close a store under its owner have this: it is opened again
   * where it can be. False says that it is empty now, and this owner's: the database writes its data again. To have it
   * start empty instead, call the listener of {@link Store.onEmptied} and return true. Throws {@link StorageTakenError} where another has it.
   */
  present?(): Promise<boolean>;

  /** @internal Whether the platform has lost the data, and {@link present} has yet to report that. */
  readonly needsRestore?: boolean;

  /** @internal Calls `restore` when the store finds by itself that it {@link needsRestore}, and again later if that rejects. */
  onDataLost?(restore: () => Promise<unknown>): void;

  /**
   * @internal Resolves when the writes that have ended are stored, or returns undefined if they already are. Only a store
   * in a page that is being left ends writes before that. Throws if they were rolled back.
   */
  confirm?(): Promise<void> | undefined;

  /** @internal Whether {@link confirm} would have to wait. */
  readonly hasUnconfirmed?: boolean;

  /** Gives the store back: once that is done another program can open it. */
  close(): Awaitable<void>;
}

/** Where a database is kept: what `open({ storage })` takes. Making one touches nothing; opening it does. */
export interface Storage {
  /** What it is, for messages. */
  readonly description: string;
  /**
   * Opens the store and claims it. One program at a time may write: where another has it open, either this throws
   * {@link StorageTakenError}, or the other's next write does (`takeOver`, which only those ask for who know that the
   * other is to go). With `discard`, a store that is permanently unreadable is emptied instead of refused: see {@link Store.discarded}.
   */
  open(options?: { takeOver?: boolean; discard?: boolean }): Awaitable<Store>;
  /** @internal Runs `open`, which opens a database on this storage, when it is its turn among those of this page. */
  enqueue?<T extends { readonly closed: boolean; close(): Promise<void> }>(open: () => Promise<T>): Promise<T>;
}

/** One that is open at once, where nothing has to be waited for. */
export interface InstantStorage extends Storage {
  open(options?: { takeOver?: boolean }): Store;
}
