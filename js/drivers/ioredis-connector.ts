// Connects ioredis clients to in-process databases through the `Connector` option. It does not import ioredis, because a
// project can contain several copies of it.
import type { Cachelet } from "../index.js";
import { applyMockOptions, type MockOptions } from "./ioredis-mock.js";
import { addressOf, serverAt } from "./server.js";
import { EngineSocket } from "./stream.js";

/** The options of ioredis that the drivers read. */
export interface Options extends MockOptions {
  Connector?: unknown;
  host?: string;
  port?: number | string;
  path?: string;
  username?: string;
  password?: string;
  tls?: unknown;
  sentinels?: unknown;
  enableTLSForSentinelMode?: boolean;
  name?: string;
}

/** The type that ioredis declares differs between its versions. All of them accept this one. */
export type Connector = new (options: unknown) => never;

/** Marks our connectors for both the ESM and the CommonJS build. */
const IN_PROCESS = Symbol.for("cachelet.connector");

export const isInProcess = (connector: unknown): boolean => typeof connector === "function" && IN_PROCESS in connector;

/** Creates a connector class. `databaseFor` chooses the database each time that a client connects. */
export function connector(databaseFor: (options: Options) => Cachelet): Connector {
  class EngineConnector {
    static readonly [IN_PROCESS] = true;
    #socket: EngineSocket | undefined;
    readonly #options: Options;

    constructor(options: Options) {
      this.#options = options;
      // A server without a password rejects `AUTH password`, but accepts `AUTH default password`.
      if (options.password) options.username ||= "default";
      applyMockOptions(options, () => databaseFor(options));
    }

    check(): boolean {
      return true;
    }

    async connect(): Promise<EngineSocket> {
      const { tls, sentinels, enableTLSForSentinelMode } = this.#options;
      const event = tls && (!sentinels || enableTLSForSentinelMode) ? "secureConnect" : "connect";
      return (this.#socket = new EngineSocket(databaseFor(this.#options).instance, event));
    }

    disconnect(): void {
      this.#socket?.end();
    }
  }
  return EngineConnector as unknown as Connector;
}

const AddressConnector = connector((options) => {
  const server = serverAt(options.sentinels ? options.name : options.path || addressOf(options.host, options.port));
  server.admit(options.username, options.password);
  return server.db;
});

/**
 * Adds an in-process connector to the arguments of the `Redis` constructor. It replaces an application's own connector,
 * which would open a real connection.
 */
export function redirectArguments(given: unknown[]): unknown[] {
  const args = given.filter((arg) => arg !== undefined && arg !== null);
  const Connector = args.map((arg) => (arg as Options).Connector).find(isInProcess) ?? AddressConnector;
  // The first object takes precedence over later ones.
  const first = args.findIndex((arg) => typeof arg === "object");
  if (first < 0) return [...args, { Connector }];
  args[first] = { ...(args[first] as Options), Connector };
  return args;
}
