// Parses a WebSocket client's messages in batches. A parsed command takes many times the memory of its bytes, so a long
// pipeline waits unparsed.
import { RequestReader } from "../../resp/requests.js";

/** The largest request, in bytes. */
const MAX_REQUEST_BYTES = 32 << 20;

/** The memory of an argument besides its bytes, with the copies that are made on its way to a shard. */
const ARGUMENT_OVERHEAD_BYTES = 256;

/** Consecutive requests. */
export interface RequestBatch {
  readonly requests: Uint8Array[][];
  /** An estimate of their memory. */
  weight: number;
  /** The received bytes that are no longer needed once they have been served. */
  finishedBytes: number;
  /** Set if invalid input follows them. */
  error?: unknown;
}

export class RequestQueue {
  readonly #reader = new RequestReader(MAX_REQUEST_BYTES);
  readonly #messages: Uint8Array[] = [];
  /** The message that is being parsed. Its size includes the beginning of its first request. */
  #current: { requests: Iterator<Uint8Array[], void>; size: number } | undefined;
  /** The first request of the next batch. Parsing it releases a message that has no further one, which may be large. */
  #next: Uint8Array[] | undefined;

  add(message: Uint8Array): void {
    this.#messages.push(message);
  }

  get isEmpty(): boolean {
    return !this.#current && this.#messages.length === 0;
  }

  get hasPartialRequest(): boolean {
    return this.#reader.hasPartialRequest;
  }

  /** Parses requests until they exceed `maxWeight`. Messages that have piled up are joined, so that they leave faster. */
  take(maxWeight: number): RequestBatch {
    const batch: RequestBatch = { requests: [], weight: 0, finishedBytes: 0 };
    try {
      while (!this.isEmpty && batch.weight <= maxWeight) {
        this.#moveNextTo(batch);
        this.#parseNext(batch);
      }
    } catch (error) {
      batch.error = error;
    }
    return batch;
  }

  #parseNext(batch: RequestBatch): void {
    const { requests, size } = (this.#current ??= this.#open(this.#messages.shift()!));
    const { done, value } = requests.next();
    if (!done) {
      this.#next = value;
      return;
    }
    this.#current = undefined;
    batch.finishedBytes += size - this.#reader.partialBytes;
  }

  #moveNextTo(batch: RequestBatch): void {
    if (!this.#next) return;
    batch.requests.push(this.#next);
    for (const arg of this.#next) batch.weight += ARGUMENT_OVERHEAD_BYTES + arg.length;
    this.#next = undefined;
  }

  #open(message: Uint8Array) {
    return { requests: this.#reader.take(message), size: this.#reader.partialBytes + message.length };
  }
}
