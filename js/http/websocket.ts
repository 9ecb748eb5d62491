// RESP over WebSocket where the platform has server WebSockets: Workers and Deno. Frames carry RESP as it comes, text
// or binary, cut anywhere; what is sent is binary. Node's own, which it lacks, is in websocket-node.ts.
import { checkOptions } from "../errors/options.js";
import type { Cachelet } from "../client/client.js";
import type { Connection, Transport } from "../database/instance.js";
import { APART, APART_SHORT, border, isApart, type RequestContext, watchFor } from "../database/requests.js";
import { isForeign, isOpen, isSecret } from "./guard.js";
import { NO_STORE } from "./request.js";
import { makeReadOnly, reportBuffered } from "./session-control.js";
import { type BufferingSocket, socketSender } from "./socket-sender.js";
import { offeredProtocols, plainProtocol, type Subprotocol, upgraded } from "./subprotocol.js";
import { requireInProcess } from "../client/in-process.js";

/** Who may open a WebSocket. */
export interface UpgradeOptions {
  /**
   * The token that the request must carry (`Authorization: Bearer …`, or `_token` in the query). It is required unless the database
   * has a password, which clients send with AUTH or HELLO, as over TCP. `null` admits everyone: for tests, or behind other protection.
   */
  token?: string | null;
  /** Takes browsers' connections from pages of any origin. By default only pages of the same host may connect. */
  anyOrigin?: boolean;
  /** Limits the connection to reading the keys that it names, like the read-only REST token. */
  readOnly?: boolean;
  /** The `ctx` of a Worker's handler. Outside of Durable Objects WebSockets are refused: with it at once, else from the second request on. */
  context?: RequestContext;
}

/** The access rules of a server, for one upgrade request. */
export interface UpgradeRules extends UpgradeOptions {
  subprotocol?: Subprotocol;
}

/** Why an upgrade is refused, as a status; 0 when it is not. */
export function refusedUpgrade(header: (name: string) => string | null, url: URL, options: UpgradeOptions): number {
  if (!options.anyOrigin && isForeign(header, url.host)) return 403;
  if (typeof options.token === "string") {
    const presented = url.searchParams.get("_token") || (header("authorization")?.replace(/^bearer\s+/i, "").trim() ?? "");
    if (!isSecret(presented, options.token)) return 401;
  }
  return 0;
}

/** A server's end of a WebSocket, as far as Workers and Deno agree. */
interface ServerSocket extends BufferingSocket {
  binaryType?: string;
  accept?(): void;
  close(code?: number, reason?: string): void;
  addEventListener(type: string, listener: (event: { data?: unknown }) => void): void;
}

declare const WebSocketPair: undefined | (new () => { 0: WebSocket; 1: ServerSocket });
interface DenoUpgrade {
  upgradeWebSocket?(request: Request, options: { protocol?: string }): { socket: ServerSocket; response: Response };
}

/** Answers a WebSocket upgrade and connects the client to `db`. For Workers (best in a Durable Object) and Deno. */
export function upgradeWebSocket(request: Request, db: Cachelet, options: UpgradeOptions = {}): Response {
  requireInProcess("upgradeWebSocket", db);
  checkOptions("upgradeWebSocket", options, { token: 1, anyOrigin: 1, readOnly: 1, context: 1 });
  const { token } = options;
  const isValid = token === undefined ? !isOpen(db) : token === null || (typeof token === "string" && token !== "");
  if (!isValid) throw new TypeError("upgradeWebSocket() requires a token, and this one is missing or empty. Pass token: null to disable authentication");
  return upgradeTracked(request, db, options, new Set());
}

/** The same; what closes the socket stands in `open` for as long as it is open. */
export function upgradeTracked(request: Request, db: Cachelet, options: UpgradeRules, open: Set<() => void>): Response {
  if (request.headers.get("upgrade")?.toLowerCase() !== "websocket") {
    return new Response("expected a WebSocket upgrade request", { status: 426, headers: { upgrade: "websocket", ...NO_STORE } });
  }
  const status = refusedUpgrade((name) => request.headers.get(name), new URL(request.url), options);
  if (status !== 0) return new Response(null, { status, headers: NO_STORE });
  if (isApart(db.instance, options.context)) return new Response(APART, { status: 501, headers: NO_STORE });
  const protocol = options.subprotocol?.name ?? plainProtocol(offeredProtocols((name) => request.headers.get(name)));

  // Asked now: an upgraded request tells nothing more.
  const local = request.headers.get("host") ?? "";
  const { upgradeWebSocket } = (globalThis as { Deno?: DenoUpgrade }).Deno ?? {};
  if (upgradeWebSocket) {
    const { socket, response } = upgradeWebSocket(request, protocol ? { protocol } : {});
    bridge(socket, db, local, open, options);
    return response;
  }
  if (typeof WebSocketPair === "undefined") throw new TypeError("this platform has no built-in WebSocket server. Use serve() from cachelet/server");
  const { 0: client, 1: server } = new WebSocketPair();
  server.accept?.();
  bridge(server, db, local, open, options);
  return upgraded(client, protocol);
}

const encoder = new TextEncoder();

function bridge(socket: ServerSocket, db: Cachelet, local: string, open: Set<() => void>, options: UpgradeRules): void {
  let connection: Connection | undefined;
  const isHere = border();
  let isLost = false;
  const sender = socketSender(socket, () => connection?.drained(), (bytes) => reportBuffered(db.instance, connection, bytes));
  const transport: Transport = {
    write(bytes) {
      if (!isHere()) {
        // Whoever publishes is not to suffer for it; this request finds out by itself.
        isLost = true;
        return false;
      }
      return sender.write(bytes);
    },
    hasDrained: () => isHere() && sender.hasDrained(),
    close() {
      connection = undefined;
      sender.stop();
      open.delete(leave);
      rest();
      if (isHere()) socket.close(1000);
    },
  };
  const leave = () => {
    end();
    socket.close(1001, "the server is shutting down");
  };
  const start = () => {
    open.add(leave);
    connection ??= (options.subprotocol ?? db.instance).connect(transport, { address: "", local, remote: true });
    if (options.readOnly) makeReadOnly(db.instance, connection.id!);
    if (db.instance.persistence?.store.hold) return;
    rest = watchFor(() => isLost, () => {
      end();
      socket.close(1008, APART_SHORT);
    });
  };
  let rest = () => {};
  const end = () => {
    sender.stop();
    rest();
    open.delete(leave);
    connection?.close();
    connection = undefined;
  };
  socket.binaryType = "arraybuffer";
  socket.addEventListener("open", start);
  socket.addEventListener("message", ({ data }) => {
    try {
      connection?.receive(typeof data === "string" ? encoder.encode(data) : new Uint8Array(data as ArrayBuffer));
    } catch (error) {
      socket.close(1011, "the engine stopped");
      throw error;
    }
  });
  socket.addEventListener("close", end);
  socket.addEventListener("error", end);
  // A Worker's socket is open once accepted and says so to nobody.
  if (socket.accept) start();
}
