// Matches replies to the requests of one connection, by their order.

/** A request that waits for one or more replies. */
export interface Pending<T> {
  resolve(replies: T[]): void;
  reject(error: unknown): void;
}

interface Entry<T, P> {
  readonly request: P;
  readonly count: number;
  readonly replies: T[];
  next: Entry<T, P> | undefined;
}

/** A linked list, because `Array.shift` takes linear time once many requests are outstanding. */
export class ReplyQueue<T, P extends Pending<T> = Pending<T>> {
  #head: Entry<T, P> | undefined;
  #tail: Entry<T, P> | undefined;

  /** The request that the next reply belongs to. */
  get first(): P | undefined {
    return this.#head?.request;
  }

  /** How many replies that request already has. */
  get received(): number {
    return this.#head?.replies.length ?? 0;
  }

  /** Adds a request that `count` replies complete. */
  expect(count: number, request: P): void {
    if (count === 0) return request.resolve([]);
    const entry: Entry<T, P> = { request, count, replies: [], next: undefined };
    if (this.#head) this.#tail!.next = entry;
    else this.#head = entry;
    this.#tail = entry;
  }

  /** Takes the next reply. Returns false if no request expected one. */
  accept(reply: T): boolean {
    const entry = this.#head;
    if (!entry) return false;
    if (entry.replies.push(reply) === entry.count) {
      this.#head = entry.next;
      if (!this.#head) this.#tail = undefined;
      entry.request.resolve(entry.replies);
    }
    return true;
  }

  /** Rejects every outstanding request. */
  rejectAll(error: unknown): void {
    let entry = this.#head;
    this.#head = this.#tail = undefined;
    for (; entry; entry = entry.next) entry.request.reject(error);
  }
}
