// The default clock of commands. Reading the time costs about as much as a GET, so the calls of one synchronous stretch
// share a reading, a few dozen at most; a stretch ends with the microtask queue. Only the platform's own `Date.now` is
// shared: one that a test has put in its place moves within a stretch, too.
import { soon } from "../timing/timers.js";

/** Commands that may share one reading: a loop of them sees time move all the same. */
const SHARED = 32;

/** Readings that are not shared after one that no other command used. Noticing the end of a stretch costs more than a reading. */
const UNSHARED = 16;

/** The last `Date.now` that was looked at. */
let looked: (() => number) | undefined;

/** `Date.now` where that was the platform's own, as far as was looked: while it is the same, readings are shared. */
export let platformNow: (() => number) | undefined;

function isPlatforms(): boolean {
  const { now } = Date;
  if (now !== looked) {
    looked = now;
    platformNow = /\[native code\]/.test(Function.prototype.toString.call(now)) ? now : undefined;
  }
  return platformNow !== undefined;
}

/** Reads the time, in milliseconds since 1970. */
export class Clock {
  #left = 0;
  #reading = 0;
  #isQueued = false;
  /** The number of readings to take before one is shared again. */
  #unshared = 0;
  /** Whether the current stretch has needed more than one reading. */
  #isBusy = false;
  readonly #read: (() => number) | undefined;
  /** Called after every reading, and when it must not be shared any longer. */
  onReading: (now: number, isShared: boolean) => void = () => {};

  /** @param read another clock, which is asked for every command */
  constructor(read?: () => number) {
    this.#read = read;
  }

  readonly #end = (): void => {
    if (!this.#isBusy && this.#left === SHARED) this.#unshared = UNSHARED;
    this.#isQueued = false;
    this.expire();
  };

  /** The time of a command. */
  now(): number {
    if (this.#left > 0 && Date.now === platformNow) {
      this.#left--;
      return this.#reading;
    }
    return this.#renew();
  }

  /** The next command reads the time. */
  expire(): void {
    this.#left = 0;
    this.onReading(this.#reading, false);
  }

  #renew(): number {
    const isShared = this.#read === undefined && isPlatforms() && this.#unshared === 0;
    if (this.#unshared > 0) this.#unshared--;
    this.#isBusy = this.#isQueued;
    this.#reading = this.#read === undefined ? Date.now() : this.#read();
    this.#left = isShared ? SHARED : 0;
    if (isShared && !this.#isQueued) {
      this.#isQueued = true;
      soon(this.#end);
    }
    this.onReading(this.#reading, isShared);
    return this.#reading;
  }
}
