// Callbacks that come. Tests put fake timers in the place of the platform's, whose callbacks come late or never; and both know only
// their own.

/** Calls `work` when the running stretch of code ends, before anything else that waits. Promises are nobody's to replace, `queueMicrotask` is. */
export function soon(work: () => void): void {
  void Promise.resolve().then(work);
}

/** The timers that were there when this module was loaded: for what must go on whatever time a test makes it. */
const { setTimeout: platformTimeout } = globalThis;

/** Calls `work` after so many milliseconds of the platform. */
export function later(work: () => void, ms: number): void {
  platformTimeout(work, ms);
}

/**
 * Calls `work` after so many milliseconds, by the timers that are there now; returns what calls that off. One that only keeps house
 * (`idle`) keeps no program alive. Throws where there are no timers, as in Workers outside of a request.
 */
export function timer(work: () => void, ms: number, idle = false): () => void {
  const { clearTimeout } = globalThis;
  const started = setTimeout(work, ms);
  if (idle) (started as { unref?: () => void }).unref?.();
  return () => clearTimeout(started);
}

/** Calls `work` in a later task, without the delay of a hidden page's timers. Returns a function that cancels this. */
export function nextTask(work: () => void): () => void {
  const { port1, port2 } = new MessageChannel();
  port1.addEventListener("message", () => (port1.close(), work()));
  port1.start();
  port2.postMessage(0);
  return () => port1.close();
}
