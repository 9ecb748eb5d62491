// Keeps the followers' read caches consistent. A follower serves cached replies only while it holds a lease, and the
// leader runs no write while a lease is out: it revokes them, and waits until each is released or has expired.
//
// The engine's invalidations precede the reply that starts a follower's next lease, so a cached reply is never older
// than the latest write. See `lease.ts` for the follower's side.
import { afterUnthrottled } from "../timing/unthrottled.js";
import { READ_LEASE_MS } from "./protocol.js";

/** Browsers round `performance.now()`, and each tab has its own. */
const CLOCK_MARGIN_MS = 5;

export interface LeaseHolder {
  /** Asks the holder to release its lease. */
  revoke(): void;
}

/** Admits work to the leader's engine, in the order of arrival. */
export class Gate {
  readonly #enter: (work: () => void) => void;
  readonly #leases = new Map<LeaseHolder, { expiresAt: number; isRevoked: boolean }>();
  readonly #queue: { work: () => void; mayWrite: boolean }[] = [];
  #isPaused = false;
  #isBypassed = false;
  #hasTimer = false;

  /** `enter` runs work once it is certain that this tab is still the leader. */
  constructor(enter: (work: () => void) => void) {
    this.#enter = enter;
  }

  /** `since` must not be earlier than the holder's request. */
  grant(holder: LeaseHolder, since = performance.now()): void {
    this.#leases.set(holder, { expiresAt: since + READ_LEASE_MS + CLOCK_MARGIN_MS, isRevoked: false });
  }

  release(holder: LeaseHolder): void {
    if (this.#leases.delete(holder)) this.#advance();
  }

  /** Runs work now if possible. */
  admit(mayWrite: boolean, work: () => void): void {
    if (this.#queue.length === 0 && this.#isOpen(mayWrite)) work();
    else this.#queue.push({ work, mayWrite });
  }

  /** Admits work as a write, and nothing else until it has finished. It must not reject. */
  admitAlone(work: () => Promise<void>): void {
    this.admit(true, () => {
      this.#isPaused = true;
      void work().finally(() => {
        this.#isPaused = false;
        this.#enter(() => this.#advance());
      });
    });
  }

  /** Runs all work from now on at once, including the work that is waiting. For a leader that serves no other tab any more. */
  bypass(): void {
    this.#isBypassed = true;
    this.#advance();
  }

  #advance(): void {
    try {
      while (this.#queue[0] && this.#isOpen(this.#queue[0].mayWrite)) this.#queue.shift()!.work();
    } catch (error) {
      queueMicrotask(() => this.#advance());
      throw error;
    }
  }

  /** Also revokes the leases that are in the way. */
  #isOpen(mayWrite: boolean): boolean {
    if (this.#isBypassed) return true;
    if (this.#isPaused) return false;
    if (!mayWrite || this.#leases.size === 0) return true;
    const now = performance.now();
    let wait = Infinity;
    for (const [holder, lease] of this.#leases) {
      if (lease.expiresAt <= now) {
        this.#leases.delete(holder);
        continue;
      }
      wait = Math.min(wait, lease.expiresAt - now);
      if (!lease.isRevoked) holder.revoke();
      lease.isRevoked = true;
    }
    if (wait === Infinity) return true;
    this.#advanceAfter(wait);
    return false;
  }

  #advanceAfter(ms: number): void {
    if (this.#hasTimer) return;
    this.#hasTimer = true;
    afterUnthrottled(Math.ceil(ms), () => {
      this.#hasTimer = false;
      if (this.#queue.length > 0) this.#enter(() => this.#advance());
    });
  }
}
