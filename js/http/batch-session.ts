// Runs the commands of a batch, and leaves a huge reply in the engine until it is sent. A Durable Object has no memory
// for a second copy.
import type { Instance } from "../database/instance.js";
import type { Door } from "../engine/door.js";
import { ClosedError } from "../errors/index.js";
import type { Arg } from "../resp/codec.js";
import { MAX_BUFFERED_BYTES } from "./isolate-memory.js";
import { CHUNK_BYTES } from "./reply-streams.js";
import { type Tail, withTail } from "./reply-tail.js";

export class BatchSession {
  /** Set when a command makes a change that must be durable before it is acknowledged. */
  hasWritten = false;
  readonly #instance: Instance;
  readonly #id: number;

  /** Takes over an internal session of the engine. */
  constructor(instance: Instance, id: number) {
    this.#instance = instance;
    this.#id = id;
  }

  get isKilled(): boolean {
    return this.#instance.door.isToClose(this.#id);
  }

  /** Returns a command's reply, which is empty if it blocks. Beyond `maxWholeBytes`, it has a tail. */
  call(args: readonly Arg[], maxWholeBytes = MAX_BUFFERED_BYTES): Uint8Array {
    const { door, persistence } = this.#instance;
    const id = this.#id;
    let reply = door.callRaw(id, args, true, (size) => (size > maxWholeBytes ? holdReply(door, size) : undefined));
    if (reply.length === 0) {
      // A command such as SAVE waits only for the storage, which is synchronous.
      persistence?.pump();
      reply = takeOutput(door, id, Infinity);
    }
    this.hasWritten ||= door.owes(id);
    return reply;
  }

  close(): void {
    this.#instance.door.end(this.#id);
  }
}

/** Returns the first bytes of the last reply, with a tail. Returns undefined if the engine cannot hold the rest. */
function holdReply(door: Door, size: number): Uint8Array | undefined {
  // The first bytes alone exceed every budget, so that a batch pauses behind them.
  const headBytes = MAX_BUFFERED_BYTES + 1;
  const id = size > headBytes ? door.rarely((engine) => engine.hold_reply()) : undefined;
  if (id === undefined) return undefined;
  return withTail(takeOutput(door, id, headBytes), new SessionTail(door, id, size - headBytes));
}

function takeOutput(door: Door, id: number, maxBytes: number): Uint8Array {
  const bytes = door.output(id, maxBytes);
  door.sent(id, bytes.length);
  return bytes;
}

/** The unsent output of a session, which it closes at the end. */
class SessionTail implements Tail {
  size: number;
  readonly #door: Door;
  #id: number | undefined;

  constructor(door: Door, id: number, size: number) {
    this.size = size;
    this.#door = door;
    this.#id = id;
  }

  read(): Uint8Array {
    const chunk = this.#id === undefined ? undefined : takeOutput(this.#door, this.#id, CHUNK_BYTES);
    if (!chunk?.length) {
      this.drop();
      throw new ClosedError("the session of a large reply");
    }
    this.size -= chunk.length;
    if (this.size === 0) this.drop();
    return chunk;
  }

  drop(): void {
    if (this.#id !== undefined) this.#door.end(this.#id);
    this.#id = undefined;
  }
}
