// The client for a password or the full token. It is loaded on demand, so that a page with a scoped token does not need it.
import type { Endpoint } from "../client/core/endpoint.js";
import { Pool } from "../client/core/pool.js";
import { cacheLimits } from "../client/core/cache-limits.js";
import { ReplyCache } from "../client/core/reply-cache.js";
import { serverEndpoint } from "../client/core/tcp.js";
import { AsyncClient } from "../client/portable.js";
import { invalidUrl, parseRedisUrl, parseWebSocketUrl } from "../resp/url.js";
import { whenImported } from "../timing/stalls.js";
import { RemoteExecutor } from "./executor.js";
import type { RemoteOptions } from "./options.js";
import { webSocketEndpoint } from "./websocket.js";

/** Returns the endpoint and the database number that a URL names. */
async function locate(url: string, options: RemoteOptions, firstToken?: string): Promise<[Endpoint, number]> {
  const webSocket = parseWebSocketUrl(url);
  if (webSocket) return [webSocketEndpoint(webSocket, options, firstToken), 0];
  const server = parseRedisUrl(url);
  if (!server?.host)
    throw new RangeError(invalidUrl(url, "redis://user:password@host:port/database or wss://host/path"));
  if (options.token) throw new TypeError("the token option requires a ws:// or wss:// URL");
  const dial = options.dial ?? (await whenImported("the TCP client", import("#tcp"))).dial;
  return [serverEndpoint(dial, server, options), server.database ?? 0];
}

/** Implements `connect()`. If `options.token` is a function, `firstToken` is the result of its first call. */
export async function connectTrusted(url: string, options: RemoteOptions, firstToken?: string): Promise<AsyncClient> {
  const { cacheBytes } = options;
  // A cached reply is stale until its invalidation arrives, so there is no cache unless one of its limits is given.
  const cacheSize = options.cacheSize ?? (cacheBytes === undefined ? 0 : undefined);
  const limits = cacheLimits(cacheSize, cacheBytes);
  const [endpoint, database] = await locate(url, options, firstToken);
  // Until the server has answered once, a failed attempt is reported rather than repeated.
  endpoint.isDown = true;
  const executor = new RemoteExecutor(new Pool(endpoint), database, new ReplyCache(limits));
  try {
    await executor.run(["PING"], false);
  } catch (error) {
    await executor.close();
    throw error;
  }
  return new AsyncClient(executor);
}
