// Detects a connection that has been silent for too long.
import { realTimer } from "./timers.js";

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
    this.#cancelGrace = realTimer(() => {
      this.#graceEnd = 0;
      this.#cancelGrace = undefined;
      if (!this.#isRunning || this.#cancelTick) return;
      this.#ticks = 0;
      this.#schedule();
    }, grace);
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
    this.#cancelTick = realTimer(() => {
      this.#schedule();
      if (++this.#ticks >= TICKS_PER_TIMEOUT) this.#onSilence(this.#ticks / TICKS_PER_TIMEOUT);
    }, this.#tick);
  }
}
