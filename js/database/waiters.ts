// Those who wait in a request of a Worker: for a key, the store or a message. Any of them may be gone without a word, and what is
// given to one who is would be lost. So each comes for it by a timer of its own request; one whose request is running gets it at once.
import type { Connection, Instance } from "./instance.js";
import { border } from "./requests.js";
import { timer } from "../engine/timers.js";

/** Somebody who waits in a request of a Worker. */
export interface Waiter {
  /** Its session, which gets what it waits for while the request is there. */
  connection?: Connection | undefined;
  /** Looks whether something has come. */
  look?: () => void;
  /** The request is gone. */
  lost: () => void;
}

/** Longest time between two looks for a waiter of a request, and without one after which the request is gone, in milliseconds. */
const LOOK = 50;
const GONE = 30_000;

/** Those who wait in requests. */
class Waiters {
  readonly #instance: Instance;
  readonly #all = new Map<Waiter, { isHere: () => boolean; seen: number }>();
  #isServing = false;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /**
   * {@link Sessions.attend} in a request, whose timers end with it. What others bring stays where it is until one of them rings: so
   * nothing is taken for a request that is gone.
   */
  attend(waiter: Waiter): () => void {
    for (const [other, { seen }] of this.#all) {
      if (Date.now() - seen < GONE) continue;
      this.#end(other);
      other.lost();
    }
    const entry = { isHere: border(), seen: Date.now() };
    let callOff = () => {};
    let wait = 1;
    const pass = () => {
      if (!this.#all.has(waiter) || this.#instance.closed) return;
      entry.seen = Date.now();
      if (entry.seen - this.#instance.lastTick > LOOK) this.#instance.tick();
      this.#serve(waiter);
      wait = Math.min(2 * wait, LOOK);
      if (this.#all.has(waiter)) callOff = timer(pass, wait);
    };
    this.#all.set(waiter, entry);
    this.#instance.serveRequest = () => this.#serveAll();
    try {
      callOff = timer(pass, wait);
    } catch {
      // Outside of a request Workers have no timers.
    }
    return () => {
      this.#end(waiter);
      callOff();
    };
  }

  #end(waiter: Waiter): void {
    this.#all.delete(waiter);
    if (this.#all.size === 0) this.#instance.serveRequest = undefined;
  }

  /** Serves those of the running request. */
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

/** Those who wait in requests for what an instance has. */
export function waitersOf(instance: Instance): Waiters {
  const all = waiters.get(instance) ?? new Waiters(instance);
  waiters.set(instance, all);
  return all;
}
