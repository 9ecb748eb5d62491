// The WebSocket transport of a client that has the full token or a password. The peer is `cachelet serve`, a Durable
// Object that may hibernate, or the Worker in front of a cluster of objects.
import type { Args, Connection, ConnectionEvents, Exchange, Role } from "../client/core/endpoint.js";
import { commandsIn, sizeOf } from "../client/core/pipelining.js";
import { RespConnection } from "../client/core/resp-connection.js";
import { serverSettings } from "../client/core/tcp.js";
import { openWebSocket, type WebSocketStream } from "../client/core/websocket.js";
import { word } from "../client/marks.js";
import { textOf } from "../client/subscription.js";
import { ReplyError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import type { WebSocketUrl } from "../resp/url.js";
import { KEEP_AWAKE_MS, RESP_PROTOCOL, STATE_LOST, TOKEN_PROTOCOL } from "../resp/websocket-protocol.js";
import { timeoutError } from "../timing/timeouts.js";
import { realTimer } from "../timing/timers.js";
import type { RemoteEndpoint } from "./executor.js";
import type { RemoteOptions } from "./options.js";

/** Every heartbeat wakes a hibernating object. */
const HEARTBEAT_INTERVAL_MS = 300_000;

/** A cluster's socket is one Worker invocation, which may make 1,000 subrequests. A batch takes one for each of its shards. */
const BATCHES_PER_CLUSTER_SOCKET = 200;

/** A cluster fetches large replies in several calls, so this many bytes of them count as another batch. */
const REPLY_BYTES_PER_BATCH = 1 << 20;

/** A cluster's Worker holds the requests that wait for a shard, within a limit that all of its clients share. */
const MAX_CLUSTER_WINDOW_BYTES = 1 << 20;

/** The state that the connections to one URL share. */
interface Peer {
  readonly url: string;
  readonly commandTimeout: number;
  isCluster: boolean;
  cursorResets: number;
}

/** If `options.token` is a function, `firstToken` is the result of its first call. */
export function webSocketEndpoint(url: WebSocketUrl, options: RemoteOptions, firstToken?: string): RemoteEndpoint {
  const { token, dial, commandTimeout } = options;
  if (dial) throw new TypeError("the dial option requires a redis:// or rediss:// URL");
  let isFirst = true;
  const nextToken = async () => {
    if (typeof token !== "function") return token;
    if (!isFirst) return token();
    isFirst = false;
    return firstToken;
  };
  const settings = serverSettings(url, options);
  const peer = { url: url.href, commandTimeout: settings.commandTimeout!, isCluster: false, cursorResets: 0 };
  return {
    ...settings,
    traits: { address: url.href },
    heartbeatInterval: commandTimeout === undefined ? HEARTBEAT_INTERVAL_MS : undefined,
    cursorResets: () => peer.cursorResets,
    isCluster: () => peer.isCluster,
    open: (events, role) => new WebSocketConnection(peer, nextToken(), events, role),
  };
}

/**
 * The standard WebSocket reports a refused upgrade like an unreachable server, so a missing token is only a possible
 * cause. An error with a code, such as ECONNREFUSED, rules it out.
 */
function withTokenHint(cause: Error): Error {
  if ("code" in cause) return cause;
  return new Error(`${cause.message} (check the URL, and whether the server needs a token: no token was given)`, {
    cause,
  });
}

class WebSocketConnection implements Connection {
  readonly ready: Promise<void>;
  readonly #events: ConnectionEvents;
  readonly #role: Role;
  readonly #peer: Peer;
  #socket!: WebSocketStream;
  #resp: RespConnection | undefined;
  #batches = 0;
  #receivedBytes = 0;
  /** The size of the requests to a cluster since all were last answered. */
  #windowBytes = 0;
  /** Whether a cluster has accepted CLIENT CAPA, and so answers empty messages. */
  #hasExtensions = false;
  /** How long empty messages have been unanswered. */
  #silenceMs = 0;
  #isWatching = false;
  /** Whether new batches are left for the next socket, which is opened once this one has all of its replies. */
  #isRetiring = false;
  /** Whether the next connection is known to reach the same data. */
  #keepsCursors = false;
  #isClosed = false;
  #cancelTimer = () => {};

  constructor(peer: Peer, token: Promise<string | null | undefined>, events: ConnectionEvents, role: Role) {
    this.#events = events;
    this.#role = role;
    this.#peer = peer;
    this.ready = token.then((known) => void (this.#isClosed || this.#open(peer.url, known)));
  }

  /** A blocking command's cancellation must never wait. */
  get isPaused(): boolean {
    return this.#windowBytes > MAX_CLUSTER_WINDOW_BYTES && this.#role !== "blocking";
  }

  send(batch: readonly Exchange[]): void {
    if (this.#batches++ === 0) return this.#sendHandshake(batch[0]!);
    this.#isRetiring ||= this.#isUsedUp;
    if (this.#isRetiring) return this.#retireIfIdle();
    const { isStateful, commands } = batch[0]!;
    for (const name of isStateful ? commands.map((args) => word(args[0])) : [])
      if (/^(?:watch|unwatch|exec|discard)$/.test(name)) this.#isWatching = name === "watch";
    if (!this.#resp!.isBusy) this.#windowBytes = 0;
    if (this.#peer.isCluster) for (const args of commandsIn(batch)) this.#windowBytes += sizeOf(args);
    this.#resp!.send(batch);
  }

  close(abort: boolean): void {
    this.#isClosed = true;
    this.#cancelTimer();
    if (abort && !this.#keepsCursors && (this.#role === "shared" || this.#role === "exclusive"))
      this.#peer.cursorResets++;
    this.#resp?.close(abort);
  }

  /** A new socket would lose watched keys and messages, and could not cancel a command that blocks on this one. */
  get #isUsedUp(): boolean {
    const batches = this.#batches + Math.floor(this.#receivedBytes / REPLY_BYTES_PER_BATCH);
    if (!this.#peer.isCluster || batches <= BATCHES_PER_CLUSTER_SOCKET || this.#isWatching) return false;
    return this.#role === "blocking" ? !this.#resp!.isBusy : this.#role !== "subscription";
  }

  /** The token is the first command, because URLs and headers are logged. */
  #open(url: string, token: string | null | undefined): void {
    const events = this.#events;
    const push = (items: Reply[], size: number) =>
      this.#hasExtensions && textOf(items[0]) === "reconnect"
        ? events.lost({ cause: new Error(textOf(items[1])) })
        : events.push(items, size);
    let wasHeard = false;
    this.#resp = new RespConnection({ ...events, push }, (onData) => {
      const message = (bytes: Uint8Array) => {
        wasHeard = true;
        this.#silenceMs = 0;
        this.#receivedBytes += bytes.length;
        onData(bytes);
        if (this.#isRetiring) this.#retireIfIdle();
      };
      const closed = (cause: Error) => this.#lost(wasHeard || token ? cause : withTokenHint(cause));
      return (this.#socket = openWebSocket(url, [token ? TOKEN_PROTOCOL : RESP_PROTOCOL], { message, closed }));
    });
    if (!token) return;
    this.#sendOwn(["AUTH", "default", token], ([reply]) => {
      if (reply instanceof ReplyError) events.lost({ error: reply, isPermanent: reply.code === "WRONGPASS" });
    });
  }

  #sendOwn(args: Args, resolve: (replies: Reply[]) => void = () => {}): void {
    const reject = (cause: unknown) => this.#events.lost({ cause });
    this.#resp!.send([{ commands: [args], atomic: false, binary: false, resolve, reject }]);
  }

  #sendHandshake(handshake: Exchange): void {
    const resolve = (replies: Reply[]) => {
      // The Worker in front of a cluster has no client IDs. js/cloudflare/cluster/socket.ts describes its extensions.
      this.#keepsCursors = this.#peer.isCluster = (replies[0] as { id?: Reply } | null)?.id === 0;
      if (this.#peer.isCluster)
        this.#sendOwn(["CLIENT", "CAPA", "reconnect"], ([reply]) => (this.#hasExtensions = reply === 1));
      if (this.#role === "blocking") this.#keepAwake();
      handshake.resolve(replies);
    };
    this.#resp!.send([{ ...handshake, resolve }]);
  }

  /**
   * Hibernation would restart a blocking command's timeout, so empty messages prevent it. It would also change the client
   * ID that CLIENT UNBLOCK needs, so an idle connection is closed. A cluster answers the messages, because it cannot be
   * asked about this connection on another one.
   */
  #keepAwake(): void {
    const { commandTimeout } = this.#peer;
    const interval = Math.min(KEEP_AWAKE_MS, commandTimeout / 2);
    this.#cancelTimer = realTimer(() => {
      if (!this.#resp!.isBusy) return this.#retireIfIdle();
      if (this.#hasExtensions && this.#silenceMs >= commandTimeout)
        return this.#lost(timeoutError(`no reply within ${commandTimeout} ms`));
      this.#silenceMs += interval;
      this.#socket.send("");
      this.#keepAwake();
    }, interval);
  }

  #retireIfIdle(): void {
    if (!this.#resp!.isBusy) this.#handOver(new Error("the connection was replaced"));
  }

  #lost(cause: Error): void {
    if (cause.message.startsWith(`closed with 1012: ${STATE_LOST}`)) this.#handOver(cause);
    else this.#events.lost({ cause });
  }

  /** Reports a loss after which even writes can be resent, because every command that has run has its reply. */
  #handOver(cause: Error): void {
    const { partlyAnswered } = this.#resp!;
    this.#keepsCursors = true;
    this.#events.lost({ cause, failover: "orderly", changedNothing: !partlyAnswered });
  }
}
