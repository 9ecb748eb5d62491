// Listening to channels: a session of its own whose pushes become messages, for an iterator or for a listener.
//
// The reference gives Symbol.dispose to the declarations of all clients, where a program's own target has none.
/// <reference lib="esnext.disposable" preserve="true" />
import type { Many } from "../engine/types.js";
import { isBytes } from "../resp/bytes.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Connection, Transport } from "../database/instance.js";
import { type Arg, Decoder, encodeCommand, type Reply } from "../resp/codec.js";
import { checkOptions, type Size, toBytes } from "../errors/options.js";
import { FrameReader } from "../resp/frames.js";
import { isValue } from "./arguments.js";
import type { Backend, Subscriber } from "./backend.js";
import { soon } from "../timing/timers.js";
import { readText } from "../resp/text.js";
import type { Waiter } from "../database/waiters.js";

/** A message as it was published. */
export interface Message<B = string> {
  /** The channel it was published to. */
  channel: string;
  message: B;
  /** The pattern that the channel fits, when patterns are listened to. */
  pattern?: string;
}

/** Called for each message, after the code that published it has come to its end. */
export type Listener<B = string> = (message: Message<B>) => void;

/** How to listen. */
export interface SubscribeOptions {
  /** Most bytes of messages that wait for the listener; more end the subscription. 32 MiB by default. */
  limit?: Size;
  /** Ends the subscription. */
  signal?: AbortSignal;
  /** Called once subscribed, and after each resubscription (after a reconnection or a change of leader tab). Messages published in between are lost. */
  onSubscribe?: () => void;
}

/** A subscription ended because its messages were not taken in time: more of them waited than its limit allows. */
export class LaggedError extends Error {
  override readonly name = "LaggedError";

  constructor(channels: string, limit: number) {
    super(`the subscriber of ${channels} is too slow: more than ${limit} bytes are queued. Read faster or increase the limit option`);
  }
}

const LIMIT = 32 << 20;

/** A bulk string as text. */
export const textOf = (reply: unknown): string => (isBytes(reply) ? readText(reply, 0, reply.length) : String(reply));

/** A transport that decodes a session's output. `size` is the length of the reply in bytes. */
export function inbox(binary: boolean, take: (reply: Reply, isPush: boolean, size: number) => void, close: () => void): Transport {
  const decoder = new Decoder();
  decoder.binary = binary;
  const reader = new FrameReader((bytes, start, end) => take(decoder.reset(bytes, start, end).read(), bytes[start] === 0x3e, end - start));
  return { write: (bytes) => (reader.write(bytes), true), close };
}

/** What sessions are opened on. */
export interface Sessions {
  /** Opens a session for this program that speaks RESP3 with `transport`. */
  connect(transport: Transport): Connection;
  /** Why a session of it has just ended: undefined when all was closed on purpose. */
  whyEnded(): unknown;
  /** Sees to it that time passes and the program lives on, for somebody who waits, until what it returns is called. */
  attend(waiter?: Waiter): () => void;
  /** Whether the engine has replied on a connection, and the reply still waits for the store or for its turn. */
  hasOutput?(connection: Connection): boolean;
  /** What comes for a waiter is given to it by its own {@link attend}, nobody else's. */
  readonly isForRequests?: boolean;
}

/** Subscribes on a new session of an engine in this thread, which confirms or refuses at once. */
function subscribeOn(sessions: Sessions, command: string, names: readonly Arg[], binary: boolean, subscriber: Subscriber): Connection {
  let unconfirmed = names.length;
  let refusal: Reply | undefined;
  const take = (reply: Reply, isPush: boolean, size: number) => {
    if (!isPush) refusal = reply;
    else if (unconfirmed === 0) subscriber.push(reply as Reply[], size);
    else if (--unconfirmed === 0) subscriber.subscribed();
  };
  const connection = sessions.connect(inbox(binary, take, () => subscriber.ended(sessions.whyEnded())));
  connection.receive(encodeCommand([command, ...names]));
  if (refusal === undefined) return connection;
  connection.close();
  throw refusal;
}

/** Messages of some channels. Iterate over it once, or give a listener; `unsubscribe` ends it. */
export class Subscription<B = string> implements AsyncIterableIterator<Message<B>> {
  /** Absent if the database is in another thread or process. */
  readonly #sessions: Sessions | undefined;
  /** The open subscriptions of its client, which ends them when it closes. */
  readonly #siblings: Set<{ unsubscribe(): void }>;
  readonly #channels: string;
  readonly #limit: number;
  readonly #listener: Listener<B> | undefined;
  readonly #signal: AbortSignal | undefined;
  /** @internal Resolves when the server has confirmed the subscription, if it did not do so at once. */
  readonly confirmed: Promise<void> | undefined;
  #connection: { close(): void } | undefined;
  #queue: { message: Message<B>; size: number }[] = [];
  #head = 0;
  #waiting: { resolve: (result: IteratorResult<Message<B>>) => void; reject: (error: unknown) => void; rest: () => void }[] = [];
  #size = 0;
  #isOver = false;
  #error: unknown;
  #isDelivering = false;
  #done: Promise<void> | undefined;
  #settle: ((error: unknown) => void) | undefined;
  #rest = () => {};

  /** @internal */
  constructor(source: Sessions | Backend, siblings: Set<{ unsubscribe(): void }>, command: string, channels: Many, binary: boolean, listener?: Listener<B>, options: SubscribeOptions = {}) {
    const method = command.toLowerCase();
    if (listener && typeof listener !== "function") {
      throw new TypeError(`${method}() expects a function as its second argument. Pass several names as an array: ${method}(["a", "b"], listener, options)`);
    }
    checkOptions(method, options, { limit: 1, signal: 1, onSubscribe: 1 });
    const names = Array.isArray(channels) ? (channels as readonly Arg[]) : [channels as Arg];
    if (!names.every(isValue)) throw new TypeError(`${method}() expects a name or an array of names as its first argument`);
    this.#siblings = siblings;
    this.#channels = names.map(textOf).join(", ");
    this.#limit = toBytes("limit", options.limit ?? LIMIT);
    this.#listener = listener;
    this.#signal = options.signal;
    const { onSubscribe } = options;
    if (onSubscribe && typeof onSubscribe !== "function") throw new TypeError(`${method}() expects a function for onSubscribe`);
    const subscriber: Subscriber = {
      push: (items, size) => this.#take(items, size),
      subscribed: () => onSubscribe && soon(onSubscribe),
      ended: (error) => this.#end(error),
    };
    options.signal?.throwIfAborted();
    if ("listen" in source) ({ confirmed: this.confirmed } = this.#connection = source.listen([command, ...names], binary, subscriber));
    else this.#connection = subscribeOn((this.#sessions = source), command, names, binary, subscriber);
    siblings.add(this);
    if (listener) void this.done;
    if (listener && this.#sessions?.isForRequests) this.#rest = this.#sessions.attend({ look: () => this.#announce(), lost: this.#abort });
    this.#signal?.addEventListener("abort", this.#abort);
  }

  /** Settles when the subscription ends: with a rejection when it was not by `unsubscribe`, the signal or `close`. */
  get done(): Promise<void> {
    this.#done ??= new Promise<void>((resolve, reject) => {
      this.#settle = (error) => (error === undefined ? resolve() : reject(error));
      if (this.#isOver) this.#settle(this.#error);
    });
    return this.#done;
  }

  /** Ends the subscription. Messages that came before can still be iterated over. */
  unsubscribe(): void {
    this.#end();
  }

  [Symbol.dispose](): void {
    this.unsubscribe();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.unsubscribe();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** The next message. Throws {@link LaggedError} behind the last one of a subscription that lagged. */
  next(): Promise<IteratorResult<Message<B>>> {
    if (this.#listener) return Promise.reject(new TypeError("cannot iterate over a subscription that has a listener"));
    const message = this.#shift();
    if (message) return Promise.resolve({ value: message, done: false });
    if (!this.#isOver) return new Promise((resolve, reject) => this.#wait(resolve, reject));
    if (this.#error === undefined) return this.return();
    const error = this.#error;
    this.#error = undefined;
    return Promise.reject(error);
  }

  #wait(resolve: (result: IteratorResult<Message<B>>) => void, reject: (error: unknown) => void): void {
    const waiting = { resolve, reject, rest: () => {} };
    const look = () => {
      const message = this.#waiting[0] === waiting ? this.#shift() : undefined;
      if (!message) return;
      this.#waiting.shift();
      waiting.rest();
      resolve({ value: message, done: false });
    };
    this.#waiting.push(waiting);
    if (this.#sessions) waiting.rest = this.#sessions.attend({ look, lost: this.#abort });
  }

  /** Ends the subscription: what leaving a `for await` does. */
  return(): Promise<IteratorResult<Message<B>>> {
    this.unsubscribe();
    this.#queue = [];
    this.#head = 0;
    return Promise.resolve({ value: undefined, done: true });
  }

  #abort = () => this.unsubscribe();

  #take(items: Reply[], size: number): void {
    if (this.#isOver) return;
    const kind = textOf(items[0]);
    if (kind === "message" || kind === "smessage") this.#put({ channel: textOf(items[1]), message: items[2] as B }, size);
    else if (kind === "pmessage") this.#put({ channel: textOf(items[2]), message: items[3] as B, pattern: textOf(items[1]) }, size);
  }

  #put(message: Message<B>, size: number): void {
    const waiting = this.#sessions?.isForRequests ? undefined : this.#waiting.shift();
    if (waiting) {
      waiting.rest();
      waiting.resolve({ value: message, done: false });
      return;
    }
    if (this.#size + size > this.#limit) {
      // Not while the engine hands out its output: ending a session there would change what it walks over.
      this.#end(new LaggedError(this.#channels, this.#limit));
      return;
    }
    this.#size += size;
    this.#queue.push({ message, size });
    if (!this.#sessions?.isForRequests) this.#announce();
  }

  /** Has the listener called when this stretch ends. */
  #announce(): void {
    if (!this.#listener || this.#isDelivering || this.#head === this.#queue.length) return;
    this.#isDelivering = true;
    soon(() => this.#deliver());
  }

  #shift(): Message<B> | undefined {
    if (this.#head === this.#queue.length) return undefined;
    const { message, size } = this.#queue[this.#head]!;
    this.#size -= size;
    this.#head++;
    // Releases delivered messages, which no longer count towards the limit.
    if (this.#head * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    return message;
  }

  #deliver(): void {
    this.#isDelivering = false;
    for (let message = this.#shift(); message; message = this.#shift()) {
      try {
        this.#listener!(message);
      } catch (error) {
        // The listener's own failure is its program's to see; the messages behind it still come.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }

  #end(error?: unknown): void {
    if (this.#isOver) return;
    this.#siblings.delete(this);
    this.#isOver = true;
    this.#error = error;
    this.#signal?.removeEventListener("abort", this.#abort);
    this.#rest();
    if (error instanceof LaggedError) soon(() => this.#connection?.close());
    else this.#connection?.close();
    for (const { resolve, reject, rest } of this.#waiting.splice(0)) {
      rest();
      if (error === undefined) resolve({ value: undefined, done: true });
      else reject(error);
    }
    this.#settle?.(error);
  }
}
