// Detects a connection that has been silent for too long.

// Captured at load time, so that a test's fake timers neither fire nor suppress timeouts of real connections.
const { setTimeout, clearTimeout } = globalThis;

const MAX_DELAY_MS = 0x7fffffff;

/** Calls `work` after a delay. Returns a function that cancels it. */
export function after(milliseconds: number, work: () => void): () => void {
  const timer = setTimeout(work, Math.min(milliseconds, MAX_DELAY_MS));
  return () => clearTimeout(timer);
}

const TICKS_PER_TIMEOUT = 8;

/**
 * Measures silence in timer ticks rather than by a clock. If this thread is suspended or busy for a long time, that
 * counts as one tick, so replies that arrived meanwhile are read before the timeout can expire.
 */
export class Watchdog {
  readonly #timeout: number;
  readonly #onSilence: (timeouts: number) => void;
  #ticks = 0;
  #cancel: (() => void) | undefined;

  /** Once the silence has lasted for `timeout`, `onSilence` is called on every tick with its length, in timeouts. */
  constructor(timeout: number, onSilence: (timeouts: number) => void) {
    this.#timeout = timeout;
    this.#onSilence = onSilence;
  }

  /** Starts measuring, unless it already is. */
  start(): void {
    if (this.#cancel || this.#timeout === Infinity) return;
    this.#ticks = 0;
    this.#schedule();
  }

  /** Notes that the peer is alive. The tick in progress is partly over, so it does not count. */
  reset(): void {
    this.#ticks = -1;
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #schedule(): void {
    this.#cancel = after(this.#timeout / TICKS_PER_TIMEOUT, () => {
      this.#schedule();
      if (++this.#ticks >= TICKS_PER_TIMEOUT) this.#onSilence(this.#ticks / TICKS_PER_TIMEOUT);
    });
  }
}

/** The `cause` of an error that a timeout produced. */
export const timeoutError = (message: string): Error => Object.assign(new Error(message), { name: "TimeoutError" });
