// `cachelet proxy`: a local Redis port for a database that is reachable only over WebSocket.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { textOf } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { type CommandLine, CREDENTIAL_OPTIONS, parseCommandLine } from "../client/command-line.js";
import {
  type ClientOptions,
  connecting,
  isWebUrl,
  numeric,
  open,
  standard,
  usage,
  useWebSocket,
} from "../client/connection.js";
import { ShortCursors } from "./cursors.js";
import { type Proxy, Tunnel } from "./tunnel.js";

const HELP = `cachelet proxy wss://... [options]

Lets redis-cli, RedisInsight and other Redis clients reach a Durable Object or a cluster of them. Listens on 127.0.0.1,
and prints a redis:// URL with a random password. Set CACHELET_TOKEN to the deployment's token.

  -p port, --port port  Local port (default: any free port)
  -a password           The database's own password, if it has one. The REDISCLI_AUTH environment variable is safer
  --user name           ACL user name, used with -a
  --cacert file         Trusted certificates. --cert and --key take a client certificate. --insecure skips verification
`;

const OPTIONS = { port: { type: "string", short: "p" }, ...CREDENTIAL_OPTIONS } as const;

const HOST = "127.0.0.1";

/** Beyond this many connections that have not authenticated, the oldest is closed. */
const MAX_ANONYMOUS = 512;

const log = (text: string): void => void process.stderr.write(`cachelet: ${text}\n`);

/** Resolves with an exit code, or with undefined once the proxy is listening. */
export async function proxyCommand(args: readonly string[]): Promise<number | undefined> {
  try {
    const line = parseCommandLine("proxy", args, OPTIONS);
    if (line === "help") {
      process.stdout.write(HELP);
      return 0;
    }
    const { options, port } = read(line);
    const password = randomBytes(24).toString("hex");
    const isCluster = await probe(options);
    const address = await listen(port, { options, isCluster, password, cursors: new ShortCursors(), log });
    log(`forwarding to ${isCluster ? "the cluster at " : ""}${options.webSocket!.host}. Press Ctrl-C to stop`);
    process.stdout.write(`redis://default:${password}@${HOST}:${address.port}\n`);
    return undefined;
  } catch (error) {
    log((error as Error).message);
    return 1;
  }
}

function read(line: CommandLine<keyof typeof OPTIONS>): { options: ClientOptions; port: number } {
  const options = { ...standard(), requiresLogin: true };
  let port = 0;
  for (const { value, position } of line.positionals) {
    // The argument may be a misplaced secret, so it is not quoted.
    if (!isWebUrl(value) || options.webSocket)
      usage(`unexpected argument ${position}. Pass one wss:// or https:// URL. See cachelet proxy --help`);
    useWebSocket(value, options);
  }
  for (const { name, rawName, value } of line.options) {
    if (name === "port") port = numeric(rawName, value, 65535);
    else connecting(rawName, () => value, options);
  }
  if (!options.webSocket) usage("a URL is required, as in: cachelet proxy wss://example.com/cache");
  return { options, port };
}

/** Checks the URL and the credentials. Resolves with whether a cluster of Durable Objects answers. */
async function probe(options: ClientOptions): Promise<boolean> {
  const { host } = options.webSocket!;
  const wire = await open(options).catch((error: Error) => {
    throw error.message.includes(host) ? error : new Error(`${host}: ${error.message}`);
  });
  const [reply] = await wire.request([["HELLO", 2]]).finally(() => wire.close());
  if (reply instanceof ReplyError)
    throw new Error(
      reply.code === "NOAUTH"
        ? `${host} requires a password. Set REDISCLI_AUTH to it`
        : `HELLO failed: ${reply.message}`,
    );
  const fields = (reply as Reply[]).map((field) => textOf(field));
  // The Worker in front of a cluster has no client IDs.
  return fields[fields.indexOf("id") + 1] === "0";
}

async function listen(port: number, proxy: Proxy): Promise<AddressInfo> {
  const anonymous = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    anonymous.add(socket);
    if (anonymous.size > MAX_ANONYMOUS) {
      const [oldest] = anonymous;
      anonymous.delete(oldest!);
      oldest!.destroy();
    }
    const forget = () => void anonymous.delete(socket);
    socket.on("close", forget);
    void new Tunnel(socket, proxy, forget).run();
  });
  await once(server.listen(port, HOST), "listening").catch((error: NodeJS.ErrnoException) => {
    throw error.code === "EADDRINUSE" ? new Error(`port ${port} is in use. Choose another with --port`) : error;
  });
  server.on("error", (error) => log(error.message));
  return server.address() as AddressInfo;
}
