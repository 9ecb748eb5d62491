// Performs the engine's requests on a store, one at a time, and reports their results.
//
// The engine decides what is written and when (src/persist/writer/schedule.rs). It also handles a failed write: it
// retries later, refuses new writes with MISCONF, and under `appendfsync always` fails the callers that were waiting
// (src/engine/host/store_requests.rs). This file only deals with the platforms' quirks: a store that the browser has closed,
// the slow timers of a hidden page, and promises that end with a Worker's request.
import { chance } from "../../engine/chance.js";
import type { Door } from "../../engine/door.js";
import { StorageError, StorageTakenError } from "../../errors/index.js";
import {
  ACTION_FLUSH,
  ACTION_HOLD_AND_WRITE_SOON,
  ACTION_NONE,
  ACTION_TICK,
  ACTION_WRITE_NOW,
  ERASE_NOTHING,
} from "../../generated/numbers.js";
import type { Awaitable, Operation, Store } from "../../storage/adapter.js";
import { soon } from "../../timing/timers.js";
import { erase } from "../erase.js";
import { inTime, isPromise, type Steps } from "../steps.js";
import { isOverQuota, messageOf } from "./errors.js";
import { reclaimSpace } from "./full-store.js";

/** The part of `Instance` that a store needs. */
export interface StoreOwner {
  readonly door: Door;
  readonly closed: boolean;
  /** Runs a function, and then sends the sessions' output and schedules the next tick. */
  work(work: () => void): void;
  tick(): void;
  /** Sets a timer that is cancelled when the owner closes. */
  later(work: () => void, ms: number): void;
  /** Schedules the next tick. */
  arrange(): void;
  /** Closes the connections that the engine has ended. */
  reap(): void;
}

/** One in so many snapshots lists a shared store, so that the engine finds the chunks that no manifest refers to. */
const SNAPSHOTS_PER_LISTING = 50;

/** The most slices of a snapshot that a hidden page encodes in a row. Each takes about a millisecond. */
const MAX_HIDDEN_SLICES = 64;

/** The most slices of one `flush()`. Nothing may keep a process from exiting. */
const MAX_FLUSHED_SLICES = 1_000_000;

const ignore = () => {};

export class StoreDriver {
  /** The error of the last write, if it failed. */
  error: unknown;
  /** The last error for a write that exceeded the quota. */
  quotaError: unknown;
  /** Increases whenever the store is emptied. A write of an earlier generation is never repeated. */
  generation = 0;
  /** While this is above zero, no request begins. */
  pauses = 0;
  isStopped = false;
  readonly #owner: StoreOwner;
  readonly #store: Store;
  readonly #onIdle: () => void;
  /** The asynchronous request in progress. */
  #pending: { result: Promise<unknown>; since: number; fail(error: unknown): void } | undefined;
  #isScheduled = false;
  #presence: Promise<boolean> | undefined;

  /** `onIdle` is called whenever the engine has no more requests. */
  constructor(owner: StoreOwner, store: Store, onIdle: () => void) {
    this.#owner = owner;
    this.#store = store;
    this.#onIdle = onIdle;
  }

  get isBusy(): boolean {
    return this.#pending !== undefined;
  }

  get isClosed(): boolean {
    return this.isStopped || this.#owner.closed;
  }

  /**
   * Takes the action that the engine chooses, which may be `known` from the command that has just run. `isReplying` says
   * that replies to connections are about to be sent.
   */
  act(isReplying: boolean, known?: number): void {
    if (this.#pending) this.#checkTimeout();
    if (isReplying) this.#store.verify?.();
    const { door } = this.#owner;
    let action = known ?? door.storeAction(isReplying);
    // The timers of a hidden page may fire only once a minute, so there each write leads to the next.
    for (let slices = MAX_HIDDEN_SLICES; action === ACTION_TICK && slices-- && this.#isIdleAndHidden();) {
      door.tick();
      action = door.storeAction(isReplying);
    }
    if (action === ACTION_NONE) return;
    if (action === ACTION_TICK) this.#owner.arrange();
    else if (action === ACTION_WRITE_NOW) this.run();
    else if (action === ACTION_FLUSH) {
      door.tick();
      this.flush();
    } else if (!this.#isScheduled && !this.#pending) this.#runSoon(action === ACTION_HOLD_AND_WRITE_SOON);
  }

  #isIdleAndHidden(): boolean {
    return !this.#pending && globalThis.document?.hidden;
  }

  #runSoon(holdsOutput: boolean): void {
    try {
      if (holdsOutput) this.#store.hold!();
    } catch {
      // Writing at once needs no hold, and reports what is wrong with the store.
      return this.run();
    }
    this.#isScheduled = true;
    soon(() => {
      this.#isScheduled = false;
      // Output that was held back in the meantime must be sent too.
      if (this.#store.hold) this.#owner.work(() => this.run());
      else this.run();
    });
  }

  /** Performs all due requests. With `mayBlock`, also those that wait for the store's background flushes. */
  run(mayBlock = false): void {
    if (this.#pending || this.pauses > 0 || this.isClosed) return;
    if (this.#store.reclaimer?.lacking) this.#reclaim();
    const next = () =>
      this.#owner.door.nextRequest(mayBlock ? 0 : (this.#store.flushing ?? 0), this.#store.acceptsViews);
    for (let request = next(); request; request = next()) {
      if (request.kind === "read") this.#read(request.names);
      else if (request.kind === "clear") this.#write(() => this.#clear());
      else this.#write(() => this.#send(request.operations, request.durable));
      if (this.#pending) return;
    }
    this.#onIdle();
  }

  /** Makes everything durable that a synchronous store can take. An asynchronous one only gets its next write. */
  flush(): void {
    if (this.isClosed) return;
    const owner = this.#owner;
    const run = () => owner.work(() => this.run(true));
    owner.door.requestDurable(ERASE_NOTHING);
    run();
    if (!this.#store.synchronous) return;
    for (let slices = 0; slices < MAX_FLUSHED_SLICES; slices++) {
      if (this.error !== undefined || owner.door.storeAction(false) === ACTION_NONE) return;
      owner.tick();
      run();
    }
  }

  /** Deletes everything in the store. The engine must have dropped its unwritten data. */
  erase(): Promise<void> {
    if (this.#store.synchronous) return inTime(this.#eraseOrRewrite());
    const attempt = () => inTime(erase(this.#store));
    // The write in progress must not land afterwards.
    const first = this.#pending?.result.then(attempt, attempt) ?? attempt();
    const erased = first.catch((error: unknown) => this.#retry(error, attempt));
    this.#await(erased, ignore, ignore);
    // Starts the log now, so that the next write needs only one transaction.
    this.#rewrite();
    return erased;
  }

  /** If the old data stays in the store, a snapshot must replace it before anything counts as durable. */
  *#eraseOrRewrite(): Steps<void> {
    try {
      yield* erase(this.#store);
    } catch (error) {
      if (!this.isClosed) this.#rewrite();
      throw error;
    }
  }

  /** Whether the store still has its data. If the platform has emptied it, everything is written again. */
  checkPresence(): Promise<boolean> {
    if (!this.#store.present) return Promise.resolve(true);
    return (this.#presence ??= this.#store
      .present()
      .then((isPresent) => {
        if (!isPresent && !this.isClosed) {
          this.generation++;
          this.#store.values?.clear();
          this.#owner.work(() => this.#rewrite());
        }
        return isPresent;
      })
      .finally(() => (this.#presence = undefined)));
  }

  #rewrite(): void {
    const { door } = this.#owner;
    door.rarely((engine) => engine.rewrite_store(door.now()));
  }

  #clear(): Awaitable<void> {
    // A synchronous clear() must not get a promise, because its result is needed at once.
    return this.#store.clear ? this.#store.clear() : inTime(erase(this.#store));
  }

  #send(operations: readonly Operation[], durable: boolean): Awaitable<void> {
    // The log and the snapshot must never refer to a value that a crash could lose.
    this.#store.values?.sync();
    return operations.length > 0 ? this.#store.write(operations, durable) : this.#store.sync();
  }

  #write(attempt: () => Awaitable<void>): void {
    let result: Awaitable<void>;
    try {
      result = attempt();
    } catch (error) {
      if (this.#store.reclaimer?.lacking) return this.#reclaim(attempt);
      this.#report(error ?? new StorageError("storage operation failed"));
      return void this.checkPresence().catch(ignore);
    }
    if (!isPromise(result)) return this.#report(undefined);
    const { generation } = this;
    const repeat = () => (generation === this.generation ? attempt() : undefined);
    this.#await(
      result.catch((error: unknown) => this.#retry(error, repeat)),
      () => this.#report(undefined),
      (error) => this.#report(error),
    );
  }

  #reclaim(failed?: () => unknown): void {
    reclaimSpace(this.#owner.door, this.#store, failed);
    if (failed) this.error = undefined;
  }

  /** Repeats a failed write once, if the platform may only have closed the store. */
  async #retry(error: unknown, attempt: () => Awaitable<void>): Promise<void> {
    if (!this.#store.present || error instanceof StorageTakenError) throw error;
    await this.checkPresence();
    await attempt();
  }

  #report(error: unknown): void {
    this.error = error;
    if (error === undefined) return this.#owner.door.wrote(undefined, false);
    const isFull = isOverQuota(error);
    if (isFull) this.quotaError = error;
    this.#owner.door.wrote(messageOf(error), isFull);
    this.#owner.reap();
  }

  #read(names: readonly string[]): void {
    const { door } = this.#owner;
    const listing = chance()[0]! % SNAPSHOTS_PER_LISTING === 0 ? this.#store.list("") : undefined;
    this.#await(
      Promise.all([listing, ...names.map((name) => this.#store.get(name))] as const),
      ([listed, first, second]) =>
        door.rarely((engine) => {
          if (listed) engine.store_was_listed(listed.join("\n"));
          engine.store_was_read(first, second !== undefined, undefined, door.now());
        }),
      (error) => door.rarely((engine) => engine.store_was_read(undefined, false, messageOf(error), door.now())),
    );
  }

  /** Makes `result` the request in progress, and continues with the next when it settles. A replaced one is ignored. */
  #await<T>(result: Promise<T>, onSuccess: (value: T) => void, onFailure: (error: unknown) => void): void {
    const finish = (report: () => void) => {
      if (this.#pending !== pending) return;
      this.#pending = undefined;
      if (this.isClosed) return;
      this.#owner.work(() => {
        report();
        this.run();
      });
    };
    const fail = (error: unknown) => finish(() => onFailure(error ?? new StorageError("storage operation failed")));
    const pending = (this.#pending = { result, since: Date.now(), fail });
    result.then((value) => finish(() => onSuccess(value)), fail);
  }

  /** A promise never settles if the Worker's request that created it has ended. */
  #checkTimeout(): void {
    const { writeTimeout = Infinity, description } = this.#store;
    if (Date.now() - this.#pending!.since > writeTimeout)
      this.#pending!.fail(new StorageError(`${description} did not respond within ${writeTimeout / 1000} s`));
  }
}
