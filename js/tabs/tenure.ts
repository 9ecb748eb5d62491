// Keeps a leader that was frozen or blocked from answering before it knows that it has not been replaced.
import type { Locks } from "./locks.js";
import { LEASE } from "./protocol.js";

export class Tenure {
  readonly #locks: Locks;
  readonly #onLost: (keepsLock: boolean) => void;
  /** A tab that has claimed to lead more recently. */
  #rival: string | undefined;
  #activeAt = performance.now();
  /** The work that waits while the lock is being checked. */
  #waiting: (() => void)[] | undefined;
  #isOver = false;

  constructor(locks: Locks, onLost: (keepsLock: boolean) => void) {
    this.#locks = locks;
    this.#onLost = onLost;
  }

  /** Runs work at once, unless this tab has been inactive for long enough to have been replaced. */
  enter(work: () => void): void {
    const now = performance.now();
    const gap = now - this.#activeAt;
    this.#activeAt = now;
    if (this.#waiting) this.#waiting.push(work);
    else if (gap > LEASE && !this.#isOver) {
      this.#waiting = [work];
      void this.#check();
    } else work();
  }

  /** Notes that the store has just been read, which shows that this tab is running. */
  refresh(): void {
    this.#activeAt = performance.now();
  }

  /** Checks the lock now, because another tab says that it leads. `rival` is its ID, if its claim is the later one. */
  doubt(rival?: string): void {
    this.#rival = rival ?? this.#rival;
    this.#activeAt = -Infinity;
    this.enter(() => {});
  }

  /** Stops checking, and runs the waiting work. That must find out for itself whether it may still reply. */
  end(): void {
    this.#isOver = true;
    this.#runWaiting();
  }

  async #check(mayRepeat = true): Promise<void> {
    const askedAt = performance.now();
    const hasLead = await this.#locks.hasLead();
    if (this.#isOver) return;
    if (!hasLead) return this.#onLost(false);
    // The answer may have waited while this tab was frozen, and so predate a takeover.
    if (mayRepeat && performance.now() - askedAt > LEASE) return this.#check(false);
    const rival = this.#rival;
    if (rival !== undefined) {
      const isForeign = await this.#locks.isForeign(rival);
      if (this.#isOver) return;
      if (isForeign) return this.#onLost(true);
      if (this.#rival === rival) this.#rival = undefined;
      return this.#check();
    }
    this.refresh();
    this.#runWaiting();
  }

  #runWaiting(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const work of waiting) {
      try {
        work();
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
