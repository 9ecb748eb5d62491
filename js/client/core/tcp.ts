// The transport to a Redis server: a byte stream from a `Dial` function.
import type { ByteStream, Dial } from "../../database/links.js";
import { DEFAULT_PORT, type Login, type RedisUrl } from "../../resp/url.js";
import { realTimer } from "../../timing/timers.js";
import { type Args, type ConnectionEvents, type Endpoint, timeoutOption } from "./endpoint.js";
import { type Channel, RespConnection } from "./resp-connection.js";
import type { Duration } from "../../errors/duration.js";

/** Timeouts and limits for the connections to a server. 0 disables a timeout. */
export interface ConnectionOptions {
  /** How long commands wait for a connection, including reconnection attempts. Default: `"5s"`. */
  connectTimeout?: Duration;
  /** How long the server may be silent while a reply is due. A blocking command adds its own timeout. Default: `"10s"`. */
  commandTimeout?: Duration;
  /** Maximum number of concurrent blocking commands and `transaction()` calls. Further ones wait. Default: 1,024. */
  maxConnections?: number;
}

/** A large request is written in parts of this size, so that its progress counts as activity. */
const WRITE_SIZE = 256 << 10;

/** How long the server has to close its side after the client has closed its own. */
const CLOSE_TIMEOUT_MS = 1_000;

/** Opens a channel to a server. Bytes that are sent before it is connected wait. A promise from `onData` pauses reading. */
export function tcpChannel(
  dial: Dial,
  url: RedisUrl,
  events: Pick<ConnectionEvents, "active" | "lost">,
  onData: (bytes: Uint8Array) => Promise<void> | void,
): Channel {
  const dialing = new AbortController();
  let isEnded = false;
  let cancelTimer = () => {};
  const streams = Promise.resolve()
    .then(() => dial(url.host, url.port ?? DEFAULT_PORT, { tls: url.tls, signal: dialing.signal }))
    .then(({ readable, writable }: ByteStream) => ({ reader: readable.getReader(), writer: writable.getWriter() }));
  // Errors after the end are of no interest: the core has given this connection up.
  const destroy = () => {
    isEnded = true;
    cancelTimer();
    dialing.abort();
    streams.then(({ reader, writer }) => Promise.allSettled([reader.cancel(), writer.abort()])).catch(() => {});
  };
  const lost = (cause: unknown) => {
    if (isEnded) return;
    destroy();
    events.lost({ cause });
  };
  const read = async () => {
    const { reader } = await streams;
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const pause = onData(part.value);
      if (pause) await pause;
    }
    throw new Error("the server closed the connection");
  };
  read().catch(lost);
  return {
    send(bytes) {
      for (let at = 0; at < bytes.length; at += WRITE_SIZE) {
        const part = bytes.subarray(at, at + WRITE_SIZE);
        streams.then(({ writer }) => writer.write(part)).then(at > 0 ? events.active : undefined, lost);
      }
    },
    close(abort) {
      if (abort || isEnded) return destroy();
      dialing.abort();
      streams.then(({ writer }) => writer.close()).catch(lost);
      try {
        cancelTimer = realTimer(destroy, CLOSE_TIMEOUT_MS);
      } catch {
        // Without a timer, the wait for the server could not be limited.
        destroy();
      }
    },
  };
}

/** The command that selects RESP3 and logs in. */
export const hello = ({ user, password }: Login): Args =>
  password ? ["HELLO", 3, "AUTH", user || "default", password] : ["HELLO", 3];

/** The parts of a server's endpoint that do not depend on the transport. */
export function serverSettings(login: Login, options: ConnectionOptions): Omit<Endpoint, "open"> {
  const { connectTimeout = 5_000, commandTimeout = 10_000, maxConnections = 1_024 } = options;
  if (!(maxConnections >= 1)) throw new RangeError(`maxConnections must be 1 or more, got ${maxConnections}`);
  return {
    name: "the server",
    isServer: true,
    handshake: [hello(login)],
    connectTimeout: timeoutOption("connectTimeout", connectTimeout),
    commandTimeout: timeoutOption("commandTimeout", commandTimeout),
    maxConnections,
  };
}

export function serverEndpoint(dial: Dial, url: RedisUrl, options: ConnectionOptions): Endpoint {
  return {
    ...serverSettings(url, options),
    traits: { address: `${url.host}:${url.port ?? DEFAULT_PORT}` },
    open: (events) => new RespConnection(events, (onData) => tcpChannel(dial, url, events, onData)),
  };
}
