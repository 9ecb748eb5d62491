// Connects and signs out clients with a scoped token.
import { traitsOf } from "../../client/backend.js";
import { AsyncClient } from "../../client/portable.js";
import { requireClient } from "../../client/require-client.js";
import { isScopedToken } from "../../resp/scoped-protocol.js";
import type { RemoteOptions } from "../options.js";
import { ScopedBackend, type ScopedTraits } from "./backend.js";
// Not imported on demand, because erasing private values must not depend on a download.
import { OfflineStore } from "./offline.js";
import { SessionValues } from "./session-values.js";
import { explainToken, SignedOutError } from "./tokens.js";

/** With the `offline` option, this waits for neither a token nor the server. */
export async function connectScoped(url: string, options: RemoteOptions, token?: string): Promise<AsyncClient> {
  if (!/^wss?:\/\//i.test(url)) throw new TypeError("a scoped token requires a ws:// or wss:// URL");
  if (typeof options.token !== "function" && !isScopedToken(options.token))
    throw new TypeError(explainToken(options.token) ?? "the offline option requires a token from createToken()");
  const backend = new ScopedBackend(url, options, token);
  try {
    if (options.offline) {
      const name = options.offline === true ? url : `${url} ${options.offline}`;
      backend.offline = options.session
        ? new SessionValues(name, options.session)
        : new OfflineStore(name, () => backend.end(new SignedOutError("another tab has signed out")));
      backend.connect();
    } else await backend.run(["PING"], false);
  } catch (error) {
    // The token was accepted, and only the PING was refused, as by the rate limit.
    if (backend.isConnected) return new AsyncClient(backend);
    await backend.close();
    throw error;
  }
  return new AsyncClient(backend);
}

/**
 * Disconnects a client that has a scoped token, empties its live stores and erases its offline values. The token stays valid
 * until the server calls `revokeTokens()`.
 */
export async function signOut(client: AsyncClient): Promise<void> {
  const traits: ScopedTraits = traitsOf(requireClient("signOut", client));
  if (!traits.signOut) throw new TypeError("signOut() requires a client with a scoped token");
  await traits.signOut();
}
