// The CLI's connection to a server: a session of the client core that neither resends commands nor reconnects by itself.
// A person must decide whether to repeat a command, and a SCAN cursor is not valid on a server that has restarted.
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import type { Args, Connection, ConnectionEvents, Loss } from "../../client/core/endpoint.js";
import { type Channel, RespConnection } from "../../client/core/resp-connection.js";
import { Session } from "../../client/core/session.js";
import type { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import type { FrameReader } from "../../resp/frames.js";
import { type Node, nodeReader } from "../../resp/nodes.js";

/** Where a server listens: on a port, with or without TLS, on a Unix socket, or at a WebSocket URL. */
export interface Place {
  host: string;
  port: number;
  socket?: string;
  /** Takes the place of the host and port. */
  webSocket?: URL | undefined;
  tls?: ConnectionOptions;
  /** Destroys the socket when it aborts, also during the handshake. */
  signal?: AbortSignal;
}

/** Names a place in a message. */
export const placeText = ({ host, port, socket, webSocket }: Place): string =>
  webSocket?.host ?? socket ?? `${host.includes(":") ? `[${host}]` : host}:${port}`;

/** A channel that can make a fast sender wait. */
interface Stream extends Channel {
  /** Resolves when more bytes may be sent, or the connection has ended. */
  drained?(): Promise<unknown> | undefined;
}

/** Opens a byte stream. `onEnd` is called when it ends, for whatever reason. */
export type Transport = (onData: (bytes: Uint8Array) => void, onEnd: (error: Error) => void) => Promise<Stream>;

function unreachable(place: Place, error: Error & { code?: string }): Error {
  const isNobody = error.code === "ECONNREFUSED" || (place.socket !== undefined && error.code === "ENOENT");
  const text = isNobody
    ? `no server is listening at ${placeText(place)}. Start one with: cachelet serve`
    : `${placeText(place)}: ${error.message}`;
  return Object.assign(new Error(text, { cause: error }), { code: error.code });
}

const drained = (socket: Socket): Promise<void> =>
  new Promise((resolve) => {
    const done = () => (socket.off("drain", done).off("close", done), resolve());
    socket.on("drain", done).on("close", done);
  });

export const overSocket =
  (place: Place): Transport =>
  async (onData, onEnd) => {
    const { host, port, socket: path, tls, signal } = place;
    const to = { host, port, ...(path === undefined ? {} : { path }), noDelay: true };
    const socket: Socket = tls
      ? (await import("node:tls")).connect({ ...to, ...(isIP(host) ? {} : { servername: host }), ...tls })
      : connect(to);
    signal?.addEventListener("abort", () => socket.destroy(signal.reason as Error));
    await once(socket, tls ? "secureConnect" : "connect").catch((error) => Promise.reject(unreachable(place, error)));
    socket.on("data", onData).on("error", onEnd);
    socket.on("close", () => onEnd(new Error("the server closed the connection")));
    return {
      send: (bytes) => void socket.write(bytes),
      drained: () => (socket.writableNeedDrain ? drained(socket) : undefined),
      close: (abort) => void (abort ? socket.destroy() : socket.destroySoon()),
    };
  };

export class Wire {
  readonly session: Session;
  readonly #ended = Promise.withResolvers<void>();
  /** Resolves when the connection has ended. */
  readonly ended = this.#ended.promise;
  /** Why it has. */
  #error: Error | undefined;
  #connection: RespConnection | undefined;
  #opening!: Promise<void>;
  #stream!: Stream;
  /** Whether requests bypass the session, which then need not decode their replies. */
  #isRaw = false;
  #reader: FrameReader | undefined;
  #listener!: (reply: Node) => void;

  private constructor(transport: Transport) {
    const open = (events: ConnectionEvents) => this.#open(transport, events);
    this.session = new Session({ name: "the server", maxRetries: 0, open }, "exclusive");
  }

  /** Rejects if the server is unreachable. */
  static async connect(transport: Transport): Promise<Wire> {
    const wire = new Wire(transport);
    wire.session.connect();
    await wire.#opening;
    return wire;
  }

  #open(transport: Transport, events: ConnectionEvents): Connection {
    if (this.#error) throw this.#error;
    const lost = (loss: Loss) => {
      if (this.#connection !== connection) return;
      this.#error ??= loss.cause as Error;
      this.#ended.resolve();
      events.lost(loss);
    };
    let stream: Stream | undefined;
    const connection: RespConnection = new RespConnection({ ...events, lost }, (onData) => {
      const receive = (bytes: Uint8Array) => {
        if (!this.#isRaw) onData(bytes);
        try {
          this.#reader?.write(bytes);
        } catch (cause) {
          lost({ cause });
        }
      };
      this.#opening = transport(receive, (cause) => lost({ cause })).then((opened) => {
        this.#stream = stream = opened;
      });
      return { send: (bytes) => stream!.send(bytes), close: (abort) => stream?.close(abort) };
    });
    this.#opening.catch((cause: unknown) => lost({ cause }));
    return Object.assign((this.#connection = connection), { ready: this.#opening });
  }

  get isEnded(): boolean {
    return this.#error !== undefined;
  }

  /** The last reply, if it was an error. A server that refuses a request explains why just before it disconnects. */
  get lastError(): ReplyError | undefined {
    return this.#connection?.lastError;
  }

  /** Resolves with the replies, errors included. Strings are bytes. Rejects with the cause if the connection ends. */
  request(commands: readonly Args[]): Promise<Reply[]> {
    return this.session.request(commands, false, true).catch((error: unknown) => Promise.reject(this.#error ?? error));
  }

  /** Passes every later reply and push to `listener`, with the RESP types that printing needs. */
  listen(listener: (reply: Node) => void): void {
    this.#listener = listener;
    this.#reader ??= nodeReader((reply) => this.#listener(reply));
  }

  /** Sends encoded requests, and resolves when more may be sent. From then on, only the listener gets replies. */
  async sendRaw(bytes: Uint8Array): Promise<void> {
    if (this.#error) throw this.#error;
    this.#isRaw = true;
    this.#stream.send(bytes);
    await this.#stream.drained?.();
  }

  /** Closes an idle connection. The next request opens another, with the same user and database. */
  renew(): void {
    if (!this.session.isIdle) return;
    this.#connection = undefined;
    this.session.disconnectIfIdle();
  }

  close(): void {
    this.session.close();
  }
}
