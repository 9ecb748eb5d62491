// Holds a cluster's output in the Worker while its client reads too slowly.
//
// Neither shards nor WebSockets can be made to wait, so all clients of an isolate share one limit for their requests, replies
// and messages. Beyond it, clients that have stopped reading are disconnected first, and then those with the most.
import type { Transport } from "../../database/connection.js";
import { soon, timer } from "../../engine/timers.js";
import { concat } from "../../resp/codec.js";

/** The same as the working space of a default object. A reply exists twice while it is encoded. */
export const MAX_QUEUED_BYTES = 48 << 20;

/** A shard sends up to this much at once, so a transport that has room must take as much to keep up. */
const BLOCK_BYTES = 256 << 10;

/** The memory that waiting output takes besides its bytes. */
const ENTRY_OVERHEAD_BYTES = 256;

/** One request cannot use another's connection, so each checks at this interval whether its backlog was dropped or is stuck. */
const CHECK_MS = 1_000;

/** If a request is cancelled without notice, its entry stays until it is the largest. */
const queuedBytes = new Map<Backlog, number>();
let totalBytes = 0;

type Outlet = Pick<Transport, "write" | "hasDrained">;

export class Backlog {
  readonly #transport: Outlet;
  #onOverflow: (() => void) | undefined;
  /** Output, and the callbacks of {@link sent}. */
  #entries: (Uint8Array | (() => void))[] = [];
  #isFull = false;
  #isFlushDue = false;
  #isDropped = false;
  /** The number of checks since the full transport last had room. */
  #checksWhileFull = 0;
  #cancelCheck: (() => void) | undefined;

  /** `onOverflow` is called if the backlog was dropped for the limit, and must end the connection. */
  constructor(transport: Outlet, onOverflow: () => void) {
    this.#transport = transport;
    this.#onOverflow = onOverflow;
  }

  /** Adds output, which leaves at the end of this turn if the transport has room. */
  write(bytes: Uint8Array): void {
    if (this.count(bytes.length + ENTRY_OVERHEAD_BYTES)) this.#add(bytes);
  }

  /** Resolves when the output so far has been passed to the transport. It also does once that was discarded. */
  sent(): Promise<void> {
    return new Promise((resolve) => (this.count(0) ? this.#add(resolve) : resolve()));
  }

  /** Counts memory that is held for the client, or releases it if `bytes` is negative. Returns false if the backlog was dropped. */
  count(bytes: number): boolean {
    if (!this.#isDropped) {
      this.#adjust(bytes);
      while (totalBytes > MAX_QUEUED_BYTES) Backlog.#victim().#drop();
    }
    if (this.#isDropped) this.#overflow();
    else if (queuedBytes.has(this)) this.#cancelCheck ??= timer(this.#check, CHECK_MS, true);
    return !this.#isDropped;
  }

  /** Continues, because the transport has room again. */
  drained(): void {
    if (this.#isDropped) return this.#overflow();
    this.#isFull = false;
    this.#checksWhileFull = 0;
    this.#flush();
  }

  /** Drops all output, because the connection has ended. */
  discard(): void {
    this.#onOverflow = undefined;
    this.#cancelCheck?.();
    this.#drop();
    // Whatever waits for these callbacks would otherwise stay in memory for as long as the socket does.
    for (const resolve of this.#entries.splice(0)) (resolve as () => void)();
  }

  #overflow(): void {
    const onOverflow = this.#onOverflow;
    this.discard();
    onOverflow?.();
  }

  static #victim(): Backlog {
    const all = [...queuedBytes];
    const stuck = all.filter(([backlog]) => backlog.#checksWhileFull > 1);
    return (stuck.length > 0 ? stuck : all).reduce((largest, entry) => (entry[1] > largest[1] ? entry : largest))[0];
  }

  readonly #check = (): void => {
    this.#cancelCheck = undefined;
    if (this.#isFull) this.#checksWhileFull++;
    this.count(0);
  };

  #add(entry: Uint8Array | (() => void)): void {
    this.#entries.push(entry);
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    soon(() => {
      this.#isFlushDue = false;
      if (!this.#isFull || this.#transport.hasDrained?.()) this.drained();
    });
  }

  #flush(): void {
    const entries = this.#entries;
    // A stream may ask for more while it is being written to.
    this.#entries = [];
    let at = 0;
    for (let written = 0; at < entries.length; at++) {
      const entry = entries[at]!;
      if (typeof entry === "function") entry();
      else if (this.#isFull && written >= BLOCK_BYTES) break;
      else {
        this.#adjust(-entry.length - ENTRY_OVERHEAD_BYTES);
        this.#isFull = !this.#transport.write(entry);
        written += entry.length;
      }
    }
    this.#entries = entries.slice(at);
  }

  #drop(): void {
    this.#isDropped = true;
    this.#entries = this.#entries.filter((entry) => typeof entry === "function");
    this.#adjust(-(queuedBytes.get(this) ?? 0));
  }

  #adjust(change: number): void {
    const before = queuedBytes.get(this) ?? 0;
    const bytes = Math.max(before + change, 0);
    totalBytes += bytes - before;
    if (bytes > 0) queuedBytes.set(this, bytes);
    else queuedBytes.delete(this);
  }
}

/** Joins and divides `parts` into blocks, so that a full socket holds no more than one of them. */
export function* blocksOf(parts: readonly Uint8Array[]): Generator<Uint8Array> {
  let block: Uint8Array[] = [];
  let room = BLOCK_BYTES;
  for (let part of parts) {
    while (part.length > room) {
      yield concat([...block, part.subarray(0, room)]);
      part = part.subarray(room);
      block = [];
      room = BLOCK_BYTES;
    }
    block.push(part);
    room -= part.length;
  }
  yield concat(block);
}
