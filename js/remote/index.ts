// `cachelet/remote`: an async client for a Cachelet or Redis server, with client-side caching.
import type { AsyncClient } from "../client/portable.js";
import { checkOptions } from "../errors/options.js";
import type { RemoteOptions } from "./options.js";

export type { ByteStream, Dial, DialOptions } from "../database/links.js";
export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { RemoteOptions } from "./options.js";

/**
 * Connects to `redis://user:password@host:port/database`, `rediss://` for TLS, or a `ws://` or `wss://` URL. Rejects if
 * the server cannot be reached or refuses the login. Afterwards, the client reconnects by itself.
 *
 * @example
 * const client = await connect("redis://localhost:6379", { commandTimeout: "2s" });
 */
export async function connect(url: string, options: RemoteOptions = {}): Promise<AsyncClient> {
  checkOptions("connect", options, {
    cacheSize: 1,
    cacheBytes: 1,
    kept: 1,
    keptBytes: 1,
    dial: 1,
    token: 1,
    connectTimeout: 1,
    commandTimeout: 1,
    maxConnections: 1,
  });
  const token = (typeof options.token === "function" ? await options.token() : options.token) ?? undefined;
  if (token !== undefined && typeof token !== "string")
    throw new TypeError("token must be a string, or a function that returns one");
  return (await import("./trusted.js")).connectTrusted(url, options, token);
}
