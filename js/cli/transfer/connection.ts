// A connection for import and export: RESP over TCP, or over WebSocket for Durable Objects.
import { ReplyError } from "../../errors/index.js";
import { ask, type Runner, TransferError } from "../../redis-files/items.js";
import type { Arg, Reply } from "../../resp/codec.js";
import { type ClientOptions, open } from "../client/connection.js";
import { placeText, type Transport, Wire } from "../client/wire.js";
import { connectWebSocket } from "../../client/core/websocket-node.js";

export interface ConnectionOptions extends ClientOptions {
  /** Takes the place of the host and port. */
  webSocket?: URL | undefined;
}

/** Workers limit the size of a WebSocket message. */
const MAX_MESSAGE_BYTES = 1 << 20;

/** A WebSocket is one Worker invocation, which may make 1,000 subrequests. A message costs up to one for each shard. */
const MESSAGES_PER_SOCKET = 8;

/** The number of messages that the current WebSocket has sent. */
interface Usage {
  messages: number;
}

/** Requests may overlap only if they are for the same database. */
export class Connection implements Runner {
  readonly name: string;
  readonly #wire: Wire;
  readonly #usage: Usage;

  private constructor(name: string, wire: Wire, usage: Usage) {
    this.name = name;
    this.#wire = wire;
    this.#usage = usage;
  }

  /** Connects, and checks that the server accepts commands. */
  static async open(options: ConnectionOptions): Promise<Connection> {
    const { webSocket, user, password } = options;
    const usage = { messages: 0 };
    const wire = await (webSocket ? Wire.connect(overWebSocket(webSocket, usage)) : open({ ...options, db: 0 }));
    const connection = new Connection(webSocket?.host ?? placeText(options), wire, usage);
    try {
      if (webSocket && password) await ask(connection, 0, "AUTH", user || "default", password);
      await ask(connection, 0, "PING");
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  async run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    if (this.#usage.messages >= MESSAGES_PER_SOCKET) this.#wire.renew();
    if (db !== this.#wire.session.state.database) {
      const [reply] = await this.#send([["SELECT", db]]);
      if (reply instanceof ReplyError) throw new TransferError(`SELECT: ${reply.message} (database ${db})`);
    }
    return this.#send(commands);
  }

  async #send(commands: readonly Arg[][]): Promise<Reply[]> {
    try {
      return await this.#wire.request(commands);
    } catch (error) {
      const { lastError } = this.#wire;
      const reason = lastError && lastError !== error ? `, after ${lastError.message}` : "";
      throw new TransferError(`${this.name}: ${(error as Error).message}${reason}`, { cause: error });
    }
  }

  close(): void {
    this.#wire.close();
  }
}

const overWebSocket =
  (url: URL, usage: Usage): Transport =>
  async (onData, onEnd) => {
    usage.messages = 0;
    const token = process.env["CACHELET_TOKEN"];
    const socket = await connectWebSocket(url, token ? { authorization: `Bearer ${token}` } : {}, {
      message: onData,
      drained() {},
      closed: (why) => onEnd(new Error(why)),
    }).catch(({ message }: Error) => {
      throw new TransferError(message.endsWith("401") ? `${message}. Set CACHELET_TOKEN to its token` : message);
    });
    return {
      send(bytes) {
        for (let at = 0; at < bytes.length; at += MAX_MESSAGE_BYTES, usage.messages++)
          socket.send(bytes.subarray(at, at + MAX_MESSAGE_BYTES));
      },
      close: () => socket.close(),
    };
  };
