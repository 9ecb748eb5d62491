// A database's open store, as clients and servers use it: waiting for durability, wiping and closing.
import type { Door } from "../../engine/door.js";
import type { Recovered } from "../../engine/recovered.js";
import { StorageError, StorageTakenError } from "../../errors/index.js";
import { ERASE_ALL, ERASE_FLUSHED, ERASE_NOTHING, REPLIES_FREE, REPLIES_HELD } from "../../generated/numbers.js";
import type { Store } from "../../storage/adapter.js";
import { realSleep } from "../../timing/timers.js";
import { StoreDriver, type StoreOwner } from "./driver.js";
import { DurabilityWaiters } from "./durability.js";
import { messageOf } from "./errors.js";

/** The argument of `onCleared`. */
export interface Cleared {
  /** `"deleted"`: the store was deleted while it was open. `"wiped"`: `wipe()` was called. `"unreadable"`: `recover: "empty"` discarded the store. */
  reason: "deleted" | "wiped" | "unreadable";
}

/** Adapters that were written before {@link Store.inBrowser} existed got its effects by declaring save points. */
export const isInBrowser = (store: Store): boolean => store.inBrowser ?? Boolean(store.savePoints);

const ignore = () => {};

export class AttachedStore {
  readonly store: Store;
  readonly recovered: Recovered;
  /** Called as soon as memory was emptied by a deletion or a wipe. `done` resolves when the store is empty too. */
  onEmptied: ((done: Promise<void>, reason?: Cleared["reason"]) => void) | undefined;
  /** Called once, when nothing more can be written. */
  onEnd: (() => void) | undefined;
  readonly #owner: StoreOwner;
  readonly #door: Door;
  readonly #driver: StoreDriver;
  readonly #waiters: DurabilityWaiters;
  readonly #onCleared: ((event: Cleared) => void) | undefined;
  /** The last deletion or wipe. */
  #emptying: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  constructor(owner: StoreOwner, store: Store, recovered: Recovered, onCleared?: (event: Cleared) => void) {
    this.store = store;
    this.recovered = recovered;
    this.#owner = owner;
    this.#door = owner.door;
    this.#onCleared = onCleared;
    this.#driver = new StoreDriver(owner, store, () => this.#onIdle());
    this.#waiters = new DurabilityWaiters(owner.door, {
      tick: () => this.#driver.isClosed || owner.tick(),
      confirm: () => store.confirm?.(),
      failure: (error) => this.#failure(error),
    });
    store.onEmptied?.((done) => this.#driver.isClosed || this.#empty("deleted", done).catch(ignore));
    store.onRolledBack?.((why) => this.#driver.isClosed || this.#door.rarely((engine) => engine.refuse_writes(why)));
    store.onDataLost?.(() => this.#driver.checkPresence());
  }

  /** Must follow every call that may have changed data. See {@link StoreDriver.act}. */
  after(isReplying = false, action?: number): void {
    this.#driver.act(isReplying, action);
  }

  /** Performs the writes that are due. */
  pump(): void {
    this.#driver.run();
  }

  #onIdle(): void {
    if (this.#whyIncomplete() !== undefined) this.#owner.reap();
    this.#owner.arrange();
    this.#waiters.settle();
    this.#waiters.keepTicking();
  }

  /** Runs work, and starts no write before it has finished, so that its changes are stored together. */
  together<T>(work: () => T): T {
    this.#driver.pauses++;
    try {
      return work();
    } finally {
      this.#driver.pauses--;
      if (!this.#driver.isClosed) this.after();
    }
  }

  /** Whether a write is not durable yet, although `appendfsync always` promises that for its reply. */
  get holds(): boolean {
    return this.#door.replies() !== REPLIES_FREE;
  }

  /** Whether the replies of connections must wait for the store. While it fails, they need not. */
  get holdsReplies(): boolean {
    return this.#door.replies() === REPLIES_HELD;
  }

  /**
   * Waits until a reply may be given under `appendfsync always`, or returns undefined if it may be now. A reader waits too,
   * because it may have seen the writes of others, but only a caller that `hasWritten` gets the store's error.
   */
  acknowledged(hasWritten: boolean): Promise<void> | undefined {
    if (!this.holds) return undefined;
    const written = this.#written(ERASE_NOTHING);
    return hasWritten ? written : written.catch(ignore);
  }

  /** Throws if a synchronous store has failed to take the changes of a session's last command. */
  checkAcknowledged(session: number): void {
    if (!this.store.synchronous) return;
    const error = this.#driver.error ?? this.#whyIncomplete();
    if (error !== undefined && this.#door.owes(session)) throw this.#failure(error);
  }

  /** The store's error while memory has writes that exceeded the quota. Later deletions may be stored all the same. */
  #whyIncomplete(): unknown {
    const { quotaError } = this.#driver;
    if (quotaError === undefined || this.#driver.isClosed) return undefined;
    return this.#door.rarely((engine) => engine.lacks_writes()) ? quotaError : undefined;
  }

  /** The error for a caller. Its message names the store once, and its cause is the store's last error. */
  #failure(error: unknown): StorageError {
    const [text, { description }] = [messageOf(error), this.store];
    const message = text.startsWith(description) ? text : `${description}: ${text}`;
    const cause = this.#driver.error ?? this.#driver.quotaError;
    return cause instanceof StorageTakenError
      ? new StorageTakenError(message, cause)
      : new StorageError(message, cause);
  }

  /** Resolves when every change so far is durable. `erasing` is one of the `ERASE_` constants. */
  #written(erasing: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.add({ goal: this.#door.requestDurable(erasing), resolve, reject });
      this.#owner.work(() => this.#driver.run());
      // In a Durable Object's transaction() or blockConcurrencyWhile(), a timer may not fire until that has ended.
      if (this.store.hold && this.#waiters.isWaiting) this.flush();
      // A browser always finishes the write in progress, which starts the ticks. A timer now would only slow it down.
      if (!this.#driver.isBusy || !isInBrowser(this.store)) this.#waiters.keepTicking();
    });
  }

  /** Resolves when every change so far is durable, and the platform has not deleted the store since. */
  async durable(): Promise<void> {
    const { generation } = this.#driver;
    const failure = await this.#written(ERASE_FLUSHED).then(ignore, (error: unknown) => ({ error }));
    await this.#emptying;
    // A store that failed may have been opened again.
    if (!this.#driver.isStopped) await this.#driver.checkPresence();
    if (generation !== this.#driver.generation) return this.durable();
    if (failure) throw failure.error;
  }

  /** Stores as much as possible without waiting, for a host that may be terminated. A synchronous store gets everything. */
  flush(): void {
    this.#driver.flush();
  }

  /** {@link flush}, and also for each write until the end of this task, such as those of later event listeners. */
  flushEagerly(): void {
    const setEager = (isEager: boolean) =>
      this.#driver.isClosed || this.#door.rarely((engine) => engine.set_eager(isEager));
    setEager(true);
    this.#owner.later(() => setEager(false), 0);
    this.flush();
  }

  /** Empties memory at once, and resolves when the store is empty too. Later writes are stored after that. */
  wipe(): Promise<void> {
    return this.#empty("wiped");
  }

  /** Empties memory, including unwritten changes, and erases the store unless it is being `deleted` already. */
  async #empty(reason: Cleared["reason"], deleted?: Promise<void>): Promise<void> {
    const driver = this.#driver;
    driver.generation++;
    // A Durable Object's deleteAll() leaves the function libraries loaded.
    while (!this.#door.rarely((engine) => engine.clear_store(!deleted || !!this.store.present))) {
      // A script is running.
      driver.pauses++;
      await realSleep(1);
      driver.pauses--;
    }
    driver.error = undefined;
    // A directory that was deleted leaves an index of its values behind.
    if (deleted && this.store.present) this.store.values?.clear();
    const done = deleted ?? driver.erase();
    this.#emptying = done.catch(ignore);
    done.then(() => this.#onCleared?.({ reason }), ignore);
    // The writes of these callers are settled once the store is empty.
    for (const waiter of this.#waiters.takeAll()) done.then(waiter.resolve, waiter.reject);
    this.#owner.work(ignore);
    this.onEmptied?.(done, reason);
    await done;
  }

  /** Waits until everything is durable, if there is a log or the configuration asks for a snapshot at shutdown. */
  async settle(): Promise<void> {
    if (!this.#owner.closed && (this.#door.logs() || this.#door.savesAtEnd())) await this.durable();
  }

  /** Removes the log and deleted values from a browser store that is about to be closed. If that fails, the next open does it. */
  async compact(): Promise<void> {
    if (isInBrowser(this.store) && !this.#driver.isClosed && this.#door.savesAtEnd())
      await this.#written(ERASE_ALL).catch(ignore);
  }

  /** Makes everything durable and releases the store. The engine stays open. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    try {
      if (!this.#driver.isClosed) {
        await this.settle();
        await this.#emptying;
        await this.compact();
      }
    } finally {
      this.abandon();
      await this.store.close();
    }
  }

  /** Stops writing, and rejects the callers that still wait. */
  abandon(): void {
    this.#driver.isStopped = true;
    this.onEnd?.();
    this.onEnd = undefined;
    this.#waiters.stop();
  }
}
