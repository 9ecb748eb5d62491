// Sends large replies as streams, and runs their commands only as fast as the caller reads. The replies to one batch
// can be larger than a Durable Object's whole isolate.
import { warnOnce } from "../errors/options.js";
import { concat } from "../resp/codec.js";
import { realTimer } from "../timing/timers.js";
import type { Awaitable } from "./backend.js";
import { MAX_BUFFERED_BYTES, type MemoryAccount, roomForStreams } from "./isolate-memory.js";
import { sizeWithTail, type Tail, takeTail } from "./reply-tail.js";
import { hasStalled, STALL_CHECK_MS } from "./stall.js";

/** Consecutive replies of a batch. They may have tails. */
export interface Part {
  readonly replies: Uint8Array[];
  /** Present if there are more. */
  readonly rest?: Remainder | undefined;
}

/** The commands of a batch that have not run yet. Call one of its methods, once. */
export interface Remainder {
  /** Runs commands until their replies exceed `maxBytes`. If it fails, no further command runs. */
  run(maxBytes: number): Awaitable<Part>;
  drop(): void;
}

export const CHUNK_BYTES = 256 << 10;

export const sizeOf = (replies: readonly Uint8Array[]): number =>
  replies.reduce((sum, reply) => sum + sizeWithTail(reply), 0);

export interface StreamHost {
  readonly account: MemoryAccount;
  /** Resolves when all writes so far are committed. The result of a call waits for that by itself, but chunks may not. */
  committed(): Promise<void>;
  /** Whether other calls are waiting for a stream. */
  isContended?(): boolean;
  /** A stream has ended, in any way. */
  ended?(): void;
}

/** Streams that share one memory budget. Each can exceed it by a chunk and a reply, so that all make progress. */
export class ReplyStreams {
  readonly #host: StreamHost;
  readonly #open = new Set<ReplyBuffer>();

  constructor(host: StreamHost) {
    this.#host = host;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Whether a reply may still occupy the engine's working space. */
  get hasTail(): boolean {
    for (const buffer of this.#open) if (buffer.hasTail) return true;
    return false;
  }

  /** The `maxBytes` for the next part of any batch. */
  get allowance(): number {
    let free = MAX_BUFFERED_BYTES;
    for (const buffer of this.#open) free -= buffer.size;
    return Math.max(Math.min(free, roomForStreams()), CHUNK_BYTES);
  }

  /** Streams a part and those after it, and empties its array. Every command runs, even if the caller stops reading. */
  open(first: Part): ReadableStream<Uint8Array> {
    const host = this.#host;
    const buffer = new ReplyBuffer(first, host);
    let stopWatching: (() => void) | undefined;
    const end = () => {
      stopWatching?.();
      if (this.#open.delete(buffer)) host.ended?.();
    };
    const abandon = () => {
      void buffer.discard();
      end();
    };
    const watch = (controller: ReadableByteStreamController, progressAt = Date.now()) => {
      stopWatching = realTimer(() => {
        if (!hasStalled(progressAt, host.isContended?.() ?? false)) return watch(controller, progressAt);
        const reason = "a large reply was discarded, because its caller stopped reading";
        warnOnce(reason);
        abandon();
        controller.error(new Error(reason));
      }, STALL_CHECK_MS);
    };
    const send = async (controller: ReadableByteStreamController) => {
      stopWatching?.();
      let chunk: Uint8Array<ArrayBuffer>;
      do {
        // Running ahead of the reader finishes the batch sooner, which other calls may be waiting for.
        const { allowance } = this;
        const mayRunAhead = allowance >= MAX_BUFFERED_BYTES / 4 && !buffer.hasTail;
        if (buffer.size === 0 || mayRunAhead) await buffer.fill(allowance);
        if (!this.#open.has(buffer)) return;
        chunk = buffer.take();
      } while (chunk.length === 0 && !buffer.isDone);
      if (chunk.length > 0) controller.enqueue(chunk);
      if (!buffer.isDone) return watch(controller);
      end();
      controller.close();
      controller.byobRequest?.respond(0);
    };
    this.#open.add(buffer);
    return new ReadableStream({
      type: "bytes",
      start: (controller) => watch(controller),
      pull: (controller) =>
        send(controller).catch((error: unknown) => {
          abandon();
          throw error;
        }),
      cancel: abandon,
    });
  }
}

/** The unsent replies of one batch. */
class ReplyBuffer {
  size = 0;
  readonly #host: StreamHost;
  /** In reverse order. */
  #replies: (Uint8Array | Tail)[] = [];
  #tails = 0;
  #rest: Remainder | undefined;
  #filling: Promise<void> | undefined;
  #accountedBytes = 0;

  constructor(first: Part, host: StreamHost) {
    this.#host = host;
    this.#add(first);
  }

  get hasTail(): boolean {
    return this.#tails > 0;
  }

  get isDone(): boolean {
    return this.size === 0 && !this.#rest;
  }

  /** Runs the next part, if there is one. */
  fill(maxBytes: number): Promise<void> {
    return (this.#filling = this.#run(maxBytes));
  }

  /** Removes one chunk. It is a copy, because a byte stream takes over its memory. */
  take(): Uint8Array<ArrayBuffer> {
    const pieces: Uint8Array[] = [];
    let room = CHUNK_BYTES;
    while (room > 0 && this.size > 0) {
      const reply = this.#pop();
      this.size -= Math.min(reply.length, room);
      if (reply.length > room) this.#replies.push(reply.subarray(room));
      pieces.push(reply.subarray(0, room));
      room -= reply.length;
    }
    this.#account();
    return concat(pieces) as Uint8Array<ArrayBuffer>;
  }

  /** Removes the next reply, or the next chunk of a tail. Its bytes still count in `size`. */
  #pop(): Uint8Array {
    const next = this.#replies.at(-1)!;
    if (next instanceof Uint8Array) return this.#replies.pop() as Uint8Array;
    const held = next.size;
    const chunk = next.read();
    this.size += chunk.length + next.size - held;
    if (next.size === 0) {
      this.#replies.pop();
      this.#tails--;
    }
    return chunk;
  }

  #clear(): void {
    for (const reply of this.#replies.splice(0)) if (!(reply instanceof Uint8Array)) reply.drop();
    this.size = 0;
    this.#account();
  }

  /** The bytes of a tail are mostly in the engine, which is counted already. */
  #account(): void {
    const bytes = this.hasTail ? Math.min(this.size, MAX_BUFFERED_BYTES) : this.size;
    this.#host.account.streamBytes += bytes - this.#accountedBytes;
    this.#accountedBytes = bytes;
  }

  /** Runs the remaining commands without keeping their replies. */
  async discard(): Promise<void> {
    try {
      await this.#filling;
      for (this.#clear(); this.#rest; this.#clear()) await this.fill(CHUNK_BYTES);
    } catch (error) {
      warnOnce(`a batch with large replies failed before its end: ${String(error)}`);
      this.#clear();
      this.#rest?.drop();
      this.#rest = undefined;
    }
  }

  async #run(maxBytes: number): Promise<void> {
    const rest = this.#rest;
    if (!rest) return;
    this.#rest = undefined;
    const part = rest.run(maxBytes);
    // Other streams must see the new size before they run.
    this.#add(part instanceof Promise ? await part : part);
    await this.#host.committed();
  }

  #add({ replies, rest }: Part): void {
    this.size += sizeOf(replies);
    const added = replies.splice(0).flatMap((reply) => {
      const tail = takeTail(reply);
      if (tail) this.#tails++;
      return tail ? [reply, tail] : [reply];
    });
    this.#replies = added.reverse().concat(this.#replies);
    this.#rest = rest;
    this.#account();
  }
}
