// Limits on how long to wait for a result.
//
//   withTimeout       rejects, using the current timers, which may be fake
//   atMost            resolves, using real timers, and tolerates a busy thread
//   afterTicks        calls a function, using real timers, and tolerates a busy thread
//   Watchdog          measures the silence of a connection across requests (watchdog.ts)
//   withStallTimeout  rejects if a browser API never responds, and tolerates a frozen page (stalls.ts)
import { MAX_TIMER_MS, realTimer } from "./timers.js";

/** The `cause` of a connection's error after a timeout. Applications see its class, a plain `Error`. */
export const timeoutError = (message: string): Error => Object.assign(new Error(message), { name: "TimeoutError" });

/** The error of caches and middleware after a timeout. It is a `DOMException`, as from `AbortSignal.timeout()`. */
export const timeoutException = (message: string): Error => new DOMException(message, "TimeoutError");

/** Settles like `work`, or rejects with the result of `onTimeout` after `ms`. */
export function withTimeout<T>(work: Promise<T>, ms: number, onTimeout: () => Error): Promise<T> {
  if (ms > MAX_TIMER_MS) return work;
  return new Promise((resolve, reject) => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    // This comes first, so that a rejection of `work` is handled even if the platform refuses the timer.
    work.finally(() => clearTimeout(timer)).then(resolve, reject);
    timer = setTimeout(() => reject(onTimeout()), ms);
  });
}

/** Browsers throttle a hidden tab's timers much more from the fifth in a chain. */
const TICKS_PER_DEADLINE = 4;

/**
 * Like {@link realTimer}, but in consecutive timers. If this thread is busy for a long time, that uses up only one of
 * them, so replies that arrived meanwhile are read first. If the platform refuses the first timer, this throws. If it
 * refuses a later one, `work` is called early.
 */
export function afterTicks(milliseconds: number, work: () => void): () => void {
  let left = TICKS_PER_DEADLINE;
  const wait = () => realTimer(tick, milliseconds / TICKS_PER_DEADLINE);
  const tick = () => {
    if (--left === 0) return work();
    try {
      cancel = wait();
    } catch {
      work();
    }
  };
  let cancel: () => void = wait();
  return () => cancel();
}

/** Waits for a promise that never rejects, but no longer than so many milliseconds. */
export function atMost(milliseconds: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = afterTicks(milliseconds, resolve);
    void work.then(() => (cancel(), resolve()));
  });
}
