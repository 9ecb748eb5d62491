// A connection over any channel that carries RESP3 bytes.
import { ReplyError } from "../../errors/index.js";
import { Decoder, encodeCommands, type Reply } from "../../resp/codec.js";
import { FrameReader } from "../../resp/frames.js";
import { ReplyQueue } from "../../resp/reply-queue.js";
import { skipTransaction } from "../chain.js";
import { word } from "../marks.js";
import type { Connection, ConnectionEvents, Exchange } from "./endpoint.js";
import { commandsIn } from "./pipelining.js";

/** The sending side of a byte stream. */
export interface Channel {
  /** `bytes` are the encoded commands of `batch`. */
  send(bytes: Uint8Array, batch?: readonly Exchange[]): void;
  close(abort: boolean): void;
}

/** Opens a channel that passes the bytes it receives to `onData`. The transport reports a loss to the core itself. */
export type OpenChannel = (onData: (bytes: Uint8Array) => void) => Channel;

const PUSH = 0x3e;
const ERROR = 0x2d;

/** Commands after which MULTI may be refused: by the server that HELLO greets, for another user, or as a nested one. */
const AFFECTS_MULTI = /^(?:hello|auth|reset|multi)$/;

export class RespConnection implements Connection {
  /** The latest reply since the last write, if it is an error. It may explain why the connection is lost next. */
  lastError: ReplyError | undefined;
  /** Whether pushes are decoded as bytes, whatever the mode of the requests. */
  hasBinaryPushes = false;
  readonly #events: ConnectionEvents;
  readonly #channel: Channel;
  readonly #queue = new ReplyQueue<Reply, Exchange>();
  readonly #decoder: Decoder;
  readonly #reader = new FrameReader((bytes, start, end) => this.#take(bytes, start, end));
  /** Confirmations received for the SUBSCRIBE or UNSUBSCRIBE at the head of the queue. */
  #confirmed = 0;
  /** Whether the next transaction waits for the reply to MULTI. Waiting every time would double their latency. */
  #mayRefuseMulti = false;
  /** While that reply is due: the batches to send after the transaction. */
  #held: (readonly Exchange[])[] | undefined;
  #isClosed = false;

  constructor(events: ConnectionEvents, open: OpenChannel, decoder = new Decoder()) {
    this.#decoder = decoder;
    this.#events = events;
    this.#channel = open((bytes) => this.#receive(bytes));
  }

  /** Whether a reply is due. */
  get isBusy(): boolean {
    return this.#queue.first !== undefined;
  }

  /** The exchange that has some of its replies, if there is one. */
  get partlyAnswered(): Exchange | undefined {
    return this.#queue.received > 0 ? this.#queue.first : undefined;
  }

  send(batch: readonly Exchange[]): void {
    if (this.#held) return void this.#held.push(batch);
    const { commands, multiAt, isStateful } = batch[0]!;
    if (isStateful !== false)
      this.#mayRefuseMulti ||= commands.some((args, at) => at !== multiAt && AFFECTS_MULTI.test(word(args[0])));
    if (multiAt !== undefined && this.#mayRefuseMulti) this.#sendInTwoParts(batch[0]!, multiAt + 1);
    else this.#write(batch);
  }

  /** Sends the commands from `split` on only if the MULTI before them succeeds. Otherwise each would run by itself. */
  #sendInTwoParts(exchange: Exchange, split: number): void {
    const { commands } = exchange;
    const part = { ...exchange, atomic: false, multiAt: undefined };
    const resolve = (first: Reply[]) => {
      const held = this.#held!;
      this.#held = undefined;
      this.#mayRefuseMulti = first.at(-1) instanceof ReplyError;
      const isComplete = this.#mayRefuseMulti || split === commands.length;
      const finish = (rest: Reply[]) => exchange.resolve(first.concat(rest));
      // If this throws, the connection is inside MULTI, and is reported as lost.
      if (!isComplete) this.send([{ ...part, commands: commands.slice(split), resolve: finish }]);
      for (const batch of held) this.#sendHeld(batch);
      if (isComplete) exchange.resolve(skipTransaction(first, commands.length));
    };
    this.#held = [];
    try {
      this.#write([{ ...part, commands: commands.slice(0, split), resolve }]);
    } catch (error) {
      this.#held = undefined;
      throw error;
    }
  }

  #sendHeld(batch: readonly Exchange[]): void {
    try {
      if (!this.#isClosed) this.send(batch);
    } catch (error) {
      for (const exchange of batch) exchange.reject(error);
    }
  }

  #write(batch: readonly Exchange[]): void {
    const bytes = encodeCommands(commandsIn(batch));
    for (const exchange of batch) this.#queue.expect(exchange.commands.length, exchange);
    this.lastError = undefined;
    this.#channel.send(bytes, batch);
  }

  close(abort: boolean): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#channel.close(abort);
  }

  #receive(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    this.#events.active();
    try {
      this.#reader.write(bytes);
    } catch (cause) {
      if (!this.#isClosed) this.#events.lost({ cause });
    }
  }

  #take(bytes: Uint8Array, start: number, end: number): void {
    if (this.#isClosed) return;
    const decoder = this.#decoder;
    // With no request outstanding, messages keep the mode of the command that subscribed to them.
    decoder.binary = this.#queue.first?.binary ?? decoder.binary;
    decoder.binary ||= this.hasBinaryPushes && bytes[start] === PUSH;
    const reply = decoder.reset(bytes, start, end).read();
    this.lastError = bytes[start] === ERROR ? (reply as ReplyError) : undefined;
    if (bytes[start] !== PUSH || !Array.isArray(reply)) this.#queue.accept(reply);
    else if (!this.#confirm(reply)) this.#events.push(reply, end - start);
  }

  /** Subscription commands are answered by one push for each channel. The last one counts as the reply. */
  #confirm(push: Reply[]): boolean {
    const args = this.#queue.first?.commands[this.#queue.received];
    if (!args || word(args[0]) !== word(push[0] as string)) return false;
    if (++this.#confirmed >= args.length - 1) {
      this.#confirmed = 0;
      this.#queue.accept(push);
    }
    return true;
  }
}
