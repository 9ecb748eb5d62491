// The WebSocket of one client of the proxy. It sends each request once, and streams the replies to the client.
//
// A Worker cannot pause incoming messages, so requests are limited by the replies that are outstanding. That requires
// matching replies to requests, which ends at a command whose replies cannot be counted, such as SUBSCRIBE. From then on,
// only TCP slows the client down.
import type { Socket } from "node:net";
import { takesOver } from "../../client/arguments.js";
import type { Args } from "../../client/core/endpoint.js";
import { blockingTime, isRepeatable } from "../../client/core/traits.js";
import { connectWebSocket, type WebSocketClient } from "../../client/core/websocket-node.js";
import { word } from "../../client/names.js";
import { concat, encodeCommand } from "../../resp/codec.js";
import { FrameScanner } from "../../resp/frames.js";
import { KEEP_AWAKE_MS, STATE_LOST } from "../../resp/websocket-protocol.js";
import { type ClientOptions, loginCommands, tokenLogin } from "../client/connection.js";
import { MAX_MESSAGE_BYTES } from "../client/websocket.js";

/** The database behind the proxy. */
export interface Target {
  readonly options: ClientOptions;
  readonly isCluster: boolean;
  /** Reports a problem to the operator. */
  log(text: string): void;
}

/** The size of the unanswered requests at which the client must wait. */
const WINDOW_BYTES = 2 * MAX_MESSAGE_BYTES;

/** Each message is billed. While this much is unanswered, further requests are collected into a full one. */
const BUSY_BYTES = 32 << 10;

/** The replies that may wait for a slow client. */
const OUTPUT_BYTES = 1 << 20;

/** The same while the client waits to send. Some clients, such as redis-py, read only after sending a whole pipeline. */
const PIPELINE_OUTPUT_BYTES = 64 << 20;

/** Both directions have been full for this long before the operator is told. */
const STALL_MS = 10_000;

const [PUSH, ERROR] = [0x3e, 0x2d];

const NOTHING = new Uint8Array();

/** Receives a complete reply, and returns the bytes that the client gets instead. */
type Rewrite = (reply: Uint8Array) => Uint8Array;

/** A request that has no reply yet. */
interface Request {
  readonly size: number;
  readonly mayWrite: boolean;
  blocks: boolean;
  readonly rewrite: Rewrite | undefined;
  next?: Request;
}

export const errorLine = (message: string): string => `-${message.replace(/[\r\n]+/g, " ")}\r\n`;

const isUncountable = (args: Args): boolean => takesOver(args) && !/^(?:hello|monitor)$/.test(word(args[0]));

export class Upstream {
  /** Whether the replies to further requests can be identified. */
  matchesReplies = true;
  readonly #client: Socket;
  readonly #target: Target;
  /** Names the client in the log. */
  readonly #name: string;
  #socket: WebSocketClient | undefined;
  #state: "open" | "closing" | "closed" = "open";
  #isSocketFull = false;
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;
  #oldest: Request | undefined;
  #newest: Request | undefined;
  /** The size of the requests from `#oldest` to `#newest`, including those that are unsent. */
  #unansweredBytes = 0;
  #hasUnmatchedWrite = false;
  /** Undefined once the output is not RESP, as after SYNC. */
  #scanner: FrameScanner | undefined = new FrameScanner();
  /** The frame that has partly arrived. A reply is held only if it will be rewritten. */
  #frame: { request: Request | undefined; held: Uint8Array[] } | undefined;
  #isMonitoring = false;
  #isWatching = false;
  #isQueueing = false;
  #isWaitingForRoom = false;
  /** Whether the last request has been queued. */
  #isFinishing = false;
  #keepAwakeTimer: ReturnType<typeof setInterval> | undefined;
  /** The one caller that waits for a condition. */
  #waiter: { isMet(): boolean; resolve(): void } | undefined;

  constructor(client: Socket, target: Target) {
    this.#client = client;
    this.#target = target;
    this.#name = `client ${client.remoteAddress}:${client.remotePort}`;
    client.on("drain", this.#update).on("end", this.#update).on("close", this.#update);
  }

  /** Connects and logs in. If that fails, the client gets an error and is disconnected. */
  async open(): Promise<void> {
    const { options, isCluster } = this.#target;
    const { protocols, commands } = tokenLogin();
    const listener = {
      message: (bytes: Uint8Array) => this.#receive(bytes),
      drained: () => {
        this.#isSocketFull = false;
        this.#update();
      },
      closed: (why: string) => this.#closed(why),
    };
    try {
      this.#socket = await connectWebSocket(options.webSocket!, { protocols, tls: options.tls }, listener);
    } catch (error) {
      return this.#closed((error as Error).message);
    }
    this.#keepAwakeTimer = setInterval(() => this.#keepAwake(), KEEP_AWAKE_MS);
    const checkLogin = (reply: Uint8Array) => {
      if (reply[0] === ERROR) this.#fail(`the login was refused (${Buffer.from(reply.subarray(1, -2)).toString()})`);
      return NOTHING;
    };
    for (const args of [...commands, ...loginCommands(options)]) this.#enqueue(args, checkLogin, false);
    // See js/cloudflare/cluster/socket-standalone.ts.
    if (isCluster) this.#enqueue(["CLIENT", "CAPA", "standalone"], () => NOTHING, false);
    await this.settled();
  }

  /** Queues a request until the next {@link flush}. Returns a promise if the next one must wait. */
  send(args: Args, rewrite?: Rewrite): Promise<void> | undefined {
    if (this.#state !== "open") return undefined;
    this.#noteTransaction(word(args[0]));
    const changesMode = isUncountable(args);
    if (changesMode) this.matchesReplies = false;
    this.#enqueue(args, rewrite, !changesMode && !isRepeatable(args));
    return this.#hasRoom() ? undefined : this.#waitForRoom();
  }

  #noteTransaction(name: string): void {
    if (name === "multi") this.#isQueueing = true;
    else if (this.#isQueueing && (name === "exec" || name === "discard")) this.#isQueueing = this.#isWatching = false;
    else if (!this.#isQueueing && (name === "watch" || name === "unwatch")) this.#isWatching = name === "watch";
  }

  /** Sends MONITOR. If it is refused, replies can still be matched. */
  async monitor(args: Args): Promise<void> {
    this.#isMonitoring ||= !this.matchesReplies;
    const note = (reply: Uint8Array) => {
      this.#isMonitoring = Buffer.from(reply).toString() === "+OK\r\n";
      this.matchesReplies = !this.#isMonitoring;
      return reply;
    };
    this.#enqueue(args, note, false);
    await this.settled();
  }

  /** Sends the queued requests, unless the database is busy and they do not fill a message. */
  flush(): void {
    if (this.#unsentBytes === 0 || this.#state !== "open") return;
    const isBusy = this.matchesReplies && this.#unansweredBytes - this.#unsentBytes >= BUSY_BYTES;
    if (isBusy && !this.#isFinishing && this.#unsentBytes < MAX_MESSAGE_BYTES) return;
    const bytes = concat(this.#unsent.splice(0));
    this.#unsentBytes = 0;
    for (let at = 0; at < bytes.length; at += MAX_MESSAGE_BYTES)
      this.#isSocketFull = !this.#socket!.send(bytes.subarray(at, at + MAX_MESSAGE_BYTES));
  }

  /** Resolves when all requests have their replies, so that the proxy may write one of its own. */
  settled(): Promise<void> {
    return this.#until(() => !this.#oldest && !this.#frame && this.#client.writableLength <= PIPELINE_OUTPUT_BYTES);
  }

  /** Delivers the outstanding replies, and closes the WebSocket. */
  async finish(): Promise<void> {
    this.#isFinishing = true;
    await this.#until(() => !this.#oldest);
    this.#close();
    await this.#until(() => false);
  }

  #enqueue(args: Args, rewrite: Rewrite | undefined, mayWrite: boolean): void {
    const bytes = encodeCommand(args);
    this.#unsent.push(bytes);
    this.#unsentBytes += bytes.length;
    if (!this.matchesReplies) {
      this.#hasUnmatchedWrite ||= mayWrite;
      return;
    }
    const request: Request = { size: bytes.length, mayWrite, blocks: blockingTime(args) > 0, rewrite };
    if (this.#oldest) this.#newest!.next = request;
    else this.#oldest = request;
    this.#newest = request;
    this.#unansweredBytes += request.size;
  }

  #hasRoom(): boolean {
    return !this.#isSocketFull && this.#unansweredBytes < WINDOW_BYTES;
  }

  async #waitForRoom(): Promise<void> {
    const stallTimer = setTimeout(() => {
      if (this.#client.writableLength <= PIPELINE_OUTPUT_BYTES) return;
      this.#target.log(`${this.#name} is paused until it reads its replies. If it hangs, send smaller pipelines`);
    }, STALL_MS);
    this.#isWaitingForRoom = true;
    await this.#until(() => !this.#isSocketFull && this.#unansweredBytes <= WINDOW_BYTES / 2);
    this.#isWaitingForRoom = false;
    clearTimeout(stallTimer);
  }

  /** Resolves when a condition is met, or the WebSocket has closed. */
  #until(isMet: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#waiter = { isMet, resolve };
      this.#update();
    });
  }

  /** Reacts to any change on either side. */
  readonly #update = (): void => {
    const client = this.#client;
    if (this.#socket && this.#state !== "closed") {
      this.flush();
      if (client.destroyed) this.#close();
      else if (this.#isFinishing) this.#cancelIfAbandoned();
      const limit = this.#isWaitingForRoom ? PIPELINE_OUTPUT_BYTES : OUTPUT_BYTES;
      this.#socket.setPaused(!client.destroyed && client.writableLength > limit);
    }
    if (this.#state === "closed" || this.#waiter?.isMet()) {
      this.#waiter?.resolve();
      this.#waiter = undefined;
    }
  };

  /** Hibernation would end MONITOR, transactions and blocking commands. Empty messages prevent it, unlike ping frames. */
  #keepAwake(): void {
    this.#cancelIfAbandoned();
    const needsObject = this.#isMonitoring || this.#isWatching || this.#isQueueing || this.#oldest?.blocks;
    if (needsObject && !this.#target.isCluster) this.#socket!.send("");
  }

  /** A client that has stopped sending may be gone, so its blocking command must not take an element that arrives later. */
  #cancelIfAbandoned(): void {
    const request = this.#oldest;
    if (!request?.blocks || !this.#client.readableEnded) return;
    request.blocks = false;
    // A cluster drops its replies when the WebSocket closes, even if the command has found an element at once.
    if (!this.#target.isCluster || !this.matchesReplies) return this.#close();
    this.#enqueue(["CLIENT", "UNBLOCK", 0], () => NOTHING, false);
    this.flush();
  }

  #receive(bytes: Uint8Array): void {
    const output: Uint8Array[] = [];
    let start = 0;
    for (let at = 0; at < bytes.length && this.#scanner;) {
      const frame = (this.#frame ??= { request: bytes[at] === PUSH ? undefined : this.#oldest, held: [] });
      const end = this.#scan(bytes, at);
      const next = end < 0 ? bytes.length : end;
      const rewrite = frame.request?.rewrite;
      if (rewrite) {
        output.push(bytes.subarray(start, at));
        frame.held.push(bytes.subarray(at, next));
        start = next;
      }
      at = next;
      if (end < 0) break;
      this.#frame = undefined;
      if (rewrite) output.push(rewrite(concat(frame.held)));
      this.#unansweredBytes -= frame.request?.size ?? 0;
      if (frame.request) this.#oldest = frame.request.next;
    }
    // A copy, because a short piece would keep the whole buffer of the socket alive.
    const joined = concat([...output, bytes.subarray(start)]);
    if (this.#client.writable && this.#state !== "closed" && joined.length > 0) this.#client.write(joined);
    this.#update();
  }

  #scan(bytes: Uint8Array, at: number): number {
    try {
      return this.#scanner!.scan(bytes, at);
    } catch (error) {
      this.#scanner = undefined;
      if (this.#oldest) this.#fail((error as Error).message);
      return -1;
    }
  }

  /** Replies keep arriving until the database confirms. */
  #close(): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#socket!.end();
  }

  #fail(why: string): void {
    this.#socket!.close();
    this.#closed(why);
  }

  #closed(why: string): void {
    if (this.#state === "closed") return;
    const wasRequested = this.#state === "closing";
    this.#state = "closed";
    const client = this.#client;
    clearInterval(this.#keepAwakeTimer);
    client.off("drain", this.#update).off("end", this.#update).off("close", this.#update);
    if (!wasRequested) this.#report(why);
    else if (this.#oldest || this.#frame) client.end();
    this.#update();
  }

  #hasUnansweredWrite(): boolean {
    for (let request = this.#oldest; request; request = request.next) if (request.mayWrite) return true;
    return this.#hasUnmatchedWrite;
  }

  /** The client takes an error for the reply to its oldest request, so a write must not get one: it may have run. */
  #report(why: string): void {
    const text = `lost the connection to ${this.#target.options.webSocket!.host}: ${why}`;
    // A waking object closes such a socket before it reads any command.
    const hasWrite = !why.includes(STATE_LOST) && this.#hasUnansweredWrite();
    this.#target.log(`${this.#name} ${text}${hasWrite ? ". Its unanswered commands may have run" : ""}`);
    if (this.#client.writable) this.#client.end(hasWrite || this.#frame ? "" : errorLine(`ERR cachelet proxy ${text}`));
  }
}
