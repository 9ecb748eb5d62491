// Detects a connection that has been silent for too long.

// Captured at load time, so that a test's fake timers neither fire nor suppress timeouts of real connections.
const { setTimeout, clearTimeout } = globalThis;

const MAX_DELAY_MS = 0x7fffffff;

/** Calls `work` after a delay. Returns a function that cancels it. */
export function after(milliseconds: number, work: () => void): () => void {
  const timer = setTimeout(work, Math.min(milliseconds, MAX_DELAY_MS));
  return () => clearTimeout(timer);
}

export const sleep = (milliseconds: number): Promise<void> => new Promise((wake) => after(milliseconds, wake));

/** Browsers throttle a hidden tab's timers much more from the fifth in a chain. */
const TICKS_PER_DEADLINE = 4;

/**
 * Like {@link after}, but in consecutive timers. If this thread is busy for a long time, that uses up only one of them,
 * so replies that arrived meanwhile are read first.
 */
export function afterTicks(milliseconds: number, work: () => void): () => void {
  let left = TICKS_PER_DEADLINE;
  let cancel: () => void;
  const tick = () => (left-- > 0 ? void (cancel = after(milliseconds / TICKS_PER_DEADLINE, tick)) : work());
  tick();
  return () => cancel();
}

/** Waits for a promise that never rejects, but no longer than so many milliseconds. */
export function atMost(milliseconds: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = afterTicks(milliseconds, resolve);
    void work.then(() => (cancel(), resolve()));
  });
}

const TICKS_PER_TIMEOUT = 8;

/** Setting a timer is expensive in Workers, so requests that follow each other within this time share one. */
const GRACE_MS = 50;

/**
 * Measures silence in timer ticks rather than by a clock. If this thread is suspended or busy for a long time, that
 * counts as one tick, so replies that arrived meanwhile are read before the timeout can expire.
 */
export class Watchdog {
  readonly #tick: number;
  readonly #onSilence: (timeouts: number) => void;
  #isRunning = false;
  #ticks = 0;
  #cancelTick: (() => void) | undefined;
  /** When the grace period ends, or 0 outside of one. Its timer outlasts `stop()`, so that the next request can use it. */
  #graceEnd = 0;
  #cancelGrace: (() => void) | undefined;

  /** Once the silence has lasted for `timeout`, `onSilence` is called on every tick with its length, in timeouts. */
  constructor(timeout: number, onSilence: (timeouts: number) => void) {
    this.#tick = timeout / TICKS_PER_TIMEOUT;
    this.#onSilence = onSilence;
  }

  /** Starts measuring, unless it already is. Ticks begin after a grace period. */
  start(): void {
    if (this.#isRunning || this.#tick === Infinity) return;
    this.#isRunning = true;
    const now = Date.now();
    // The timer of an earlier period may never fire: in Workers, it ends with its request.
    if (now < this.#graceEnd) return;
    const grace = Math.min(GRACE_MS, this.#tick);
    this.#graceEnd = now + grace;
    this.#cancelGrace?.();
    this.#cancelGrace = after(grace, () => {
      this.#graceEnd = 0;
      this.#cancelGrace = undefined;
      if (!this.#isRunning || this.#cancelTick) return;
      this.#ticks = 0;
      this.#schedule();
    });
  }

  /** Notes that the peer is alive. The tick in progress is partly over, so it does not count. */
  reset(): void {
    this.#ticks = -1;
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancelTick?.();
    this.#cancelTick = undefined;
  }

  /** Stops, and leaves no timer behind. */
  close(): void {
    this.stop();
    this.#cancelGrace?.();
    this.#cancelGrace = undefined;
    this.#graceEnd = 0;
  }

  #schedule(): void {
    this.#cancelTick = after(this.#tick, () => {
      this.#schedule();
      if (++this.#ticks >= TICKS_PER_TIMEOUT) this.#onSilence(this.#ticks / TICKS_PER_TIMEOUT);
    });
  }
}

/** The `cause` of an error that a timeout produced. */
export const timeoutError = (message: string): Error => Object.assign(new Error(message), { name: "TimeoutError" });
