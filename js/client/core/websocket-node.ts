// Adapts the WebSocket client of `ws` to a byte stream with backpressure and pings, which the global WebSocket lacks.
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { MAX_TIMER_MS } from "../../timing/timers.js";
import { WebSocket } from "./ws.js";

const NORMAL_CLOSURE = 1000;

/** The code that is reported when the connection ends without a close frame. */
const ABNORMAL_CLOSURE = 1006;

/** The interval between pings, which is also the timeout for a response and for connecting. */
const PING_INTERVAL_MS = 20_000;

/** The server refused the connection, and retrying will not help. */
export class RefusedError extends Error {}

/** Receives the events of a connection. */
export interface Listener {
  /** Takes the next bytes of the stream. */
  message(bytes: Uint8Array): void;
  /** The socket can accept data again. */
  drained(): void;
  closed(why: string): void;
}

/** An open connection. */
export class WebSocketClient {
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  #isAnswered = true;
  #isEnding = false;
  #failure: string | undefined;

  constructor(webSocket: WebSocket, socket: Socket, listener: Listener) {
    this.#webSocket = webSocket;
    this.#socket = socket;
    const timer = setInterval(() => this.#ping(), PING_INTERVAL_MS);
    webSocket.on("message", (bytes: Buffer) => {
      if (bytes.length > 0) listener.message(bytes);
    });
    webSocket.on("error", (error) => this.#fail(error.message));
    webSocket.on("close", (code, reason) => {
      clearInterval(timer);
      if (code === ABNORMAL_CLOSURE) listener.closed(this.#failure ?? "the connection was lost");
      else listener.closed(`closed with ${code}${reason.length > 0 ? `: ${reason}` : ""}`);
    });
    socket.on("drain", () => listener.drained());
    socket.on("error", (error) => (this.#failure ??= error.message));
    // After the close frames, ws waits for the server to end the TCP connection, which workerd can leave open.
    socket.on("finish", () => socket.destroy());
    socket.on("data", () => {
      // Part of a message counts too, because a pong can be behind a long one.
      this.#isAnswered = true;
      // A server that has sent its close frame may not read the data that is still queued.
      if (webSocket.readyState === WebSocket.CLOSING && !this.#isEnding) socket.destroy();
    });
  }

  #ping(): void {
    // A paused socket does not read the response.
    if (!this.#isAnswered && !this.#webSocket.isPaused) return this.#fail("the connection timed out");
    this.#isAnswered = false;
    this.#webSocket.ping();
  }

  #fail(why: string): void {
    this.#failure ??= why;
    this.#webSocket.terminate();
  }

  /** Sends a message. Returns false if the caller should wait for `drained` before it sends more. */
  send(data: Uint8Array | string): boolean {
    if (this.#isEnding) return true;
    this.#webSocket.send(data);
    return !this.#socket.writableNeedDrain;
  }

  /** Stops or resumes reading, so that the server sees backpressure. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#webSocket.isPaused) return;
    this.#isAnswered = true;
    if (isPaused) this.#webSocket.pause();
    else this.#webSocket.resume();
  }

  /** Starts the closing handshake. Messages still arrive until the server completes it. */
  end(): void {
    this.#isEnding = true;
    this.#webSocket.close(NORMAL_CLOSURE);
  }

  close(): void {
    this.end();
    this.#socket.destroySoon();
  }
}

/** Cachelet never answers an upgrade with a page, a redirect or "not found", but the application around it does. */
const isFromAnotherRoute = (status: number): boolean => status < 400 || status === 404;

function rejectedUpgrade(host: string, status: number): Error {
  const hint = isFromAnotherRoute(status) ? ". Check that the URL has the route's path, such as /cache" : "";
  const text = `${host} rejected the WebSocket upgrade with HTTP ${status}${hint}`;
  return status >= 400 && status < 500 && status !== 429 ? new RefusedError(text) : new Error(text);
}

export interface Handshake {
  protocols?: string[];
  headers?: Record<string, string>;
  tls?: ConnectionOptions;
  /** Cancels the attempt to connect. */
  signal?: AbortSignal;
}

/** Connects to a `ws://` or `wss://` address. Rejects with a {@link RefusedError} if retrying will not help. */
export function connectWebSocket(url: URL, handshake: Handshake, listener: Listener): Promise<WebSocketClient> {
  const { protocols = [], headers, tls, signal } = handshake;
  const address = new URL(url);
  address.username = address.password = address.hash = "";
  const options = {
    ...(tls as https.AgentOptions),
    headers,
    signal,
    // The global agents apply the proxy settings of the process.
    agent: url.protocol === "wss:" ? https.globalAgent : http.globalAgent,
    handshakeTimeout: PING_INTERVAL_MS,
    // After end(), a slow reader may take any time for the remaining messages. The pings detect a silent server.
    closeTimeout: MAX_TIMER_MS,
    perMessageDeflate: false,
    // A reply has no size limit, and text is passed on as bytes.
    maxPayload: 0,
    skipUTF8Validation: true,
    finishRequest(request: http.ClientRequest) {
      // ws puts no space after the comma, which Deno's server requires.
      if (protocols.length > 1) request.setHeader("sec-websocket-protocol", protocols.join(", "));
      request.end();
    },
  };
  return new Promise((resolve, reject) => {
    const webSocket = new WebSocket(address, protocols, options);
    let socket: Socket | undefined;
    webSocket.on("upgrade", (response) => (socket = response.socket));
    webSocket.on("open", () => resolve(new WebSocketClient(webSocket, socket!, listener)));
    webSocket.on("unexpected-response", (_, response) => {
      reject(rejectedUpgrade(url.host, response.statusCode!));
      webSocket.terminate();
    });
    webSocket.on("error", (error) =>
      reject(socket ? new RefusedError(`${url.host} sent an invalid WebSocket handshake: ${error.message}`) : error),
    );
  });
}

/** Connects for `openWebSocket()`. `send` may be used once `opened` has been called. */
export function openInNode(
  url: string,
  protocols: string[],
  events: { message(bytes: Uint8Array): void; closed(cause: Error): void },
  opened: () => void,
): { send(data: Uint8Array | string): void; close(): void } {
  const connecting = new AbortController();
  const listener: Listener = {
    // A Buffer's slice() does not copy, unlike that of the Uint8Array that other platforms deliver.
    message: (bytes) => events.message(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)),
    drained() {},
    closed: (why) => events.closed(new Error(why)),
  };
  let client: WebSocketClient | undefined;
  connectWebSocket(new URL(url), { protocols, signal: connecting.signal }, listener).then((connected) => {
    client = connected;
    if (connecting.signal.aborted) client.close();
    else opened();
  }, events.closed);
  return { send: (data) => client!.send(data), close: () => (client ? client.close() : connecting.abort()) };
}
