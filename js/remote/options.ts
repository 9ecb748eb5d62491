// The options of `connect()`.
import type { CacheLimitOptions } from "../client/core/reply-cache.js";
import type { ConnectionOptions } from "../client/core/tcp.js";
import type { Dial } from "../database/links.js";

/** Options of `connect()`. */
export interface RemoteOptions extends ConnectionOptions, CacheLimitOptions {
  /** @deprecated Use {@link cacheSize}. */
  kept?: number;
  /** @deprecated Use {@link cacheBytes}. */
  keptBytes?: number;
  /** Opens the connections for a `redis://` or `rediss://` URL. Default: the platform's TCP sockets. */
  dial?: Dial;
  /** The token for a `ws://` or `wss://` URL. A function is called again for each new connection. */
  token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
}
