// WebSocket subprotocols that authenticate after the handshake. A browser cannot set an Authorization header, and the URL and
// other headers end up in logs.
import { word } from "../client/names.js";
import { textOf } from "../client/subscription.js";
import type { Connection, Peer, Transport } from "../database/connection.js";
import { FrameScanner } from "../resp/frames.js";
import { RequestReader } from "../resp/requests.js";
import { encode } from "../resp/text.js";
import { RESP_PROTOCOL, TOKEN_PROTOCOL } from "../resp/websocket-protocol.js";
import { timer } from "../timing/timers.js";
import { isSecret } from "./guard.js";

/** A connection that has not authenticated by then is closed. */
export const AUTH_TIMEOUT_MS = 10_000;

/** The input that a connection may send before it has authenticated. */
export const MAX_AUTH_BYTES = 16 << 10;

/** A subprotocol that checks credentials itself, so that the handshake needs none. */
export interface Subprotocol {
  readonly name: string;
  connect(transport: Transport, peer: Peer): Connection;
}

/** Parses the Sec-WebSocket-Protocol header. */
export const offeredProtocols = (header: (name: string) => string | null): string[] =>
  (header("sec-websocket-protocol") ?? "").split(",").map((name) => name.trim());

/** The subprotocol for an ordinary session. A server without a token treats the client's token as a password. */
export const plainProtocol = (offered: readonly string[]): string | undefined =>
  [RESP_PROTOCOL, TOKEN_PROTOCOL].find((name) => offered.includes(name));

/** The response that completes an upgrade in Workers. */
export const upgraded = (webSocket: unknown, protocol: string | undefined): Response =>
  new Response(null, {
    status: 101,
    webSocket,
    headers: protocol ? { "sec-websocket-protocol": protocol } : {},
  } as ResponseInit);

/** Implements {@link TOKEN_PROTOCOL}. It calls `open` once the first command has presented `token`. */
export function requireToken(token: string, transport: Transport, open: () => Connection): Connection {
  const scanner = new FrameScanner();
  const reader = new RequestReader(MAX_AUTH_BYTES);
  let session: Connection | undefined;
  let isClosed = false;
  const close = (): void => {
    isClosed = true;
    cancelTimeout();
    session?.close();
  };
  const refuse = (error = "WRONGPASS invalid or missing auth token"): void => {
    close();
    transport.write(encode(`-${error}\r\n`));
    transport.close();
  };
  const cancelTimeout = timer(() => refuse("ERR no auth token arrived in time"), AUTH_TIMEOUT_MS);
  /** Returns the bytes that follow a valid AUTH. */
  const authenticate = (bytes: Uint8Array): Uint8Array | undefined => {
    try {
      const head = bytes.subarray(0, MAX_AUTH_BYTES + 1);
      const end = scanner.scan(head, 0);
      const [args] = reader.take(end < 0 ? head : head.subarray(0, end));
      if (end < 0 && !args) return undefined;
      if (end >= 0 && word(args?.[0]) === "auth" && isSecret(textOf(args!.at(-1)), token)) return bytes.subarray(end);
    } catch {
      // Malformed or oversized input gets the same refusal as a wrong token.
    }
    return void refuse();
  };
  return {
    get id() {
      return session?.id as number;
    },
    receive(bytes) {
      if (isClosed) return;
      const rest = session ? bytes : authenticate(bytes);
      if (!rest) return;
      if (!session) {
        cancelTimeout();
        transport.write(encode("+OK\r\n"));
        session = open();
      }
      session.receive(rest);
    },
    drained: () => session?.drained(),
    close,
  };
}
