// `cachelet/ioredis`: the application's installed ioredis, connected to in-process servers.
//
// The library is imported by file name, because test runners map the name "ioredis" to this module.
import * as library from "ioredis/built/index.js";
import type { Cluster as ClusterClient, Redis as Client, RedisOptions } from "ioredis";
import type { Cachelet } from "../index.js";
import { clusterClass } from "./ioredis-cluster.js";
import { type Connector, connector, isInProcess, type Options, redirectArguments } from "./ioredis-connector.js";
import type { MockOptions } from "./ioredis-mock.js";
import { unsupported, wrapMethod } from "./patch.js";
import { serverAt } from "./server.js";
import { extendVitestMock } from "./vitest.js";
import { requireInProcess } from "../client/in-process.js";

export * from "ioredis/built/index.js";
export { type LocalServer, serverAt } from "./server.js";

/** The library's `module.exports` is the class, with the other exports as its properties. */
const RealRedis = library.default as unknown as typeof Client;

/**
 * Returns options that connect any ioredis client to an open database.
 *
 * @example
 * const queue = new Queue("mail", { connection: connectionTo(db) });
 */
export function connectionTo(db: Cachelet): { Connector: Connector } {
  requireInProcess("connectionTo", db);
  return { Connector: connector(() => db) };
}

// A function that shares the real prototype, so that `instanceof` and spies also apply to duplicates, which ioredis creates
// from the real class. A Proxy would expose the real exports to the import helpers of Babel and TypeScript.
function InProcessRedis(...args: unknown[]): Client {
  return Reflect.construct(RealRedis, redirectArguments(args), new.target ?? InProcessRedis);
}
InProcessRedis.prototype = RealRedis.prototype;
Object.setPrototypeOf(InProcessRedis, RealRedis);
Object.defineProperty(InProcessRedis, "name", { value: "Redis" });

type WithMockOptions = RedisOptions & MockOptions & ({ data: object } | { notifyKeyspaceEvents: string });

/** Overloads for the options of ioredis-mock. They require one of them, so that other calls keep the library's types. */
interface MockConstructor {
  new (options: WithMockOptions): Client;
  new (address: string | number, options: WithMockOptions): Client;
  new (port: number, host: string, options: WithMockOptions): Client;
}

/** The `Redis` class of ioredis. Clients with the same address share an in-process server: see {@link serverAt}. */
export const Redis = InProcessRedis as unknown as MockConstructor & typeof Client;
export type Redis = Client;
export default Redis;

/** Replaces the `Cluster` class of ioredis. The in-process server of the first startup node holds all keys. */
export const Cluster: typeof ClusterClient = clusterClass(Redis);
export type Cluster = ClusterClient;

/** @internal Hides the library's export at run time. Its type stays that of the library. */
export const SentinelConnector: unknown = unsupported("SentinelConnector", "Pass the `sentinels` option to Redis");

// require("cachelet/ioredis") returns the class, so it carries all exports.
const statics = {
  ...Object.getOwnPropertyDescriptors(RealRedis),
  ...Object.getOwnPropertyDescriptors({
    default: Redis,
    Redis,
    Cluster,
    SentinelConnector,
    createClient: (...args: []) => new Redis(...args),
    connectionTo,
    serverAt,
  }),
};
for (const [name, descriptor] of Object.entries(statics))
  if (!Object.hasOwn(Redis, name)) Object.defineProperty(Redis, name, descriptor);

// The duplicate of an in-process client stays in process. Other clients are not affected.
wrapMethod(RealRedis.prototype, "duplicate", (client: { options: Options }, duplicate, [override]: [Options?]) => {
  const { Connector } = client.options;
  return duplicate(isInProcess(Connector) && !isInProcess(override?.Connector) ? { ...override, Connector } : override);
});

extendVitestMock("ioredis");
