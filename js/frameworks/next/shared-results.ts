// Next lets a request join a "use cache" call that another request of the process has begun, without a lookup of its own.
// The joining request then renders data from before its own lookup, so it must take over the other's journal position.

const MAX_POSITIONS = 1_000;

export class SharedResults<Start extends { position: string }> {
  /** Increases with each note. Read it when a render begins, and pass it to {@link since}. */
  count = 0;
  /** By position, least recently noted first. */
  readonly #notes = new Map<string, { start: Start; count: number }>();

  /** Records that other requests may now be receiving a result whose rendering began at `start`. */
  note(start: Start): void {
    this.#notes.delete(start.position);
    this.#notes.set(start.position, { start, count: ++this.count });
    if (this.#notes.size > MAX_POSITIONS) this.#notes.delete(this.#notes.keys().next().value!);
  }

  /** The starts of the results that a render may have joined. */
  since(count: number): Start[] {
    return [...this.#notes.values()].filter((note) => note.count > count).map(({ start }) => start);
  }
}
