// A WebSocket that presents and renews a scoped token. resp/scoped-protocol.ts describes the protocol.
import type { Connection, ConnectionEvents, Exchange } from "../../client/core/endpoint.js";
import { RespConnection } from "../../client/core/resp-connection.js";
import { openWebSocket, type WebSocketStream } from "../../client/core/websocket.js";
import { textOf } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import { encodeCommand, type Reply } from "../../resp/codec.js";
import { HEARTBEAT, SCOPED_PROTOCOL, SLOT_PROTOCOL, type TokenProblem } from "../../resp/scoped-protocol.js";
import { afterTicks, timeoutError } from "../../timing/timeouts.js";
import { realTimer } from "../../timing/timers.js";
import { SignedOutError, type Tokens } from "./tokens.js";

const HEARTBEAT_INTERVAL_MS = 30_000;

export interface ScopedEndpoint {
  readonly url: string;
  readonly tokens: Tokens;
  /** The time for the reply to a heartbeat, and for a renewal. */
  readonly timeout: number;
  /** Called before a token is sent. */
  presenting(token: string): void;
  connected(): void;
  revoked(): void;
}

export class ScopedConnection implements Connection {
  readonly ready: Promise<void>;
  readonly #endpoint: ScopedEndpoint;
  readonly #events: ConnectionEvents;
  readonly #resp: RespConnection;
  #receive!: (bytes: Uint8Array) => void;
  #socket: WebSocketStream | undefined;
  /** Unset once the first token has been accepted. */
  #becomeReady: (() => void) | undefined;
  #token = "";
  /** Whether a new token has been requested, and not accepted yet. */
  #isRenewing = false;
  #hasHeartbeats = false;
  #cancelTimer: (() => void) | undefined;
  #isClosed = false;

  constructor(endpoint: ScopedEndpoint, events: ConnectionEvents) {
    this.#endpoint = endpoint;
    this.#events = events;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.ready = promise;
    this.#becomeReady = resolve;
    this.#resp = new RespConnection({ ...events, push: (items, size) => this.#push(items, size) }, (receive) => {
      this.#receive = receive;
      return { send: (bytes) => this.#socket!.send(bytes), close: () => this.#socket?.close() };
    });
    this.#resp.hasBinaryPushes = true;
    void this.#presentToken();
  }

  send(batch: readonly Exchange[]): void {
    this.#resp.send(batch);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer?.();
    this.#resp.close(true);
  }

  /** Checks that the connection still works. */
  probe(): void {
    if (!this.#hasHeartbeats || this.#isRenewing || this.#isClosed) return;
    this.#socket!.send(HEARTBEAT);
    this.#expect("heartbeat");
  }

  #expect(what: string): void {
    const { timeout } = this.#endpoint;
    this.#cancelTimer?.();
    this.#cancelTimer = afterTicks(timeout, () => this.#lose(timeoutError(`no ${what} within ${timeout} ms`)));
  }

  #scheduleHeartbeat(): void {
    if (this.#isRenewing || this.#isClosed) return;
    this.#cancelTimer?.();
    this.#cancelTimer = realTimer(() => this.probe(), HEARTBEAT_INTERVAL_MS);
  }

  async #presentToken(): Promise<void> {
    const { url, tokens } = this.#endpoint;
    this.#isRenewing = !tokens.current;
    try {
      this.#token = await tokens.get();
      if (this.#isClosed) return;
      this.#endpoint.presenting(this.#token);
      this.#socket ??= openWebSocket(url, [SCOPED_PROTOCOL, SLOT_PROTOCOL + parseInt(this.#token.split(".")[1]!)], {
        message: (bytes) => (this.#receive(bytes), this.#scheduleHeartbeat()),
        closed: (cause) => this.#lose(cause),
      });
      this.#socket.send(encodeCommand(["TOKEN", this.#token]));
    } catch (error) {
      this.#lose(error, error instanceof SignedOutError);
    }
  }

  #push(items: Reply[], size: number): void {
    const [kind, subject] = items.slice(0, 2).map(textOf) as [string, string];
    if (kind === "ready") {
      this.#isRenewing = false;
      this.#hasHeartbeats = subject === "1";
      if (!this.#becomeReady) return;
      this.#becomeReady();
      this.#becomeReady = undefined;
      this.#endpoint.connected();
    } else if (kind === "token") this.#refused(subject as TokenProblem);
    else if (kind === "ack") this.#socket!.send(encodeCommand(["ACK", subject]));
    else if (kind === "error") this.#lose(new ReplyError(subject), !subject.startsWith("TRYAGAIN"));
    else this.#events.push(items, size);
  }

  #refused(problem: TokenProblem): void {
    const error = new ReplyError(`WRONGPASS the token is ${problem}`);
    this.#endpoint.tokens.refuse(this.#token, problem);
    if (problem === "revoked") this.#endpoint.revoked();
    // A new token that is refused too leads to the backoff. The server closes a connection whose token it revokes.
    if (this.#isRenewing || (problem === "revoked" && !this.#becomeReady)) return this.#lose(error, this.#isRenewing);
    this.#expect("token");
    void this.#presentToken();
  }

  /** Nothing that a scoped client sends can change data, so every request may be resent. */
  #lose(cause: unknown, rejectsRequests = false): void {
    this.#events.lost({ cause, error: rejectsRequests ? cause : undefined, changedNothing: true });
  }
}
