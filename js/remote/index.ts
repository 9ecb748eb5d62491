// `cachelet/remote`: the portable client of a Cachelet or Redis elsewhere. What it has read it keeps, until the server says that it changed.
import type { Dial } from "../database/links.js";
import { streamOf } from "../database/sockets.js";
import { AsyncClient } from "../client/portable.js";
import { RemoteExecutor } from "./executor.js";

export type { ByteStream, Dial } from "../database/links.js";

/** How to reach a server. */
export interface RemoteOptions {
  /** Maximum number of replies in the client-side cache. Default: 10,000. 0 disables the cache. */
  cacheSize?: number;
  /** Approximate maximum size of the client-side cache, in bytes. Default: 64 MiB. */
  cacheBytes?: number;
  /** @deprecated Use {@link cacheSize}. */
  kept?: number;
  /** @deprecated Use {@link cacheBytes}. */
  keptBytes?: number;
  /** How to connect, where it is not by Node's sockets, which Deno and Workers with `nodejs_compat` have, too. */
  dial?: Dial;
}

/** Connects by the sockets of Node. */
function dialer(isSecure: boolean): Dial {
  return async (host, port) => {
    const { Duplex } = await import("node:stream");
    const socket = isSecure
      ? (await import("node:tls")).connect({ host, port, servername: host })
      : (await import("node:net")).connect({ host, port, noDelay: true });
    await new Promise<void>((done, fail) =>
      socket.once(isSecure ? "secureConnect" : "connect", done).once("error", fail),
    );
    return streamOf(socket, Duplex.toWeb);
  };
}

/**
 * Connects to a server, `redis://user:password@host:port/database`, or `rediss:` for TLS. Rejects when it does not let this client in.
 * A reply that was read before costs no trip, as long as its key has not changed.
 */
export async function connect(url: string, options: RemoteOptions = {}): Promise<AsyncClient> {
  const { cacheSize = options.kept ?? 10_000, cacheBytes = options.keptBytes ?? 64 * 2 ** 20, dial } = options;
  const at = URL.canParse(url) ? new URL(url) : undefined;
  if (!at || !/^rediss?:$/.test(at.protocol) || !at.hostname || !/^\/?\d*$/.test(at.pathname)) {
    throw new RangeError(
      `invalid URL "${url.replace(/\/\/.*@/s, "//…@")}". Expected redis://user:password@host:port/database`,
    );
  }
  if (!(cacheSize >= 0)) throw new RangeError(`cacheSize must be 0 or more, got ${cacheSize}`);
  if (!(cacheBytes >= 0)) throw new RangeError(`cacheBytes must be 0 or more, got ${cacheBytes}`);
  const executor = new RemoteExecutor({
    host: at.hostname.replace(/^\[(.*)\]$/, "$1"),
    port: Number(at.port || 6379),
    user: decodeURIComponent(at.username),
    password: decodeURIComponent(at.password),
    database: Number(at.pathname.slice(1)),
    dial: dial ?? dialer(at.protocol === "rediss:"),
    kept: cacheSize,
    keptBytes: cacheBytes,
  });
  try {
    await executor.run(["PING"], false);
  } catch (error) {
    await executor.close();
    throw error;
  }
  return new AsyncClient(executor);
}
