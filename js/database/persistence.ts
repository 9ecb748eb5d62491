// Carries out the writes that the engine asks for, one after the other. It knows neither the format nor the platform.
import { chance } from "../engine/chance.js";
import type { Door } from "../engine/door.js";
import type { Recovered } from "../engine/recovered.js";
import { WANT_ASKED, WANT_BEGIN, WANT_FAILS, WANT_HOLD, WANT_TICK, WANT_WRITE } from "../generated/numbers.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import { later, soon } from "../engine/timers.js";
import type { Awaitable, Store } from "../storage/adapter.js";
import { erase } from "./erase.js";
import { inTime, isPromise } from "./steps.js";

/** What is kept: see `Instance`. */
export interface Kept {
  readonly door: Door;
  readonly closed: boolean;
  persistence: Persistence | undefined;
  work(work: () => void): void;
  tick(): void;
  arrange(): void;
  reap(): void;
}

/** The argument of `onCleared`. */
export interface Cleared {
  /** `"deleted"`: the store was deleted while it was open. `"wiped"`: `wipe()` was called. `"unreadable"`: `recover: "empty"` discarded the store. */
  reason: "deleted" | "wiped" | "unreadable";
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

const ignore = () => {};

const isOverQuota = (error: unknown): boolean => ((error as Error | undefined)?.cause as Error | undefined)?.name === "QuotaExceededError";

/** Somebody who waits until all up to a goal is durable. */
interface Waiter {
  goal: number;
  resolve(after: void | Promise<void>): void;
  reject(error: unknown): void;
}

/** After how many milliseconds a timer of a few did not ring and will not. */
const UNATTENDED = 2_000;

/** Of so many snapshots in a store that others write to, one lists what is there to find what is nobody's. */
const TIDY = 50;

/** The most slices of a snapshot that a hidden page takes in a row. Each is about a millisecond's work. */
const HIDDEN_SLICES = 64;

/** Keeps one database in one store. */
export class Persistence {
  readonly store: Store;
  readonly recovered: Recovered;
  /** Called as soon as memory was emptied by a deletion or a wipe. `done` resolves when the store is empty too. */
  onEmptied: ((done: Promise<void>, reason?: Cleared["reason"]) => void) | undefined;
  /** Called when it ends. */
  onEnd: (() => void) | undefined;
  readonly #instance: Kept;
  readonly #door: Door;
  readonly #onCleared: ((event: Cleared) => void) | undefined;
  #waiters: Waiter[] = [];
  /** A write is under way, or one is arranged for. */
  #isBusy = false;
  #isArranged = false;
  /** When somebody last saw to it that time passes; 0 when nobody does. */
  #attendedAt = 0;
  /** What is under way: its number, when it began, and what its failure means. */
  #turn = 0;
  #pending: Promise<unknown> | undefined;
  #begunAt = 0;
  #fail: (error: unknown) => void = ignore;
  /** The last deletion or wipe. */
  #emptying: Promise<void> | undefined;
  /** Nothing is written while a deletion or wipe waits for a script, or during {@link together}. */
  #postponed = 0;
  #isClosed = false;
  #closing: Promise<void> | undefined;
  /** What the store said last, while it fails. */
  #error: unknown;
  /** The last error for a write that exceeded the quota. */
  #quotaError: unknown;

  constructor(instance: Kept, store: Store, recovered: Recovered, onCleared?: (event: Cleared) => void) {
    this.#onCleared = onCleared;
    this.#instance = instance;
    this.#door = instance.door;
    this.store = store;
    this.recovered = recovered;
    store.onEmptied?.((done) => this.#isOver || this.#empty("deleted", done).catch(ignore));
    if (store.savePoints) this.#door.rarely((engine) => engine.expect_browser_store());
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#instance.closed;
  }

  /** Empties memory, and erases the store unless `deleted` says that it is gone. Writes that are not stored yet are dropped with the rest. */
  async #empty(reason: Cleared["reason"], deleted?: Promise<void>): Promise<void> {
    this.#emptied++;
    // A Durable Object's deleteAll() leaves the function libraries loaded.
    while (!this.#door.rarely((engine) => engine.clear_store(!deleted || !!this.store.present))) {
      // A script is running.
      this.#postponed++;
      await new Promise<void>((resume) => later(resume, 1));
      this.#postponed--;
    }
    this.#error = undefined;
    const done = deleted ?? this.#erase();
    this.#emptying = done.catch(ignore);
    done.then(() => this.#onCleared?.({ reason }), ignore);
    // Their writes are settled once the store is empty.
    for (const waiter of this.#waiters.splice(0)) done.then(waiter.resolve, waiter.reject);
    this.#instance.work(ignore);
    this.onEmptied?.(done, reason);
    await done;
  }

  #erase(): Promise<void> {
    const attempt = () => inTime(erase(this.store));
    if (this.store.synchronous) return attempt();
    // The write in progress must not land afterwards.
    const erased = (this.#isBusy ? this.#pending!.then(attempt, attempt) : attempt()).catch((error: unknown) => this.#again(error, attempt));
    this.#later(erased, ignore, ignore);
    // Starts the log now, so that the next write needs only one transaction.
    this.#renew();
    return erased;
  }

  /** Empties the store, but not memory. */
  #clear(): Awaitable<void> {
    return this.store.clear ? this.store.clear() : inTime(erase(this.store));
  }

  #renew(): void {
    this.#door.rarely((engine) => engine.renew_store(this.#door.now()));
  }

  /** Empties memory at once, and resolves when the store is empty too. Later writes are stored after that. */
  wipe(): Promise<void> {
    return this.#empty("wiped");
  }

  /** Whether something is not durable yet that `appendfsync always` promises to be when it is acknowledged. */
  get holds(): boolean {
    return (this.#door.storage() & WANT_HOLD) !== 0;
  }

  /** Whether replies of connections must wait for the store. While it fails they need not: nothing new is promised then. */
  get holdsReplies(): boolean {
    return (this.#door.storage() & (WANT_HOLD | WANT_FAILS)) === WANT_HOLD;
  }

  /**
   * Waits until a session's reply may be given under `appendfsync always`; undefined where that is at once. Rejects where `owes` says that
   * the session changed what cannot be made durable. One that only read waits, too, for what it may have seen, but not for a store that fails.
   */
  acknowledged(owes: boolean): Promise<void> | undefined {
    if (!this.holds) return undefined;
    const durable = this.written();
    return owes ? durable : durable.catch(ignore);
  }

  /** Throws where the last command of a session changed what the store, which answers at once, could not take. */
  checkAcknowledged(session: number): void {
    const error = this.#error ?? this.#whyIncomplete();
    if (error !== undefined && this.store.synchronous && this.#door.owes(session)) throw this.#failure(error);
  }

  /** The store's error while memory has writes that exceeded the quota. Later deletions may be stored all the same. */
  #whyIncomplete(): unknown {
    if (this.#quotaError === undefined || this.#isOver) return undefined;
    return this.#door.rarely((engine) => engine.lacks_writes()) ? this.#quotaError : undefined;
  }

  /** The error for those who wait, with what the store said last as its cause. */
  #failure(error: unknown): StorageError {
    const [text, { description }] = [messageOf(error), this.store];
    const message = text.startsWith(description) ? text : `${description}: ${text}`;
    return this.#error instanceof StorageTakenError ? new StorageTakenError(message, this.#error) : new StorageError(message, this.#error ?? this.#quotaError);
  }

  /**
   * Comes after whatever may have changed data. Writes at once where replies wait for it, or are about to be sent
   * (`replies`) and the store answers at once, so that a program that is killed has written what it said; else at the end
   * of this stretch.
   */
  after(replies = false): void {
    if (this.#isBusy) this.#forgetLate();
    let want = this.#door.storage();
    if (want === 0) return;
    // The timers of a hidden page may fire only once a minute, so there each write leads to the next.
    for (let slices = HIDDEN_SLICES; slices-- && !this.#isBusy && (want & (WANT_TICK | WANT_WRITE)) === WANT_TICK && globalThis.document?.hidden; want = this.#door.storage()) this.#door.tick();
    if (want & WANT_BEGIN && this.store.synchronous) {
      // The first tick begins the snapshot that goes before a log.
      this.#door.tick();
      this.flush();
      return;
    }
    if (want & WANT_TICK) this.#instance.arrange();
    if (this.#isBusy || !(want & WANT_WRITE)) return;
    const mayHold = (want & WANT_ASKED) === 0 && this.store.hold !== undefined;
    if (replies ? want & (WANT_HOLD | WANT_ASKED) || this.store.synchronous : want & WANT_ASKED || (want & WANT_HOLD && !mayHold)) this.pump();
    else if (!this.#isArranged) {
      if (want & WANT_HOLD && !this.#hold()) return;
      this.#isArranged = true;
      soon(() => {
        this.#isArranged = false;
        // Also hands out what was held back meanwhile.
        if (this.store.hold) this.#instance.work(() => this.pump());
        else this.pump();
      });
    }
  }

  /** Whether the store holds back what is sent until what is written by the end of this stretch is durable; else all is written now. */
  #hold(): boolean {
    try {
      this.store.hold!();
      return true;
    } catch {
      // Writing says what is wrong.
      this.pump();
      return false;
    }
  }

  /** Carries out what is due; unless there is `hurry` not what would hold the thread until the store has flushed what it flushes beside it. */
  pump(hurry = false): void {
    if (this.#isBusy || this.#postponed || this.#isOver) return;
    const looks = this.store.eventual ? this.#door.rarely((engine) => engine.store_looks()) : undefined;
    if (looks !== undefined) {
      this.#look(looks.split("\n"));
      return;
    }
    const next = () => this.#door.nextWrite(hurry ? 0 : (this.store.flushing ?? 0));
    for (let write = next(); write; write = next()) {
      const [operations, durable] = write;
      const attempt = () => (operations === "clear" ? this.#clear() : operations.length > 0 ? this.store.write(operations, durable) : this.store.sync());
      let written: Awaitable<void>;
      try {
        written = attempt();
      } catch (error) {
        this.#wrote(error ?? new StorageError("storage operation failed"));
        void this.#isPresent().catch(ignore);
        continue;
      }
      if (isPromise(written)) {
        // Once the store was emptied, this write is obsolete.
        const emptied = this.#emptied;
        this.#later(written.catch((error: unknown) => this.#again(error, () => (emptied === this.#emptied ? attempt() : undefined))), () => this.#wrote(undefined), (error) => this.#wrote(error));
        return;
      }
      this.#wrote(undefined);
    }
    if (this.#whyIncomplete() !== undefined) this.#instance.reap();
    this.#instance.arrange();
    this.#settle();
    this.#attend();
  }

  /** Runs work, and starts no write before it has finished, so that its changes are stored together. */
  together<T>(work: () => T): T {
    this.#postponed++;
    try {
      return work();
    } finally {
      this.#postponed--;
      if (!this.#isOver) this.after();
    }
  }

  /** Whether the store still has what was written. Where the platform has emptied it, all is written again. */
  #isPresent(): Promise<boolean> {
    if (!this.store.present) return Promise.resolve(true);
    return (this.#presence ??= this.store
      .present()
      .then((is) => {
        if (!is && !this.#isOver) {
          this.#emptied++;
          this.#instance.work(() => this.#renew());
        }
        return is;
      })
      .finally(() => (this.#presence = undefined)));
  }

  #presence: Promise<boolean> | undefined;
  /** How often the store was emptied. */
  #emptied = 0;

  /** What follows a write that failed: it is done once more where the store was only closed. */
  async #again(error: unknown, attempt: () => Awaitable<void>): Promise<void> {
    if (!this.store.present || error instanceof StorageTakenError) throw error;
    await this.#isPresent();
    await attempt();
  }

  #wrote(error: unknown): void {
    this.#error = error;
    if (isOverQuota(error)) {
      this.#quotaError = error;
      this.#door.rarely((engine) => engine.exceeded_quota(messageOf(error), this.#door.now()));
    } else this.#door.wrote(error === undefined ? undefined : messageOf(error));
    if (error !== undefined) this.#instance.reap();
  }

  /** Goes on when the store has answered. */
  #later<T>(answer: Promise<T>, done: (value: T) => void, fail: (error: unknown) => void): void {
    const turn = ++this.#turn;
    const finish = (settle: () => void) => {
      if (turn !== this.#turn) return;
      this.#isBusy = false;
      if (this.#isOver) return;
      this.#instance.work(() => {
        settle();
        this.pump();
      });
    };
    this.#isBusy = true;
    this.#pending = answer;
    this.#begunAt = Date.now();
    this.#fail = (error) => finish(() => fail(error));
    answer.then(
      (value) => finish(() => done(value)),
      (error: unknown) => finish(() => fail(error ?? new StorageError("storage operation failed"))),
    );
  }

  /** What is under way may have been begun by a request that is gone: then nobody will hear of it. */
  #forgetLate(): void {
    const { writeTimeout = this.store.patience ?? Infinity, description } = this.store;
    if (Date.now() - this.#begunAt <= writeTimeout) return;
    this.#fail(new StorageError(`${description} did not respond within ${writeTimeout / 1000} s`));
  }

  /** Reads what is in a store that others write to before a snapshot goes there. */
  #look(names: readonly string[]): void {
    const { store } = this;
    const answer = (bytes: Uint8Array | undefined, isThere: boolean, error?: string) =>
      this.#door.rarely((engine) => engine.store_looked(bytes, isThere, error, this.#door.now()));
    const isToTidy = chance()[0]! % TIDY === 0;
    this.#later(
      Promise.all([isToTidy ? store.list("") : undefined, ...names.map((name) => store.get(name))] as const),
      ([listed, manifest, missing]) => {
        if (listed) this.#door.rarely((engine) => engine.tidy_store(listed.join("\n")));
        answer(manifest, missing !== undefined);
      },
      (error) => answer(undefined, false, messageOf(error)),
    );
  }

  /** Ends the waits of those who have what they wait for. */
  #settle(): void {
    if (this.#waiters.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => {
      try {
        if (!this.#door.isDurable(waiter.goal)) return true;
        waiter.resolve(this.store.confirm?.());
      } catch (error) {
        waiter.reject(this.#failure(error));
      }
      return false;
    });
  }

  /**
   * Resolves when all that was done so far was written durably; rejects with a {@link StorageError} when the store fails.
   * If the store declares save points, `erasing` also waits until flushed data has left it, or all deleted data.
   */
  written(erasing?: "flushed" | "all"): Promise<void> {
    const door = this.#door;
    return new Promise((resolve, reject) => {
      const goal = erasing && this.store.savePoints ? door.rarely((engine) => engine.request_compacted(door.now(), erasing === "all")) : door.requestDurable();
      this.#waiters.push({ goal, resolve, reject });
      this.#instance.work(() => this.pump());
      // A browser always finishes the write in progress, and pump() then attends to the rest. A timer would only slow it down.
      if (!this.#isBusy || !this.store.savePoints) this.#attend();
    });
  }

  /** The same, and makes sure that the platform has not taken it away since. */
  async durable(): Promise<void> {
    const emptied = this.#emptied;
    const failed = await this.written("flushed").then(() => undefined, (error: unknown) => [error]);
    await this.#emptying;
    // A store that failed may have been opened again.
    if (!this.#isClosed) await this.#isPresent();
    if (emptied !== this.#emptied) return this.durable();
    if (failed) throw failed[0];
  }

  /** While somebody waits, time passes: snapshots are taken in slices, and the program stays for the end. */
  #attend(): void {
    const now = Date.now();
    // The timers of a Worker's request end with it.
    if (Math.abs(now - this.#attendedAt) < UNATTENDED || this.#waiters.length === 0 || this.#isClosed) return;
    this.#attendedAt = now;
    later(() => {
      this.#attendedAt = 0;
      if (!this.#isOver) this.#instance.tick();
      this.#settle();
      this.#attend();
    }, 1);
  }

  /**
   * What a program does that may be ended at any time: makes all durable that can be without waiting, and asks for the
   * rest. With a synchronous store all of it is when this returns.
   */
  flush(): void {
    if (this.#isOver) return;
    this.#door.requestDurable();
    this.#instance.work(() => this.pump(true));
    if (!this.store.synchronous) return;
    // A snapshot is taken in slices, which time asks for. Bounded, since nothing must keep a program from its end.
    for (let slices = 0; slices < 1_000_000 && this.#error === undefined && this.#door.storage() & (WANT_WRITE | WANT_TICK); slices++) {
      this.#instance.tick();
      this.#instance.work(() => this.pump(true));
    }
  }

  /** {@link flush}, and also for each write until the end of this task, such as those of later event listeners. */
  flushEagerly(): void {
    const setEager = (isEager: boolean) => this.#isOver || this.#door.rarely((engine) => engine.set_eager(isEager));
    setEager(true);
    later(() => setEager(false), 0);
    this.flush();
  }

  /** Makes durable what is to outlive the program: where there is a log, or a snapshot is to be written at its end. */
  async settle(): Promise<void> {
    if (!this.#instance.closed && (this.#door.logs() || this.#door.savesAtEnd())) await this.durable();
  }

  /** Makes all durable, and gives the store back; once it resolves the store is free. The engine stays as it is. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  /** Removes the log and deleted values from a browser store that is about to be closed. If that fails, the next open does it. */
  async compact(): Promise<void> {
    if (this.store.savePoints && !this.#isOver && this.#door.savesAtEnd()) await this.written("all").catch(ignore);
  }

  async #close(): Promise<void> {
    try {
      if (!this.#isOver) {
        await this.settle();
        await this.#emptying;
        await this.compact();
      }
    } finally {
      this.abandon();
      await this.store.close();
    }
  }

  /** The engine is gone: nothing more can be written. */
  abandon(): void {
    this.#isClosed = true;
    this.onEnd?.();
    this.onEnd = undefined;
    for (const waiter of this.#waiters.splice(0)) waiter.reject(new StorageError("the database was closed before all writes were persisted"));
  }
}
