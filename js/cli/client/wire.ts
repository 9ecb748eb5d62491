// A connection to a server that speaks RESP, replies with their types kept.
import { connect, isIP, type Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { type Arg, encodeCommand, encodeCommands } from "../../resp/codec.js";
import { type Node, nodeReader } from "../../resp/nodes.js";
import { ReplyQueue } from "../../resp/reply-queue.js";

/** Where a server listens: on a port, with TLS where that is said, or on a Unix socket. */
export interface Place {
  host: string;
  port: number;
  socket?: string;
  tls?: ConnectionOptions;
}

/** A place as people write it. */
export const placeText = ({ host, port, socket }: Place): string => socket ?? `${host.includes(":") ? `[${host}]` : host}:${port}`;

/** What keeps a place from being reached, with its name. */
function unreached(place: Place, error: Error & { code?: string }): Error {
  const isNobody = error.code === "ECONNREFUSED" || (place.socket !== undefined && error.code === "ENOENT");
  const text = isNobody ? `no server is listening at ${placeText(place)}. Start one with: cachelet serve` : `${placeText(place)}: ${error.message}`;
  return Object.assign(new Error(text, { cause: error }), { code: error.code });
}

/** One connection. Commands are answered in turn; RESP3's pushes go to {@link Wire.onPush}. */
export class Wire {
  /** Told of pushes that answer no command. */
  onPush: (push: Node) => void = () => {};
  /** Told when the connection ends. */
  onEnd: () => void = () => {};
  readonly #reader = nodeReader((reply) => {
    if (this.#listener) this.#listener(reply);
    else if (reply.type === "push" || !this.#queue.accept(reply)) this.onPush(reply);
  });
  readonly #queue = new ReplyQueue<Node>();
  #listener: ((reply: Node) => void) | undefined;
  #ended: Error | undefined;

  private constructor(readonly socket: Socket) {
    socket.on("data", (bytes) => this.#take(bytes));
    socket.on("error", (error) => this.#end(error));
    socket.on("close", () => this.#end(Object.assign(new Error("the server closed the connection"), { code: "ECONNRESET" })));
  }

  /** Connects; rejects when nobody listens. */
  static async connect(place: Place): Promise<Wire> {
    const { host, port, socket: path, tls } = place;
    const secure = tls && (await import("node:tls"));
    return new Promise((done, reject) => {
      const to = { host, port, ...(path === undefined ? {} : { path }), noDelay: true };
      const socket = secure ? secure.connect({ ...to, ...(isIP(host) ? {} : { servername: host }), ...tls }) : connect(to);
      const fail = (error: Error) => reject(unreached(place, error));
      socket.once("error", fail);
      socket.once(secure ? "secureConnect" : "connect", () => {
        socket.off("error", fail);
        done(new Wire(socket));
      });
    });
  }

  /** Whether the connection has ended. */
  get ended(): boolean {
    return this.#ended !== undefined;
  }

  /** Sends a command; its reply. */
  call(args: readonly (string | Uint8Array)[]): Promise<Node> {
    return new Promise((done, fail) => {
      if (this.#ended) return fail(this.#ended);
      this.#queue.expect(1, { resolve: ([reply]) => done(reply!), reject: fail });
      this.send(args);
    });
  }

  /** Sends commands together; their replies, each of which is told to `answered` when it comes. */
  callAll(commands: readonly Arg[][], answered: (reply: Node, at: number) => void = () => {}): Promise<Node[]> {
    return new Promise((done, fail) => {
      if (this.#ended) return fail(this.#ended);
      const replies: Node[] = [];
      if (commands.length === 0) return done(replies);
      const resolve = ([reply]: Node[]) => {
        answered(reply!, replies.length);
        if (replies.push(reply!) === commands.length) done(replies);
      };
      for (let at = 0; at < commands.length; at++) this.#queue.expect(1, { resolve, reject: fail });
      this.socket.write(encodeCommands(commands));
    });
  }

  /** Sends a command whose replies go to {@link Wire.listen}. */
  send(args: readonly (string | Uint8Array)[]): void {
    this.socket.write(encodeCommand(args));
  }

  /** Sends bytes as they are; resolves when more are welcome. */
  async sendRaw(bytes: Uint8Array): Promise<void> {
    if (this.#ended) throw this.#ended;
    if (!this.socket.write(bytes)) {
      await new Promise<void>((go) => {
        const on = () => {
          this.socket.off("drain", on).off("close", on);
          go();
        };
        this.socket.on("drain", on).on("close", on);
      });
    }
  }

  /** Hands every reply and push from now on to `listener`; resolves when the connection ends. */
  listen(listener: (reply: Node) => void): Promise<void> {
    this.#listener = listener;
    return new Promise((done) => {
      const before = this.onEnd;
      this.onEnd = () => {
        before();
        done();
      };
      if (this.#ended) done();
    });
  }

  /** Ends the connection. */
  close(): void {
    this.socket.end();
    this.socket.destroySoon();
  }

  #take(bytes: Uint8Array): void {
    try {
      this.#reader.write(bytes);
    } catch (error) {
      this.socket.destroy(error as Error);
    }
  }

  #end(error: Error): void {
    if (this.#ended) return;
    this.#ended = error;
    this.#queue.rejectAll(error);
    this.onEnd();
  }
}
