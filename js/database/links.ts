// Outgoing connections that the engine requests, such as to a master or another cluster node. They use the platform's
// sockets or in-memory streams. Once connected, they are sessions like any other.
import type { Connection, Transport } from "./connection.js";

/** A duplex stream, as returned by `Deno.connect` and by `connect` of `cloudflare:sockets`. */
export interface ByteStream {
  readonly readable: ReadableStream<Uint8Array>;
  readonly writable: WritableStream<Uint8Array>;
  /** The remote and the local address as `ip:port`, if the platform reports them. */
  readonly addresses?: readonly [string, string];
}

/** Passed to a {@link Dial} by clients. */
export interface DialOptions {
  /** Whether the URL has the `rediss:` scheme. */
  readonly tls?: boolean;
  /** Aborted if the connection is no longer needed. */
  readonly signal?: AbortSignal;
  /** @internal The local IP address to connect from. */
  readonly localAddress?: string;
}

/** Connects to an address, or rejects. */
export type Dial = (host: string, port: number, options?: DialOptions) => ByteStream | Promise<ByteStream>;

/**
 * Connects a session to an address, and returns its transport. `connected` gets the remote and the local address, if
 * known.
 */
export type Join = (
  host: string,
  port: number,
  connection: Connection,
  connected: (other: string, own: string) => void,
) => Transport;

let platform: Dial = () =>
  Promise.reject(new Error("this platform has no TCP sockets. Open the database with the dial option"));

/** Sets the platform's default way to connect. */
export function setDial(dial: Dial): void {
  platform = dial;
}

/** Connects with the platform's sockets. */
export const platformDial: Dial = (...address) => platform(...address);

/** Implements {@link Join} with a {@link Dial}. Output waits until the connection is established. */
export function link(
  dial: Dial | undefined,
  host: string,
  port: number,
  connection: Connection,
  connected: (other: string, own: string) => void = () => {},
): Transport {
  const lost = () => connection.close();
  const stream = Promise.resolve().then(() => (dial ?? platform)(host, port));
  stream.then(({ addresses }) => addresses && connected(...addresses)).catch(() => {});
  const writer = stream.then(({ writable }) => writable.getWriter());
  const read = async () => {
    const reader = (await stream).readable.getReader();
    for (let part = await reader.read(); !part.done; part = await reader.read()) connection.receive(part.value);
  };
  read().then(lost, lost);
  return {
    write(bytes) {
      writer.then((to) => to.write(bytes)).then(() => connection.drained(), lost);
      return false;
    },
    close() {
      writer.then((to) => to.close()).catch(() => {});
      stream.then(({ readable }) => readable.cancel()).catch(() => {});
    },
  };
}

/** A stream to an in-process database, in place of a network connection. */
export function streamTo(instance: { connect(transport: Transport): Connection }): ByteStream {
  let connection!: Connection;
  const readable = new ReadableStream<Uint8Array>({
    start(controller) {
      const write = (bytes: Uint8Array) => {
        controller.enqueue(bytes);
        return (controller.desiredSize ?? 1) > 0;
      };
      connection = instance.connect({ write, close: () => controller.close() });
    },
    pull: () => connection.drained(),
    cancel: () => connection.close(),
  });
  const close = () => connection.close();
  return {
    readable,
    writable: new WritableStream<Uint8Array>({ write: (bytes) => connection.receive(bytes), close, abort: close }),
  };
}
