// Holds a cluster's output in the Worker while its client reads too slowly.
//
// Shards send messages without backpressure, so the waiting messages of all clients in an isolate share one limit. As with
// `maxmemory-clients`, the client with the most is disconnected first. Replies do not count, because commands wait for them.
import type { Transport } from "../../database/connection.js";

const MAX_QUEUED_BYTES = 32 << 20;

/** The memory that a waiting message takes besides its bytes. */
const ENTRY_OVERHEAD_BYTES = 256;

/** A shard sends up to this much at once, so a drained transport must take as much to keep up. */
const BLOCK_BYTES = 256 << 10;

export const TOO_SLOW = `the subscriber is too slow: more than ${MAX_QUEUED_BYTES} bytes are queued in this Worker`;

interface Entry {
  readonly bytes: Uint8Array;
  /** Only a reply has it. */
  readonly onSent?: () => void;
}

/** The bytes of waiting messages. If a request is cancelled without notice, its entry stays until it is the largest. */
const queuedBytes = new Map<Backlog, number>();
let totalBytes = 0;

export class Backlog {
  readonly #transport: Transport;
  readonly #onOverflow: () => void;
  #entries: Entry[] = [];
  #isFull = false;
  #hasLostMessages = false;
  #isClosing = false;

  /** `onOverflow` is called once messages have been dropped, and must end the connection. */
  constructor(transport: Transport, onOverflow: () => void) {
    this.#transport = transport;
    this.#onOverflow = onOverflow;
  }

  /** Sends a reply. If it has to wait, returns a promise that resolves once it has been sent. */
  reply(bytes: Uint8Array): Promise<void> | undefined {
    if (this.#isFull) return new Promise((onSent) => this.#entries.push({ bytes, onSent }));
    this.#write(bytes);
    return undefined;
  }

  /** Sends output that the client has not asked for. */
  push(bytes: Uint8Array): void {
    if (this.#isFull && !this.#hasLostMessages && this.#transport.hasDrained?.()) this.drained();
    if (!this.#isFull) return this.#write(bytes);
    if (!this.#hasLostMessages) {
      this.#entries.push({ bytes });
      this.#count(bytes.length + ENTRY_OVERHEAD_BYTES);
      while (totalBytes > MAX_QUEUED_BYTES) largestBacklog().#dropMessages();
    }
    if (this.#hasLostMessages) this.#onOverflow();
  }

  /** Continues, because the transport has room again. */
  drained(): void {
    if (this.#hasLostMessages && !this.#isClosing) this.#onOverflow();
    this.#isFull = false;
    let sent = 0;
    for (let written = 0; sent < this.#entries.length && (!this.#isFull || written < BLOCK_BYTES);) {
      const { bytes, onSent } = this.#entries[sent++]!;
      if (onSent) onSent();
      else this.#count(-bytes.length - ENTRY_OVERHEAD_BYTES);
      this.#write(bytes);
      written += bytes.length;
    }
    this.#entries.splice(0, sent);
    if (this.#isClosing) this.close();
  }

  /** Closes the transport after the remaining output. */
  close(): void {
    this.#isClosing = this.#entries.length > 0;
    if (!this.#isClosing) this.#transport.close();
  }

  /** Drops all output, because the client has disconnected. */
  discard(): void {
    this.#dropMessages();
    this.#entries = [];
  }

  #write(bytes: Uint8Array): void {
    this.#isFull = !this.#transport.write(bytes);
  }

  /** Another request may call this, and cannot use this one's transport. The next message or drain reports the loss. */
  #dropMessages(): void {
    this.#hasLostMessages = true;
    this.#entries = this.#entries.filter(({ onSent }) => onSent);
    this.#count(-(queuedBytes.get(this) ?? 0));
  }

  #count(change: number): void {
    const bytes = (queuedBytes.get(this) ?? 0) + change;
    totalBytes += change;
    if (bytes > 0) queuedBytes.set(this, bytes);
    else queuedBytes.delete(this);
  }
}

function largestBacklog(): Backlog {
  return [...queuedBytes].reduce((largest, entry) => (entry[1] > largest[1] ? entry : largest))[0];
}
