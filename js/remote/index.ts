// `cachelet/remote`: an async client for a Cachelet or Redis server, with an optional client-side cache.
import { timeoutOption } from "../client/core/endpoint.js";
import type { AsyncClient } from "../client/portable.js";
import { ClosedError } from "../errors/index.js";
import { checkOptions } from "../errors/options.js";
import { isScopedToken } from "../resp/scoped-protocol.js";
import { whenImported } from "../timing/stalls.js";
import { atMost, timeoutError } from "../timing/timeouts.js";
import type { RemoteOptions } from "./options.js";
import { connectScoped } from "./scoped/index.js";
import { explainToken, SignedOutError } from "./scoped/tokens.js";

export type { ByteStream, Dial, DialOptions } from "../database/links.js";
export * from "../client/errors.js";
export type { AsyncClient };
export type { Duration } from "../errors/duration.js";
export type { RemoteOptions } from "./options.js";
export { signOut } from "./scoped/index.js";
export { SignedOutError };

/**
 * Connects to `redis://user:password@host:port/database`, `rediss://` for TLS, or a `ws://` or `wss://` URL. Rejects if
 * the server cannot be reached or refuses the login. Afterwards, the client reconnects by itself.
 *
 * @example
 * const client = await connect("redis://localhost:6379", { commandTimeout: "2s" });
 * const page = await connect("wss://example.com/cache", { token: fetchScopedToken });
 */
export async function connect(url: string, options: RemoteOptions = {}): Promise<AsyncClient> {
  checkOptions("connect", options, {
    cacheSize: 1,
    cacheBytes: 1,
    dial: 1,
    token: 1,
    offline: 1,
    session: 1,
    connectTimeout: 1,
    commandTimeout: 1,
    maxConnections: 1,
  });
  if (options.session !== undefined && !(options.session?.db && options.session.signal))
    throw new TypeError("the session option must be a signed-in user's session from cachelet/session");
  if (options.offline) return connectScoped(url, options);
  const token = (await firstToken(options)) ?? undefined;
  if (token !== undefined && typeof token !== "string")
    throw new TypeError("token must be a string, or a function that returns one");
  if (isScopedToken(token)) return connectScoped(url, options, token);
  if (token === undefined && options.token) throw new SignedOutError();
  if (options.session)
    throw new TypeError(explainToken(token) ?? "the session option requires a token from createToken()");
  try {
    const { connectTrusted } = await whenImported("the client", import("./trusted.js")).catch((cause: Error) => {
      throw cause.name === "TimeoutError" ? new ClosedError("the connection to the server", cause) : cause;
    });
    return await connectTrusted(url, options, token);
  } catch (cause) {
    // A full token can be any string, so only the server can refuse it.
    const explanation = explainToken(token);
    throw explanation ? new TypeError(explanation, { cause }) : cause;
  }
}

/** Later calls of the token function are part of a connection attempt, which has the same timeout. */
async function firstToken({ token, connectTimeout = 5_000 }: RemoteOptions): Promise<string | null | undefined> {
  if (typeof token !== "function") return token;
  const timeout = timeoutOption("connectTimeout", connectTimeout);
  const result = token();
  let isSettled = false;
  await atMost(
    timeout,
    Promise.allSettled([result]).then(() => (isSettled = true)),
  );
  if (isSettled) return result;
  const cause = timeoutError(`the token function did not finish within ${timeout} ms`);
  throw new ClosedError("the connection to the server", cause);
}
