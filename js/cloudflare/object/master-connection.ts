// A replica's connection for the batches that it forwards. Their replies may be larger than the isolate, and the size is
// known only as they arrive. Large ones are therefore not decoded, and are read from the socket only on demand.
import type { Connection, ConnectionEvents, Exchange } from "../../client/core/endpoint.js";
import { RespConnection } from "../../client/core/resp-connection.js";
import { tcpChannel } from "../../client/core/tcp.js";
import type { Dial } from "../../database/links.js";
import { ClosedError } from "../../errors/index.js";
import { CHUNK_BYTES } from "../../http/reply-streams.js";
import { FrameScanner } from "../../resp/frames.js";
import { encode } from "../../resp/text.js";
import type { RedisUrl } from "../../resp/url.js";
import { realTimer } from "../../timing/timers.js";

const PUSH = 0x3e;

/** Takes the place of a reply that is not decoded, so that later replies still match their commands. */
const PLACEHOLDER = encode("_\r\n");

/** How often a paused connection reports activity. Its silence is not the master's, and must not cause a timeout. */
const PAUSED_ACTIVITY_MS = 1_000;

/**
 * The undecoded replies of one request. A request with large replies is rejected with this object, so that the client
 * core never resends it. Its connection reads nothing else until {@link release} is called.
 */
export class RawReplies {
  size = 0;
  isComplete = false;
  readonly #pieces: Uint8Array[] = [];
  readonly #resume: () => void;
  #onChange: (() => void) | undefined;
  #error: Error | undefined;
  #isReleased = false;

  constructor(resume: () => void) {
    this.#resume = resume;
  }

  get pausesConnection(): boolean {
    return !this.#isReleased && !this.#onChange;
  }

  /** Returns the next bytes, once they exceed `maxBytes` or are the last. They may end within a reply. */
  read(maxBytes: number): Promise<{ pieces: Uint8Array[]; isLast: boolean }> {
    return new Promise((resolve, reject) => {
      this.#onChange = () => {
        if (this.#error) return reject(this.#error);
        if (!this.isComplete && this.size <= maxBytes) return;
        this.#onChange = undefined;
        this.size = 0;
        resolve({ pieces: this.#pieces.splice(0), isLast: this.isComplete });
      };
      this.#onChange();
      this.#resume();
    });
  }

  /** Discards any unread bytes, and lets the connection continue. */
  release(): void {
    this.#isReleased = true;
    this.#pieces.length = 0;
    this.#resume();
  }

  add(piece: Uint8Array): void {
    if (this.#isReleased) return;
    this.#pieces.push(piece);
    this.size += piece.length;
    this.#onChange?.();
  }

  end(error?: Error): void {
    this.#error = error;
    this.isComplete = !error;
    this.#onChange?.();
  }
}

export class MasterConnection implements Connection {
  readonly #events: ConnectionEvents;
  readonly #connection: RespConnection;
  readonly #scanner = new FrameScanner();
  readonly #unanswered: Exchange[] = [];
  #decode!: (bytes: Uint8Array) => void;
  /** The first byte of the frame that is arriving. */
  #frameType: number | undefined;
  /** The decoder gets only complete frames, because it could not give up a partial one. */
  #frame: Uint8Array[] = [];
  /** The replies to the first unanswered exchange. */
  #current = this.#newReplies();
  /** The latest replies that were too large to decode. */
  #large: RawReplies | undefined;
  #wake: (() => void) | undefined;

  constructor(dial: Dial, master: RedisUrl, events: ConnectionEvents) {
    this.#events = events;
    this.#connection = new RespConnection(events, (decode) => {
      this.#decode = decode;
      return tcpChannel(dial, master, events, (bytes) => this.#receive(bytes));
    });
  }

  send(batch: readonly Exchange[]): void {
    const tracked = batch.map((exchange): Exchange => ({
      ...exchange,
      resolve: (replies) => {
        const isDecoded = this.#current !== this.#large;
        this.#unanswered.shift();
        this.#current.end();
        this.#current = this.#newReplies();
        if (isDecoded) exchange.resolve(replies);
      },
    }));
    this.#connection.send(tracked);
    for (const exchange of batch) this.#unanswered.push(exchange);
  }

  close(abort: boolean): void {
    this.#connection.close(abort);
    this.#current.end(new ClosedError("the connection to the master"));
    this.#current.release();
    this.#large = undefined;
  }

  #newReplies(): RawReplies {
    return new RawReplies(() => this.#wake?.());
  }

  #receive(bytes: Uint8Array): Promise<void> | undefined {
    this.#events.active();
    for (let start = 0; start < bytes.length;) {
      const end = this.#scanner.scan(bytes, start);
      const piece = bytes.subarray(start, end < 0 ? bytes.length : end);
      start += piece.length;
      this.#take(piece, end >= 0);
    }
    return this.#large?.pausesConnection ? this.#pause() : undefined;
  }

  #take(piece: Uint8Array, endsFrame: boolean): void {
    const exchange = this.#unanswered[0];
    this.#frameType ??= piece[0];
    this.#frame.push(piece);
    if (exchange && this.#frameType !== PUSH) {
      const replies = this.#current;
      replies.add(piece);
      if (replies !== this.#large && replies.size > CHUNK_BYTES) exchange.reject((this.#large = replies));
      if (replies === this.#large) this.#frame = [PLACEHOLDER];
    }
    if (!endsFrame) return;
    this.#frameType = undefined;
    for (const bytes of this.#frame.splice(0)) this.#decode(bytes);
  }

  async #pause(): Promise<void> {
    while (this.#large?.pausesConnection) {
      const { promise: woken, resolve: wake } = Promise.withResolvers<void>();
      this.#wake = wake;
      const cancelTimer = realTimer(wake, PAUSED_ACTIVITY_MS);
      await woken;
      cancelTimer();
      this.#events.active();
    }
  }
}
