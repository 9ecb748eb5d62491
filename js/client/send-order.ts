// Keeps one client's requests in order while slots move. A request that was sent to a slot's old owner comes back with a
// redirect, so a later one must not go to the new owner meanwhile. After a redirect or a change of the slot table, requests
// therefore wait until none is in flight, and are then sent in their original order.

export class SendOrder {
  readonly #layoutNow: () => number;
  /** The layout by which the requests in flight were routed. */
  #layout: number | undefined;
  #inFlight = 0;
  #tickets = 0;
  readonly #waiting: { ticket: number; resume(): void }[] = [];

  constructor(layoutNow: () => number) {
    this.#layoutNow = layoutNow;
  }

  /** Adds a request, and returns its place in the order. Call {@link turn} before each attempt, and finally {@link end}. */
  begin(): number {
    if (this.#inFlight++ === 0) this.#layout = this.#layoutNow();
    return this.#tickets++;
  }

  /** Returns a promise if the request must wait. It must be sent directly after awaiting that. */
  turn(ticket: number, isRedirected: boolean): Promise<void> | undefined {
    if (!isRedirected && this.#waiting.length === 0 && this.#layout === this.#layoutNow()) return undefined;
    return new Promise((resume) => {
      this.#waiting.push({ ticket, resume });
      // If this request resumed before its caller awaits it, the others would overtake it.
      queueMicrotask(() => this.end());
    });
  }

  /** Starts a blocking command in its turn. Later requests do not wait for its reply, because it may be waiting for them. */
  async startInTurn<T>(isRedirected: boolean, start: () => Promise<T>): Promise<T> {
    const turn = this.turn(this.begin(), isRedirected);
    try {
      if (turn) await turn;
      return start();
    } finally {
      this.end();
    }
  }

  end(): void {
    if (--this.#inFlight > 0 || this.#waiting.length === 0) return;
    const layout = this.#layoutNow();
    this.#inFlight = this.#waiting.length;
    // No new request may be sent until these have been.
    this.#layout = undefined;
    for (const { resume } of this.#waiting.splice(0).sort((a, b) => a.ticket - b.ticket)) resume();
    queueMicrotask(() => (this.#layout = layout));
  }
}
