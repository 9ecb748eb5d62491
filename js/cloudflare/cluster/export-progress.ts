// Detects an export that cannot finish because clients write keys as fast as it sends them.

/** Batches that may fail to shrink the backlog, since it was last at its smallest, before an export counts as stalled. */
const MAX_SETBACKS = 16;

/** Batches that may be sent in vain. One write to a large key is a single setback, but wastes all of its batches so far. */
const MAX_WASTED_BATCHES = 64;

/**
 * Tracks an export's backlog. A batch that shrinks it never counts against the export, so a large key that nobody
 * writes can take any number of batches.
 */
export class ExportProgress {
  #previous = Infinity;
  #smallest = Infinity;
  #setbacks = 0;
  #wasted = 0;

  /** Records what is left to send after a batch, and how many batches have been wasted in all. */
  record(left: number, wasted = 0): void {
    this.#wasted = wasted;
    if (left < this.#smallest) {
      this.#smallest = left;
      this.#setbacks = 0;
    } else if (left >= this.#previous) {
      this.#setbacks++;
    }
    this.#previous = left;
  }

  get isStalled(): boolean {
    return this.#setbacks >= MAX_SETBACKS || this.#wasted >= MAX_WASTED_BATCHES;
  }
}
