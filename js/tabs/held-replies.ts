// Lets a write that is in flight during a failover run exactly once and get its reply, without storing any reply.
//
// With `appendfsync always`, the engine holds a reply back until its effects are stored. The leader sends the tab a copy
// before it starts to store them, with the numbers of those effects. The next leader knows which effects reached the
// store. The tab then uses the copies that those cover, and sends the remaining commands again.

/** The effects with numbers above `from`, up to `to`. */
export interface Effects {
  readonly from: number;
  readonly to: number;
}

/** A session's output that waits for the store. `start` is its position in all output of the session. */
export interface HeldOutput extends Effects {
  readonly start: number;
  readonly bytes: Uint8Array;
}

/**
 * Uses the replies whose effects are stored, in order. Returns false if some were stored in part. Otherwise, the
 * commands that are still unanswered left no effect.
 */
export function useStored<T extends Effects>(held: Iterable<T>, stored: number, use: (reply: T) => void): boolean {
  for (const reply of held) {
    if (reply.to > stored) return reply.from >= stored;
    use(reply);
  }
  return true;
}

/** A tab's side of one session: passes its output on, and keeps the held output until that arrives for real. */
export class SessionOutput {
  readonly #onData: (bytes: Uint8Array) => void;
  #held: HeldOutput[] = [];
  #position = 0;

  constructor(onData: (bytes: Uint8Array) => void) {
    this.#onData = onData;
  }

  receive(bytes: Uint8Array): void {
    const position = (this.#position += bytes.length);
    if (this.#held.length > 0) this.#held = this.#held.filter((held) => held.start + held.bytes.length > position);
    this.#onData(bytes);
  }

  hold(output: HeldOutput): void {
    if (output.bytes.length > 0) this.#held.push(output);
  }

  /** See {@link useStored}. */
  recover(stored: number): boolean {
    return useStored(this.#held, stored, ({ start, bytes }) => this.receive(bytes.subarray(this.#position - start)));
  }
}
