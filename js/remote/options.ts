// The options of `connect()`.
import type { CacheLimitOptions } from "../client/core/cache-limits.js";
import type { ConnectionOptions } from "../client/core/tcp.js";
import type { AsyncClient } from "../client/portable.js";
import type { Dial } from "../database/links.js";

/** Options of `connect()`. */
export interface RemoteOptions extends ConnectionOptions, CacheLimitOptions {
  /**
   * Turns on the client-side cache, and limits its number of replies. Another client's write is then visible only once the
   * server's invalidation has arrived. Default: 0, which means no cache, or 10,000 if `cacheBytes` is set.
   */
  cacheSize?: number;
  /** Opens the connections for a `redis://` or `rediss://` URL. Default: the platform's TCP sockets. */
  dial?: Dial;
  /**
   * With a scoped token: persists the values of live stores in IndexedDB, and lets `connect()` resolve without the server. A
   * string names the storage, for a page with several clients of one URL.
   */
  offline?: boolean | string;
  /**
   * With a scoped token: a session from `cachelet/session`. The client signs out when it ends. Offline values are stored
   * in the session's database, and erased with it.
   */
  session?: { readonly db: AsyncClient; readonly signal: AbortSignal };
  /**
   * The token for a `ws://` or `wss://` URL: the full one, or a scoped one from `createToken()`. A function is called again
   * when another is needed, and returns null if the user is signed out.
   */
  token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
}
