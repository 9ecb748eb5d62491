// Detects a connection that has been silent for too long.
import { realTimer } from "./timers.js";

const TICKS_PER_TIMEOUT = 8;

/** Setting a timer is expensive in Workers, so requests that follow each other within this time share one. */
const GRACE_MS = 50;

/** A Worker's request may have 10,000 timers, which a loop that creates a client for each command would use up. */
const MAX_IDLE_TIMERS = 32;

/** The stopped watchdogs that still have a timer, oldest first. */
const idle = new Set<Watchdog>();

/**
 * Measures silence in timer ticks rather than by a clock. If this thread is suspended or busy for a long time, that
 * counts as one tick, so replies that arrived meanwhile are read before the timeout can expire.
 */
export class Watchdog {
  readonly #tick: number;
  readonly #onSilence: (timeouts: number) => void;
  readonly #onFailure: (error: unknown) => void;
  #isRunning = false;
  #ticks = 0;
  #cancelTick: (() => void) | undefined;
  /** When the grace period ends, or 0 outside of one. Its timer outlasts `stop()`, so that the next request can use it. */
  #graceEnd = 0;
  #cancelGrace: (() => void) | undefined;

  /**
   * Once the silence has lasted for `timeout`, `onSilence` is called on every tick with its length, in timeouts.
   * `onFailure` is called if the platform refuses the timer for a later tick.
   */
  constructor(timeout: number, onSilence: (timeouts: number) => void, onFailure: (error: unknown) => void) {
    this.#tick = timeout / TICKS_PER_TIMEOUT;
    this.#onSilence = onSilence;
    this.#onFailure = onFailure;
  }

  /** Starts measuring, unless it already is. Ticks begin after a grace period. Throws if the platform refuses a timer. */
  start(): void {
    if (this.#isRunning || this.#tick === Infinity) return;
    const now = Date.now();
    // The timer of an earlier period may never fire: in Workers, it ends with its request.
    if (now >= this.#graceEnd) {
      const grace = Math.min(GRACE_MS, this.#tick);
      this.#cancelGrace?.();
      this.#cancelGrace = realTimer(() => this.#endGrace(), grace);
      this.#graceEnd = now + grace;
    }
    idle.delete(this);
    this.#isRunning = true;
  }

  /** Notes that the peer is alive. The tick in progress is partly over, so it does not count. */
  reset(): void {
    this.#ticks = -1;
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancelTick?.();
    this.#cancelTick = undefined;
    if (!this.#cancelGrace) return;
    idle.add(this);
    if (idle.size > MAX_IDLE_TIMERS) idle.values().next().value!.close();
  }

  /** Stops, and leaves no timer behind. */
  close(): void {
    idle.delete(this);
    this.#cancelGrace?.();
    this.#cancelGrace = undefined;
    this.#graceEnd = 0;
    this.stop();
  }

  #endGrace(): void {
    idle.delete(this);
    this.#graceEnd = 0;
    this.#cancelGrace = undefined;
    if (!this.#isRunning || this.#cancelTick) return;
    this.#ticks = 0;
    this.#schedule();
  }

  #schedule(): void {
    try {
      this.#cancelTick = realTimer(() => this.#onTick(), this.#tick);
    } catch (error) {
      this.stop();
      this.#onFailure(error);
    }
  }

  #onTick(): void {
    const ticks = ++this.#ticks;
    this.#schedule();
    if (this.#cancelTick && ticks >= TICKS_PER_TIMEOUT) this.#onSilence(ticks / TICKS_PER_TIMEOUT);
  }
}
