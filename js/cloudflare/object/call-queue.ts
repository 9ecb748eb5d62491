// Keeps RPC calls in order, and their replies within memory, while a batch with large replies runs in parts.
//
// A client sends its next batch without waiting for the previous one, and the object cannot tell its callers apart. All
// calls therefore wait until an unfinished batch has run its last command. They also wait while a huge reply is in the
// engine, where it takes the memory that their own replies may need.
import type { Awaitable } from "../../http/backend.js";
import { MAX_BUFFERED_BYTES, MemoryAccount } from "../../http/isolate-memory.js";
import { CHUNK_BYTES, ReplyStreams } from "../../http/reply-streams.js";
import { realTimer, soon } from "../../timing/timers.js";

/** With two, one caller that is slow to read its last replies delays nobody. */
const MAX_STREAMS = 2;

export class CallQueue {
  readonly streams: ReplyStreams;
  /** Sorted by ticket. */
  readonly #waiting: { ticket: number; start(): void }[] = [];
  #tickets = 0;
  #blockers = 0;
  #producedBytes = 0;

  constructor(committed: () => Promise<void>, account = new MemoryAccount()) {
    this.streams = new ReplyStreams({
      account,
      committed,
      isContended: () => this.#waiting.length > 0,
      ended: () => soon(() => this.#advance()),
    });
  }

  /** A place in the order of calls, for a call that may need several turns. */
  ticket(): number {
    return this.#tickets++;
  }

  /** Calls `work` when no earlier call is in its way, which is usually at once. */
  inTurn<T>(work: () => Awaitable<T>, ticket = this.ticket()): Awaitable<T> {
    const waiting = this.#waiting;
    if (waiting.length === 0 && !this.#isBlocked) return work();
    return new Promise((resolve) => {
      let at = waiting.length;
      while (at > 0 && waiting[at - 1]!.ticket > ticket) at--;
      const attempt = async () => work();
      waiting.splice(at, 0, { ticket, start: () => resolve(attempt()) });
    });
  }

  /** Makes calls wait until the returned function is called. */
  block(): () => void {
    this.#blockers++;
    return () => {
      this.#blockers--;
      soon(() => this.#advance());
    };
  }

  /** Counts a call's replies. Calls that resume together must let the runtime send some results before making more. */
  produced(bytes: number): void {
    if (bytes < CHUNK_BYTES) return;
    this.#producedBytes += bytes;
    if (this.#producedBytes <= MAX_BUFFERED_BYTES) return;
    this.#producedBytes = 0;
    realTimer(this.block(), 0);
  }

  get #isBlocked(): boolean {
    return this.#blockers > 0 || this.streams.count >= MAX_STREAMS || this.streams.hasTail;
  }

  #advance(): void {
    while (this.#waiting.length > 0 && !this.#isBlocked) this.#waiting.shift()!.start();
  }
}
