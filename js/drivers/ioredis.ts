// `cachelet/ioredis`: ioredis with an engine in the process in the place of a server. It is the user's own ioredis, with all that it has:
// only its `Connector` is ours.
import { Cluster as ClusterClient, Redis as Client } from "ioredis";
import type { Cachelet } from "../index.js";
import { addressOf, serverAt } from "./server.js";
import { EngineSocket } from "./stream.js";

export * from "ioredis";
export { type LocalServer, serverAt } from "./server.js";

/** What of ioredis' options matters here. */
interface Options {
  host?: string;
  port?: number | string;
  path?: string;
  username?: string;
  password?: string;
  tls?: unknown;
  sentinels?: unknown;
  name?: string;
}

/** ioredis' own type for it names a class that differs between its versions; every one takes this. */
type Connector = new (options: unknown) => never;

/** A class that ioredis gets its connections from; `reach` tells whose they are, by a client's options. */
function connector(reach: (options: Options) => Cachelet): Connector {
  class EngineConnector {
    #socket: EngineSocket | undefined;
    readonly #options: Options;

    constructor(options: unknown) {
      this.#options = options as Options;
      // A password without a name is sent in a way that servers without one refuse.
      if (this.#options.password) this.#options.username ||= "default";
    }

    check(): boolean {
      return true;
    }

    async connect(): Promise<EngineSocket> {
      return (this.#socket = new EngineSocket(
        reach(this.#options).instance,
        this.#options.tls ? "secureConnect" : "connect",
      ));
    }

    disconnect(): void {
      this.#socket?.end();
    }
  }
  return EngineConnector as unknown as Connector;
}

/** Reaches the server in the process that has the address of a client. */
const ByAddress = connector((options) => {
  const server = serverAt(options.path ?? (options.sentinels ? options.name : addressOf(options.host, options.port)));
  server.admit(options.username, options.password);
  return server.db;
});

/**
 * Options that have any ioredis client reach a database that this program has open, in the place of an address:
 * `new Redis(connectionTo(db))`, or `new Queue("mail", { connection: connectionTo(db) })`.
 */
export function connectionTo(db: Cachelet): { Connector: Connector } {
  return { Connector: connector(() => db) };
}

/** The arguments of a client, with a connector among them. */
function located(given: unknown[]): unknown[] {
  const args = given.filter((arg) => arg !== undefined && arg !== null);
  const at = args.findIndex((arg) => typeof arg === "object");
  const options = { Connector: ByAddress, ...(args[at] as object | undefined) };
  return at < 0 ? [...args, options] : args.map((arg, place) => (place === at ? options : arg));
}

/**
 * The `Redis` of ioredis, whose clients reach a server inside this process. Those that are given the same address share its keys; see
 * {@link serverAt}.
 */
export const Redis: typeof Client = new Proxy(Client, {
  construct: (client, args, target) => Reflect.construct(client, located(args), target) as object,
  // The class is its module, too, where that is required.
  get: (client, name) => (Object.hasOwn(own, name) ? own[name as keyof typeof own] : Reflect.get(client, name)),
});
export type Redis = Client;
export default Redis;

/** Refuses: a server in the process is no cluster, and the addresses of a real one are not for tests. */
export const Cluster: typeof ClusterClient = new Proxy(ClusterClient, {
  construct() {
    throw new TypeError("in-process servers do not support Cluster. Use Redis from cachelet/ioredis instead");
  },
});
export type Cluster = ClusterClient;

const own = {
  Redis,
  default: Redis,
  Cluster,
  createClient: (...args: []) => new Redis(...args),
  connectionTo,
  serverAt,
};
