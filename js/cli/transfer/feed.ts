// `cachelet feed`: replicates a Redis server, and acts as the master of a database that cannot connect to that server
// itself or should hibernate, such as a Durable Object.
//
// Each message wakes the object and writes a row. So the data of a fraction of a second is combined into one message,
// and heartbeats, which a master sends every ten seconds, are held back until there is data, for up to a minute.
import type { Connection, Transport } from "../../database/instance.js";
import type { Cachelet } from "../../client/client.js";
import { concat, encodeCommand } from "../../resp/codec.js";
import { open } from "../../platform/node.js";
import { doublingDelay } from "../../timing/backoff.js";
import { sleep } from "../../timing/timers.js";
import { usage } from "../client/connection.js";
import { connectWebSocket, RefusedError, type WebSocketClient } from "../../client/core/websocket-node.js";

const HELP = `cachelet feed redis://[user:password@]host[:port] wss://[user:password@]host/path

Replicates a Redis server to a remote Cachelet database over WebSocket. The target is a Durable Object with
cacheletReplicaOf = "feed", or a server started with cachelet serve --replicaof feed 0.
Runs until stopped and reconnects automatically.

Set CACHELET_TOKEN if the target requires a token.
`;

const PING = Buffer.from(encodeCommand(["PING"]));

/** The minimum interval between messages, and between messages that contain only heartbeats. */
const DATA_INTERVAL_MS = 200;
const HEARTBEAT_INTERVAL_MS = 60_000;

/** This much pending data is sent without waiting. */
const FLUSH_BYTES = 64 << 10;

/** How often REPLCONF ACK is sent on behalf of a hibernating replica. */
const ACK_INTERVAL_MS = 20_000;

/** The first and the longest delay before reconnecting. The delay doubles each time. */
const RETRY_DELAYS_MS = [500, 30_000] as const;

/** Runs until the process is stopped or the target refuses the connection. Resolves with the exit code. */
export async function feedCommand(args: readonly string[]): Promise<number> {
  if (args.includes("--help")) {
    process.stdout.write(HELP);
    return 0;
  }
  const say = (text: string) => void process.stderr.write(`cachelet: ${text}\n`);
  let db: Cachelet | undefined;
  try {
    const [source, target] = args;
    if (args.length !== 2) usage("feed requires a source URL and a target URL. See cachelet feed --help");
    const url = URL.canParse(target!) ? new URL(target!) : undefined;
    if (!url || !/^wss?:$/.test(url.protocol)) usage("the target URL must start with wss:// or ws://");
    db = await open({ replicaOf: source! });
    say(`replicating from ${new URL(source!).host}`);
    for (let attempt = 0; ; attempt++) {
      try {
        await feed(db, url, () => {
          attempt = 0;
          say(`replicating to ${url.host}`);
        });
      } catch (error) {
        if (error instanceof RefusedError) throw error;
        say((error as Error).message);
      }
      await sleep(doublingDelay(attempt, ...RETRY_DELAYS_MS));
    }
  } catch (error) {
    say((error as Error).message);
    return 1;
  } finally {
    await db?.close();
  }
}

/** Whether the bytes contain only PING commands. */
function isHeartbeat(bytes: Uint8Array): boolean {
  if (bytes.length % PING.length !== 0) return false;
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== PING[at % PING.length]) return false;
  return true;
}

/** Batches the replication stream into WebSocket messages. */
class Messages implements Transport {
  readonly #socket: WebSocketClient;
  #parts: Uint8Array[] = [];
  #length = 0;
  #hasData = false;
  #isFull = false;
  #last = -Infinity;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(socket: WebSocketClient) {
    this.#socket = socket;
  }

  write(bytes: Uint8Array): boolean {
    // The engine reuses its buffer.
    this.#parts.push(bytes.slice());
    this.#length += bytes.length;
    this.#hasData ||= !isHeartbeat(bytes);
    clearTimeout(this.#timer);
    const wait = this.#last + (this.#hasData ? DATA_INTERVAL_MS : HEARTBEAT_INTERVAL_MS) - performance.now();
    if (wait <= 0 || this.#length >= FLUSH_BYTES) this.#send();
    else this.#timer = setTimeout(() => this.#send(), wait);
    return !this.#isFull;
  }

  #send(): void {
    this.#isFull = !this.#socket.send(concat(this.#parts));
    [this.#parts, this.#length, this.#hasData, this.#last] = [[], 0, false, performance.now()];
  }

  /** The socket can accept data again. */
  drained(): void {
    this.#isFull = false;
  }

  /** Cancels the pending message. */
  stop(): void {
    clearTimeout(this.#timer);
  }

  close(): void {
    this.stop();
    this.#socket.close();
  }
}

/** Connects, and replicates for as long as the connection lasts. Rejects when it closes. */
async function feed(db: Cachelet, url: URL, begun: () => void): Promise<never> {
  const { promise: ended, reject: fail } = Promise.withResolvers<never>();
  ended.catch(() => {});
  let connection: Connection | undefined;
  let messages: Messages | undefined;
  let toLogin = url.password ? 1 : 0;
  let greeting = "";
  /**
   * Handles the target's output until it starts its handshake as a replica: OK for AUTH, and then its first command.
   */
  const greet = (bytes: Uint8Array) => {
    greeting += Buffer.from(bytes).toString("latin1");
    const end = greeting.indexOf("\r\n");
    if (greeting.startsWith("-") && end > 0) {
      fail(new RefusedError(`${url.host}: ${greeting.slice(1, end)}`));
      return socket.close();
    }
    if (toLogin > 0 && end > 0) {
      toLogin--;
      greeting = greeting.slice(end + 2);
    }
    if (toLogin > 0 || !greeting.startsWith("*")) return;
    messages = new Messages(socket);
    connection = db.instance.connect(messages, { address: url.host });
    connection.receive(Buffer.from(greeting, "latin1"));
    begun();
  };
  const token = process.env["CACHELET_TOKEN"];
  const handshake = token ? { headers: { authorization: `Bearer ${token}` } } : {};
  const socket = await connectWebSocket(url, handshake, {
    message: (bytes) => (connection ? connection.receive(bytes) : greet(bytes)),
    drained() {
      messages?.drained();
      connection?.drained();
    },
    closed: (why) => fail(new Error(`${url.host}: ${why}`)),
  });
  if (toLogin > 0)
    socket.send(
      encodeCommand(["AUTH", decodeURIComponent(url.username) || "default", decodeURIComponent(url.password)]),
    );
  socket.send(encodeCommand(["REPLCONF", "FEED", 1]));
  const confirming = setInterval(() => connection?.receive(encodeCommand(["REPLCONF", "ACK", 0])), ACK_INTERVAL_MS);
  return ended.finally(() => {
    clearInterval(confirming);
    messages?.stop();
    connection?.close();
  });
}
