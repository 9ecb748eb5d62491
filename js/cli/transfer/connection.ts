// A connection for import and export: RESP over TCP, or over WebSocket for Durable Objects.
import { ReplyError } from "../../errors/index.js";
import { ask, type Runner, textOf, TransferError } from "../../redis-files/items.js";
import { type Arg, encodeCommands, type Reply } from "../../resp/codec.js";
import { type Node, nodeReader } from "../../resp/nodes.js";
import { ReplyQueue } from "../../resp/reply-queue.js";
import { type ClientOptions, open } from "../client/connection.js";
import { placeText } from "../client/wire.js";
import { connectWebSocket } from "./web-socket.js";

export interface ConnectionOptions extends ClientOptions {
  /** Takes the place of the host and port. */
  webSocket?: URL | undefined;
}

interface Transport {
  /** Whether it should be replaced before the next request. */
  readonly isSpent: boolean;
  send(commands: readonly Arg[][]): Promise<Node[]>;
  close(): void;
}

/** Workers limit the size of a WebSocket message. */
const MAX_MESSAGE_BYTES = 1 << 20;

/** A WebSocket is one Worker invocation, which may make 1,000 subrequests. A message costs up to one for each shard. */
const MESSAGES_PER_SOCKET = 8;

/** Runs one request at a time. */
export class Connection implements Runner {
  readonly name: string;
  readonly #connect: () => Promise<Transport>;
  #transport: Transport;
  #selected = 0;

  private constructor(name: string, connect: () => Promise<Transport>, transport: Transport) {
    this.name = name;
    this.#connect = connect;
    this.#transport = transport;
  }

  /** Connects, and checks that the server accepts commands. */
  static async open(options: ConnectionOptions): Promise<Connection> {
    const { webSocket } = options;
    const connect = () => (webSocket ? overWebSocket(webSocket, options) : overTcp(options));
    const connection = new Connection(webSocket?.host ?? placeText(options), connect, await connect());
    try {
      await ask(connection, 0, "PING");
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  async run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    if (this.#transport.isSpent) {
      this.#transport.close();
      [this.#transport, this.#selected] = [await this.#connect(), 0];
    }
    if (db !== this.#selected) {
      const [reply] = await this.#send([["SELECT", db]]);
      if (reply instanceof ReplyError) throw new TransferError(`SELECT: ${reply.message} (database ${db})`);
      this.#selected = db;
    }
    return commands.length === 0 ? [] : this.#send(commands);
  }

  async #send(commands: readonly Arg[][]): Promise<Reply[]> {
    try {
      return (await this.#transport.send(commands)).map(replyOf);
    } catch (error) {
      throw new TransferError(`${this.name}: ${(error as Error).message}`, { cause: error });
    }
  }

  close(): void {
    this.#transport.close();
  }
}

/** The connection uses RESP2. */
function replyOf(node: Node): Reply {
  if (node.type === "error") return new ReplyError(textOf(node.text));
  if (node.type === "integer")
    return Number.isSafeInteger(Number(node.value)) ? Number(node.value) : BigInt(node.value);
  return "text" in node ? node.text : "items" in node ? node.items.map(replyOf) : null;
}

/** A server that refuses a request, such as one that is too large, explains why just before it disconnects. */
const withReason = (problem: string, last: Node | undefined): Error =>
  new Error(last?.type === "error" ? `${problem}, after ${textOf(last.text)}` : problem);

async function overTcp(options: ClientOptions): Promise<Transport> {
  const wire = await open({ ...options, db: 0 });
  return {
    isSpent: false,
    send(commands) {
      let last: Node | undefined;
      return wire
        .callAll(commands, (reply) => (last = reply))
        .catch((error: Error) => Promise.reject(withReason(error.message, last)));
    },
    close: () => wire.close(),
  };
}

async function overWebSocket(url: URL, { user, password }: ClientOptions): Promise<Transport> {
  const queue = new ReplyQueue<Node>();
  let last: Node | undefined;
  let ended: Error | undefined;
  let messages = 0;
  const reader = nodeReader((reply) => void queue.accept((last = reply)));
  const end = (why: string) => queue.rejectAll((ended ??= withReason(why, last)));
  const token = process.env["CACHELET_TOKEN"];
  const socket = await connectWebSocket(url, token ? { authorization: `Bearer ${token}` } : {}, {
    message(bytes) {
      try {
        reader.write(bytes);
      } catch (error) {
        end((error as Error).message);
      }
    },
    drained() {},
    closed: end,
  }).catch(({ message }: Error) => {
    throw new TransferError(message.endsWith("401") ? `${message}. Set CACHELET_TOKEN to its token` : message);
  });
  const send = (commands: readonly Arg[][]) =>
    new Promise<Node[]>((resolve, reject) => {
      if (ended) return reject(ended);
      queue.expect(commands.length, { resolve, reject });
      const bytes = encodeCommands(commands);
      for (let at = 0; at < bytes.length; at += MAX_MESSAGE_BYTES, messages++)
        socket.send(bytes.subarray(at, at + MAX_MESSAGE_BYTES));
    });
  if (password) {
    const [reply] = await send([["AUTH", user || "default", password]]);
    if (reply?.type === "error") {
      socket.close();
      throw new TransferError(`AUTH: ${textOf(reply.text)}`);
    }
  }
  return {
    get isSpent() {
      return messages >= MESSAGES_PER_SOCKET;
    },
    send,
    close: () => socket.close(),
  };
}
