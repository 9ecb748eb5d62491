// A connection for import and export: RESP over TCP, or over WebSocket for Durable Objects.
import { ReplyError } from "../../errors/index.js";
import { ask, type Runner, TransferError } from "../../redis-files/items.js";
import type { Arg, Reply } from "../../resp/codec.js";
import { type ClientOptions, open } from "../client/connection.js";
import { placeText, type Transport, Wire } from "../client/wire.js";
import { MAX_MESSAGE_BYTES, overWebSocket } from "../client/websocket.js";

export interface ConnectionOptions extends ClientOptions {
  /** The longest wait for a TCP connection or a reply. Default: no limit. */
  timeoutMs?: number;
  /** Omits the PING after connecting, which a hosted source may forbid or throttle. */
  skipsPing?: boolean;
}

/** Ends a connection whose server takes too long. */
class Watchdog {
  readonly #controller = new AbortController();
  readonly signal = this.#controller.signal;

  constructor(readonly timeoutMs: number | undefined) {}

  async watch<T>(work: Promise<T>): Promise<T> {
    const { timeoutMs } = this;
    if (timeoutMs === undefined) return work;
    const abort = () => this.#controller.abort(new TransferError(`no reply within ${timeoutMs / 1000} seconds`));
    const timer = setTimeout(abort, timeoutMs);
    return work.finally(() => clearTimeout(timer));
  }
}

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
  readonly #watchdog: Watchdog;

  private constructor(name: string, wire: Wire, usage: Usage, watchdog: Watchdog) {
    this.name = name;
    this.#wire = wire;
    this.#usage = usage;
    this.#watchdog = watchdog;
  }

  /** Connects, and checks that the server accepts commands. */
  static async open(options: ConnectionOptions): Promise<Connection> {
    const { webSocket, user, password } = options;
    const usage = { messages: 0 };
    const watchdog = new Watchdog(options.timeoutMs);
    const wire = await (webSocket
      ? Wire.connect(countingWebSocket(webSocket, usage))
      : watchdog.watch(open({ ...options, db: 0, signal: watchdog.signal })));
    const connection = new Connection(placeText(options), wire, usage, watchdog);
    try {
      if (webSocket && password) await ask(connection, 0, "AUTH", user || "default", password);
      if (!options.skipsPing) await ask(connection, 0, "PING");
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
      if (reply instanceof ReplyError)
        throw new TransferError(`SELECT: ${reply.message} (database ${db})`, { cause: reply });
    }
    return this.#send(commands);
  }

  async #send(commands: readonly Arg[][]): Promise<Reply[]> {
    try {
      return await this.#watchdog.watch(this.#wire.request(commands));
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

const countingWebSocket =
  (url: URL, usage: Usage): Transport =>
  async (onData, onEnd) => {
    usage.messages = 0;
    const token = process.env["CACHELET_TOKEN"];
    const connect = overWebSocket(url, token ? { headers: { authorization: `Bearer ${token}` } } : {});
    const stream = await connect(onData, onEnd).catch(({ message }: Error) => {
      throw new TransferError(message);
    });
    return {
      ...stream,
      send(bytes) {
        usage.messages += Math.ceil(bytes.length / MAX_MESSAGE_BYTES);
        stream.send(bytes);
      },
    };
  };
