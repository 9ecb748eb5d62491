// The callers that wait until their writes are durable.
import type { Door } from "../../engine/door.js";
import { StorageError } from "../../errors/index.js";
import { realTimer } from "../../timing/timers.js";

/** A 1 ms timer that has not fired after this long never will, because its Worker's request has ended. */
const LOST_TIMER_MS = 2_000;

interface Waiter {
  /** The engine's description of the state to wait for. */
  readonly goal: number;
  resolve(confirmed: void | Promise<void>): void;
  reject(error: unknown): void;
}

/** How waits end. */
export interface WaitHooks {
  tick(): void;
  /** Returns a further promise to wait for after a goal has been reached. */
  confirm(): Promise<void> | undefined;
  /** Turns the engine's error into that for the caller. */
  failure(error: unknown): Error;
}

export class DurabilityWaiters {
  readonly #door: Door;
  readonly #hooks: WaitHooks;
  #waiters: Waiter[] = [];
  /** When the pending timer was set, or 0. */
  #timerSetAt = 0;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(door: Door, hooks: WaitHooks) {
    this.#door = door;
    this.#hooks = hooks;
  }

  get isWaiting(): boolean {
    return this.#waiters.length > 0;
  }

  add(waiter: Waiter): void {
    this.#waiters.push(waiter);
  }

  /** Removes all waiters, for the caller to settle. */
  takeAll(): Waiter[] {
    return this.#waiters.splice(0);
  }

  /** Rejects all waiters, cancels the pending timer and sets no more. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    for (const waiter of this.takeAll())
      waiter.reject(new StorageError("the database was closed before all writes were persisted"));
  }

  /** Settles the waits whose goal has been reached or has failed. */
  settle(): void {
    if (this.#waiters.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => {
      try {
        if (!this.#door.isDurable(waiter.goal)) return true;
        waiter.resolve(this.#hooks.confirm());
      } catch (error) {
        waiter.reject(this.#hooks.failure(error));
      }
      return false;
    });
  }

  /** Ticks the engine for as long as anyone waits. Unlike the usual timer, this one keeps the process alive. */
  keepTicking(): void {
    if (this.#waiters.length === 0 || this.#isStopped) return;
    const now = Date.now();
    if (Math.abs(now - this.#timerSetAt) < LOST_TIMER_MS) return;
    this.#timerSetAt = now;
    // A timer that seems lost may still be pending, if the clock has jumped.
    this.#cancelTimer?.();
    this.#cancelTimer = realTimer(() => {
      this.#cancelTimer = undefined;
      this.#timerSetAt = 0;
      this.#hooks.tick();
      this.settle();
      this.keepTicking();
    }, 1);
  }
}
