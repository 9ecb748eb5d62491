// The time of a shared database, which never goes back and is never behind a log entry that this instance has seen.
//
// An instance whose clock is slow therefore follows the fastest writer. While it is ahead of its own clock, its time
// passes slightly more slowly, so that the effect of one wrong clock wears off when that writer is gone.

/** The speed of the database's time while it is ahead. */
const SLEWED_RATE = 0.95;

export class SharedClock {
  readonly #read: () => number;
  #reading = Infinity;
  #elapsed = 0;
  #time = 0;

  constructor(read: () => number = () => Date.now()) {
    this.#read = read;
  }

  /** The database's time, in milliseconds since 1970. */
  readonly now = (): number => (this.#update(), this.#time);

  /** Milliseconds since the first reading, for measuring durations. Other instances do not affect it. */
  elapsed(): number {
    this.#update();
    return this.#elapsed;
  }

  /** Advances the clock to the commit time of another instance's entry, if that is later. */
  observe(time: number): void {
    this.#time = Math.max(this.now(), time);
  }

  #update(): void {
    const reading = this.#read();
    if (reading === this.#reading) return;
    // An entry with such a time would make the log unreadable.
    if (!Number.isFinite(reading)) throw new TypeError(`now() must return milliseconds since 1970, got ${reading}`);
    const passed = Math.max(0, reading - this.#reading);
    this.#reading = reading;
    this.#elapsed += passed;
    this.#time = Math.max(reading, this.#time + passed * SLEWED_RATE);
  }
}
