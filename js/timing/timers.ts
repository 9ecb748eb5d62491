// Timers and sleeps. This folder is the lowest layer, and also has timeouts.ts, watchdog.ts and backoff.ts.
//
//   timer, sleep                        use the current timers, which an application's test may have replaced with fakes
//   realTimer, realSleep                use the timers from load time, for I/O that must go on under fake timers
//   clockTimer                          also counts the time for which the device sleeps
//   soon, nextTask                      need no timer
//   afterUnthrottled, unthrottledSleep  stay accurate in a hidden tab (unthrottled.ts)
//
// The callbacks of fake timers may run late or never, and only the implementation that created a timer can cancel it.

/** The longest delay that setTimeout() and setInterval() accept. */
export const MAX_TIMER_MS = 0x7fffffff;

/** Calls `work` in a microtask. It uses a promise, because tests can replace `queueMicrotask`. */
export function soon(work: () => void): void {
  void Promise.resolve().then(work);
}

/** Captured at load time, for work that must run even under fake timers. */
const { setTimeout: platformTimeout, clearTimeout: clearPlatformTimeout } = globalThis;

/**
 * Calls `work` after `ms` of real time, at most {@link MAX_TIMER_MS}. Returns a function that cancels it.
 * Workers throw in global scope, and if a request already has 10,000 timers.
 */
export function realTimer(work: () => void, ms: number): () => void {
  const started = platformTimeout(work, Math.min(ms, MAX_TIMER_MS));
  return () => clearPlatformTimeout(started);
}

/** Resolves after `ms` of real time. */
export const realSleep = (ms: number): Promise<void> => new Promise((wake) => realTimer(wake, ms));

/**
 * Calls `work` after `ms`, using the current timers, which may be fake. Returns a function that cancels it. An `idle`
 * timer does not keep the process alive. Throws if timers are unavailable, as in a Worker's global scope.
 */
export function timer(work: () => void, ms: number, idle = false): () => void {
  const { clearTimeout } = globalThis;
  const started = setTimeout(work, ms);
  if (idle) (started as { unref?: () => void }).unref?.();
  return () => clearTimeout(started);
}

/** Resolves after `ms`, using the current timers, which may be fake. */
export const sleep = (ms: number): Promise<void> => new Promise((wake) => setTimeout(wake, ms));

/** Calls `work` in a later task, without the delay of a hidden page's timers. Returns a function that cancels this. */
export function nextTask(work: () => void): () => void {
  const { port1, port2 } = new MessageChannel();
  port1.addEventListener("message", () => (port1.close(), work()));
  port1.start();
  port2.postMessage(0);
  return () => port1.close();
}

const CLOCK_CHECK_MS = 1_000;

/** An idle {@link timer} that also counts the time for which the device sleeps. A browser's own timers stop meanwhile. */
export function clockTimer(work: () => void, ms: number): () => void {
  const isBrowser = "isSecureContext" in globalThis && "indexedDB" in globalThis;
  if (ms <= CLOCK_CHECK_MS || !isBrowser) return timer(work, ms, true);
  const at = Date.now() + ms;
  let cancel: () => void;
  const check = () => {
    const left = at - Date.now();
    // The task in between avoids a chain of timers, which a hidden page runs only once a minute.
    cancel = left > CLOCK_CHECK_MS ? timer(() => (cancel = nextTask(check)), CLOCK_CHECK_MS) : timer(work, left);
  };
  check();
  return () => cancel();
}
