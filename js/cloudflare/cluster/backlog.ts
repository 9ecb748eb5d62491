// Holds a cluster's output in the Worker while its client reads too slowly.
//
// All clients of an isolate share one limit. Replies can be asked for later, so pipelines take turns in half of it.
// Requests and messages cannot be made to wait, so beyond the limit, the clients that do not read are disconnected.
import type { Transport } from "../../database/connection.js";
import {
  addQueuedBytes,
  backlogLimit,
  MAX_QUEUED_BYTES,
  onBacklogLimitChange,
  queuedBytes,
} from "../../http/isolate-memory.js";
import { hasStalled, STALL_CHECK_MS } from "../../http/stall.js";
import { concat } from "../../resp/codec.js";
import { realSleep, soon, timer } from "../../timing/timers.js";

/** A shard sends up to this much at once, so a transport that has room must take as much to keep up. */
const BLOCK_BYTES = 256 << 10;

/** The memory that waiting output takes besides its bytes. */
const ENTRY_OVERHEAD_BYTES = 256;

/** Nothing says how many pipelines will follow, so a window takes only this share of the free room. */
const WINDOW_SHARE = 1 / 4;

/** Once that room is gone, a window borrows this share of the rest of the limit. Most reserved room is never used. */
const BORROWED_SHARE = 1 / 32;

/** One request cannot wake another, so a pipeline that waits for room polls. */
const ROOM_POLL_MS = 10;

/** The backlogs that hold or expect anything. If a request is cancelled without notice, its backlog counts as stalled. */
const backlogs = new Set<Backlog>();

/** The pipelines that wait for room, in their order, with the bytes that they need. */
const waiting = new Map<Backlog, number>();

type Outlet = Pick<Transport, "write" | "hasDrained">;

interface Output {
  readonly bytes: Uint8Array;
  readonly isReply: boolean;
}

const sumOf = (some: Iterable<Backlog>, bytesOf: (backlog: Backlog) => number): number =>
  Array.from(some, bytesOf).reduce((sum, bytes) => sum + bytes, 0);

const largestOf = (some: readonly Backlog[], bytesOf: (backlog: Backlog) => number): Backlog | undefined =>
  some.length === 0 ? undefined : some.reduce((largest, one) => (bytesOf(one) > bytesOf(largest) ? one : largest));

const replyLimit = (): number => backlogLimit() / 2;

export class Backlog {
  readonly #transport: Outlet;
  readonly #onDrop: (() => void) | undefined;
  #onOverflow: (() => void) | undefined;
  /** Output, and the callbacks of {@link sent}. */
  #entries: (Output | (() => void))[] = [];
  /** All memory that is held for the client. */
  #bytes = 0;
  /** The part of it that is replies. */
  #replyBytes = 0;
  /** The part of it that is messages. */
  #messageBytes = 0;
  /** The replies that the shards have been asked for. */
  #reservedBytes = 0;
  #isFull = false;
  #isFlushDue = false;
  #isDropped = false;
  /** When its own request last saw room in the transport. */
  #progressAt = Date.now();
  #cancelCheck: (() => void) | undefined;

  /**
   * `onOverflow` is called if the backlog was dropped for the limit, and must end the connection. That can take until the
   * next check, so `onDrop` must first release the counted memory. It may run in another request.
   */
  constructor(transport: Outlet, onOverflow: () => void, onDrop?: () => void) {
    this.#onDrop = onDrop;
    this.#transport = transport;
    this.#onOverflow = onOverflow;
    onBacklogLimitChange(Backlog.#enforceLimit);
  }

  /** Adds output, which leaves at the end of this turn if the transport has room. */
  write(bytes: Uint8Array, isReply = false): void {
    if (!isReply) this.#messageBytes += bytes.length + ENTRY_OVERHEAD_BYTES;
    if (this.count(bytes.length + ENTRY_OVERHEAD_BYTES, isReply)) this.#add({ bytes, isReply });
  }

  /** Resolves when the output so far has been passed to the transport. It also does once that was discarded. */
  sent(): Promise<void> {
    return new Promise((resolve) => (this.count(0) ? this.#add(resolve) : resolve()));
  }

  /** Counts memory that is held for the client, or releases it if `bytes` is negative. Returns false if the backlog was dropped. */
  count(bytes: number, isReply = false): boolean {
    if (!this.#isDropped) {
      if (!this.#isFull) this.#progressAt = Date.now();
      this.#adjust(bytes, isReply);
      Backlog.#enforceLimit();
    }
    if (this.#isDropped) this.#overflow();
    // One request cannot use another's connection, so each must find out by itself that its backlog was dropped.
    else if (backlogs.has(this)) this.#cancelCheck ??= timer(this.#check, STALL_CHECK_MS, true);
    return !this.#isDropped;
  }

  /** The size of the replies that a pipeline may ask for now. It always allows some, so that small commands never wait. */
  get window(): number {
    const free = this.#freeRoom();
    const borrowed = (free + backlogLimit() - replyLimit()) * BORROWED_SHARE;
    return Math.floor(Math.max(free * WINDOW_SHARE, borrowed, BLOCK_BYTES));
  }

  /** Sets room aside for replies that are on their way, in place of the previous reservation. */
  reserve(bytes: number): void {
    this.#reservedBytes = bytes;
    this.count(0);
  }

  /** Waits until replies of this size fit, and reserves their room. Returns false if the backlog was dropped. */
  async waitForRoom(bytes: number): Promise<boolean> {
    waiting.set(this, bytes);
    while (this.count(0) && !this.#mayProceed(bytes)) {
      const isInTheWay = (other: Backlog) => other.#windowBytes > 0 || waiting.has(other);
      const stalled = Backlog.#stalled().find(isInTheWay);
      if (stalled) stalled.#drop();
      else await realSleep(ROOM_POLL_MS);
    }
    waiting.delete(this);
    this.reserve(bytes);
    return !this.#isDropped;
  }

  /** Continues, because the transport has room again. */
  drained(): void {
    if (this.#isDropped) return this.#overflow();
    this.#isFull = false;
    this.#progressAt = Date.now();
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

  get #windowBytes(): number {
    return this.#replyBytes + this.#reservedBytes;
  }

  /** The room for replies, without that which the pipelines ahead of this one are waiting for. */
  #freeRoom(): number {
    let free = replyLimit();
    for (const backlog of backlogs) free -= backlog.#windowBytes;
    for (const [backlog, bytes] of waiting) {
      if (backlog === this) break;
      free -= bytes;
    }
    return free;
  }

  #mayProceed(bytes: number): boolean {
    if (bytes <= this.#freeRoom()) return true;
    // The room may never come: a reply can exceed the limit, and waiting pipelines hold replies that they cannot send yet.
    const [first] = waiting.keys();
    const movingBytes = sumOf(backlogs, (backlog) => (waiting.has(backlog) ? 0 : backlog.#windowBytes));
    return first === this && movingBytes <= replyLimit() / 2;
  }

  /** The backlogs whose clients have stopped reading, largest first. */
  static #stalled(): Backlog[] {
    const stalled = [...backlogs].filter((backlog) => hasStalled(backlog.#progressAt, true));
    return stalled.sort((a, b) => b.#bytes - a.#bytes);
  }

  static #enforceLimit(): void {
    for (let victim = Backlog.#victim(); victim; victim = Backlog.#victim()) victim.#drop();
  }

  /** The backlog that must be dropped, if any. */
  static #victim(): Backlog | undefined {
    const limit = backlogLimit();
    if (queuedBytes() <= limit) return undefined;
    const [stalled] = Backlog.#stalled();
    if (stalled) return stalled;
    // Messages can pile up behind a full transport long before its client counts as stalled.
    const piledUp = (backlog: Backlog) => (backlog.#isFull ? backlog.#messageBytes : 0);
    if (sumOf(backlogs, piledUp) > limit - replyLimit()) return largestOf([...backlogs], piledUp);
    // The requests and replies of a client that reads are soon gone, even if its transport is full now.
    return queuedBytes() > MAX_QUEUED_BYTES ? largestOf([...backlogs], (backlog) => backlog.#bytes) : undefined;
  }

  readonly #check = (): void => {
    this.#cancelCheck = undefined;
    this.count(0);
  };

  #add(entry: Output | (() => void)): void {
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
        this.#adjust(-entry.bytes.length - ENTRY_OVERHEAD_BYTES, entry.isReply);
        if (!entry.isReply) this.#messageBytes -= entry.bytes.length + ENTRY_OVERHEAD_BYTES;
        this.#isFull = !this.#transport.write(entry.bytes);
        written += entry.bytes.length;
      }
    }
    this.#entries = entries.slice(at);
  }

  #drop(): void {
    this.#isDropped = true;
    this.#entries = this.#entries.filter((entry) => typeof entry === "function");
    this.#reservedBytes = 0;
    this.#messageBytes = 0;
    waiting.delete(this);
    this.#adjust(-this.#bytes, true);
    this.#onDrop?.();
  }

  #adjust(change: number, isReply: boolean): void {
    const bytes = Math.max(this.#bytes + change, 0);
    addQueuedBytes(bytes - this.#bytes);
    this.#bytes = bytes;
    if (isReply) this.#replyBytes = Math.max(this.#replyBytes + change, 0);
    if (bytes > 0 || this.#reservedBytes > 0 || waiting.has(this)) backlogs.add(this);
    else backlogs.delete(this);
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
