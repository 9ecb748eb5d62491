// `cachelet/remote`: the portable client of a Cachelet or Redis elsewhere. What it has read it keeps, until the server says that it changed.
import type { Dial } from "../database/links.js";
import { streamOf } from "../database/sockets.js";
import { Portable } from "../client/portable.js";
import { RemoteExecutor } from "./executor.js";

export type { ByteStream, Dial } from "../database/links.js";

/** How to reach a server. */
export interface RemoteOptions {
  /** Most replies that are kept in memory; 10,000 by default, 0 for none. */
  kept?: number;
  /** Most bytes that these replies take, about; 64 MB by default. */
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
export async function connect(
  url: string,
  { kept = 10_000, keptBytes = 64 * 2 ** 20, dial }: RemoteOptions = {},
): Promise<Portable> {
  const at = URL.canParse(url) ? new URL(url) : undefined;
  if (!at || !/^rediss?:$/.test(at.protocol) || !at.hostname || !/^\/?\d*$/.test(at.pathname)) {
    throw new RangeError(
      `"${url.replace(/\/\/.*@/s, "//…@")}" does not look like redis://user:password@host:port/database`,
    );
  }
  if (!(kept >= 0)) throw new RangeError(`kept is a number of replies, not ${kept}`);
  if (!(keptBytes >= 0)) throw new RangeError(`keptBytes is a number of bytes, not ${keptBytes}`);
  const executor = new RemoteExecutor({
    host: at.hostname.replace(/^\[(.*)\]$/, "$1"),
    port: Number(at.port || 6379),
    user: decodeURIComponent(at.username),
    password: decodeURIComponent(at.password),
    database: Number(at.pathname.slice(1)),
    dial: dial ?? dialer(at.protocol === "rediss:"),
    kept,
    keptBytes,
  });
  try {
    await executor.run(["PING"], false);
  } catch (error) {
    await executor.close();
    throw error;
  }
  return new Portable(executor);
}
