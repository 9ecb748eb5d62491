// `cachelet/node-redis`: node-redis with an engine in the process in the place of a server. It is the user's own node-redis, with all that
// it has. It takes no connections but those of the system, so it gets one to a Unix socket, or to a named pipe on Windows.
import * as redis from "redis";
import type { Cachelet } from "../index.js";
import { parseRedisUrl } from "../resp/url.js";
import { addressOf, serverAt } from "./server.js";
import { isOurs, socketOf } from "./socket.js";

export * from "redis";
export { type LocalServer, serverAt } from "./server.js";

/** What of node-redis' options matters here. */
interface Options {
  url?: string;
  username?: string;
  password?: string;
  socket?: { host?: string; port?: number; path?: string };
}

/**
 * Options that have any client of node-redis reach a database that this program has open, in the place of an address:
 * `createClient(connectionTo(db))`.
 */
export function connectionTo(db: Cachelet): { socket: { path: string; tls: false } } {
  return { socket: { path: socketOf(db.instance), tls: false } };
}

/** The options of a client, with the socket of the server in this process that has its address. */
function located(given: unknown): object {
  const { url, ...options } = (given ?? {}) as Options;
  const { host, port, path } = options.socket ?? {};
  // One that is made again from its own options has its socket.
  if (path !== undefined && isOurs(path)) return options;
  const from = url === undefined ? undefined : parseRedisUrl(url);
  const server = serverAt(url ?? path ?? addressOf(host, port));
  const password = from?.password || options.password;
  // A password without a name is sent in a way that servers without one refuse.
  const username = from?.user || options.username || (password ? "default" : undefined);
  server.admit(username, password);
  const database = from?.database;
  const { host: _, port: __, tls, ...socket } = { tls: undefined, ...options.socket };
  return {
    ...options,
    ...(database === undefined ? {} : { database }),
    ...(username ? { username, password } : {}),
    socket: { ...socket, path: socketOf(server.db.instance) },
  };
}

const refuse = (): never => {
  throw new TypeError(
    "in-process servers do not support Cluster or Sentinel. Use createClient from cachelet/node-redis instead",
  );
};

/** `createClient` of node-redis, whose clients reach a server inside this process; see {@link serverAt}. */
export const createClient = ((options) => redis.createClient(located(options))) as typeof redis.createClient;

/** `createClientPool` of node-redis, likewise. */
export const createClientPool = ((options, pool) =>
  redis.createClientPool(located(options), pool)) as typeof redis.createClientPool;

/** Refuses: the addresses of a real cluster are not for tests. */
export const createCluster = refuse as typeof redis.createCluster;

/** Refuses, likewise. */
export const createSentinel = refuse as typeof redis.createSentinel;
