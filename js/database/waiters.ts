// Serves the Worker requests that wait for a key, the store or a message. A request can end silently, and an element
// popped for it would be lost. So each waiter polls with a timer of its own request, and is served at once only while
// that request runs.
import { doublingDelay } from "../timing/backoff.js";
import { timer } from "../timing/timers.js";
import type { Connection, Instance } from "./instance.js";
import { border } from "./requests.js";

/** A caller that waits in a Worker request. */
export interface Waiter {
  /** Its session, whose blocked command is retried at each poll. */
  connection?: Connection | undefined;
  /** Checks for a reply or a message. */
  look?: () => void;
  /** Called when the request is assumed to have ended. */
  lost: () => void;
}

/**
 * The longest interval between two polls, and the time without a poll after which a request is assumed to have ended.
 */
const MAX_POLL_MS = 50;
const REQUEST_TIMEOUT_MS = 30_000;

class Waiters {
  readonly #instance: Instance;
  readonly #all = new Map<Waiter, { isHere: () => boolean; seen: number }>();
  #isServing = false;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /**
   * Starts polling for a waiter, and returns a function that stops it. The timers end with the request, so nothing is
   * popped for a request that is gone.
   */
  attend(waiter: Waiter): () => void {
    for (const [other, { seen }] of this.#all) {
      if (Date.now() - seen < REQUEST_TIMEOUT_MS) continue;
      this.#end(other);
      other.lost();
    }
    const entry = { isHere: border(), seen: Date.now() };
    let cancel = () => {};
    let polls = 0;
    const schedule = () => timer(pass, doublingDelay(polls++, 1, MAX_POLL_MS));
    const pass = () => {
      if (!this.#all.has(waiter) || this.#instance.closed) return;
      entry.seen = Date.now();
      if (entry.seen - this.#instance.lastTick > MAX_POLL_MS) this.#instance.tick();
      this.#serve(waiter);
      if (this.#all.has(waiter)) cancel = schedule();
    };
    this.#all.set(waiter, entry);
    this.#instance.serveRequest = () => this.#serveAll();
    try {
      cancel = schedule();
    } catch {
      // Workers have no timers outside a request.
    }
    return () => {
      this.#end(waiter);
      cancel();
    };
  }

  #end(waiter: Waiter): void {
    this.#all.delete(waiter);
    if (this.#all.size === 0) this.#instance.serveRequest = undefined;
  }

  /** Serves the waiters of the current request. */
  #serveAll(): void {
    if (this.#isServing) return;
    for (const [waiter, { isHere }] of this.#all) if (isHere()) this.#serve(waiter);
  }

  #serve({ connection, look }: Waiter): void {
    const instance = this.#instance;
    this.#isServing = true;
    try {
      const id = connection?.id;
      if (id !== undefined)
        instance.work(() => instance.door.rarely((engine) => engine.ask_again(id, instance.door.now())));
    } finally {
      this.#isServing = false;
    }
    look?.();
  }
}

const waiters = new WeakMap<Instance, Waiters>();

/** The waiters of an instance. */
export function waitersOf(instance: Instance): Waiters {
  const all = waiters.get(instance) ?? new Waiters(instance);
  waiters.set(instance, all);
  return all;
}
