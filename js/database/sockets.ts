// Adapts Node's sockets to web streams.
import type { Duplex } from "node:stream";
import type { ByteStream, DialOptions } from "./links.js";

/** TCP keepalive detects a dead connection that is blocked, and so cannot be pinged. */
const KEEPALIVE_MS = 15_000;

/** Connects with Node's sockets, which Deno and Workers with `nodejs_compat` have too. */
export async function dialNode(host: string, port: number, options: DialOptions = {}): Promise<ByteStream> {
  const { tls, signal, localAddress } = options;
  // Next.js also bundles this module for its Edge runtime, where webpack rejects these imports.
  const [net, { Duplex }] = await Promise.all([
    import(/* webpackIgnore: true */ "node:net"),
    import(/* webpackIgnore: true */ "node:stream"),
  ]);
  const secure = tls ? await import(/* webpackIgnore: true */ "node:tls") : undefined;
  signal?.throwIfAborted();
  const socket = secure
    ? secure.connect({ host, port, ...(net.isIP(host) ? {} : { servername: host }) })
    : net.connect({ host, port, ...(localAddress && { localAddress, family: net.isIP(localAddress) }) });
  socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
  const abort = () => void socket.destroy(signal!.reason);
  signal?.addEventListener("abort", abort);
  await new Promise((done, fail) => socket.once(tls ? "secureConnect" : "connect", done).once("error", fail));
  signal?.removeEventListener("abort", abort);
  const addresses = [
    `${socket.remoteAddress}:${socket.remotePort}`,
    `${socket.localAddress}:${socket.localPort}`,
  ] as const;
  return { ...streamOf(socket, Duplex.toWeb), addresses };
}

/**
 * Wraps a socket. `toWeb` is `Duplex.toWeb`, of which only the readable half is used. If the peer disconnects, the
 * writable half can throw an uncaught exception in Deno, and never settles a large write in Node.
 */
export function streamOf(socket: Duplex, toWeb: typeof Duplex.toWeb): ByteStream {
  socket.on("error", () => {});
  const writable = new WritableStream<Uint8Array>({
    // Resolves at once while the socket's buffer has space, and otherwise when the bytes are sent.
    write: (bytes) => new Promise<void>((done) => socket.write(bytes, () => done()) && done()),
    close: () => new Promise<void>((done) => void socket.end(() => done())),
    abort: () => void socket.destroy(),
  });
  return { readable: toWeb(socket).readable as unknown as ByteStream["readable"], writable };
}
