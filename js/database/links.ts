// Links: connections that the engine asks for. The platform dials, a page or a test has streams in memory; from then on
// the other side's bytes come and go as those of any session.
import type { Connection, Transport } from "./connection.js";

/** Bytes both ways, as `Deno.connect` and `connect` of `cloudflare:sockets` give them. */
export interface ByteStream {
  readonly readable: ReadableStream<Uint8Array>;
  readonly writable: WritableStream<Uint8Array>;
  /** The other side's address and the own one, `ip:port`, where the platform tells. */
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

/** Connects to an address; rejects when nobody is there. */
export type Dial = (host: string, port: number, options?: DialOptions) => ByteStream | Promise<ByteStream>;

/** Connects a session's other side, whose bytes it hands in; tells the addresses, `ip:port`, where they are known. */
export type Join = (
  host: string,
  port: number,
  connection: Connection,
  connected: (other: string, own: string) => void,
) => Transport;

let platform: Dial = () =>
  Promise.reject(new Error("this platform has no TCP sockets. Open the database with the dial option"));

/** Says how the platform connects. */
export function setDial(dial: Dial): void {
  platform = dial;
}

/** Connects with the platform's sockets. */
export const platformDial: Dial = (...address) => platform(...address);

/** Connects a session's transport by `dial`; what is written before that waits. `connected` is told the addresses. */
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

/** A stream to a database in this program, where another would connect to it over a network. */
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
