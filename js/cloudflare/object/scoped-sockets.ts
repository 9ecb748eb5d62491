// Connections with scoped tokens over hibernatable WebSockets. A socket's attachment holds the token's claims, but not its
// signature, and the keys and channels that the client follows.
import type { Connection } from "../../database/connection.js";
import type { ScopedTransport } from "../../http/scoped/connection.js";
import { type HubHost, ScopedHub } from "../../http/scoped/hub.js";
import { upgraded } from "../../http/subprotocol.js";
import { isBytes } from "../../resp/bytes.js";
import { HEARTBEAT, HEARTBEAT_REPLY, SCOPED_PROTOCOL } from "../../resp/scoped-protocol.js";
import { encode, readText } from "../../resp/text.js";
import type { ObjectContext } from "./context.js";
import { CLOSED, closeLost, completeClose, type ObjectSocket, OPEN } from "./sockets.js";

declare const WebSocketPair: new () => { 0: WebSocket; 1: ObjectSocket };
declare const WebSocketRequestResponsePair: new (request: string, response: string) => object;

interface AutoResponder {
  getWebSocketAutoResponse(): { request: string } | null;
  setWebSocketAutoResponse(pair: object): void;
}

export class ScopedSockets {
  readonly hub: ScopedHub;
  readonly #ctx: ObjectContext & AutoResponder;
  readonly #connections = new Map<unknown, Connection>();

  constructor(ctx: ObjectContext, host: HubHost) {
    this.#ctx = ctx as ObjectContext & AutoResponder;
    const allowsHeartbeats = () => this.#ctx.getWebSocketAutoResponse()?.request === HEARTBEAT;
    this.hub = new ScopedHub({ ...host, allowsHeartbeats });
  }

  /** Restores the connections that stayed open during hibernation. It must precede any change to the data. */
  resume(): void {
    for (const socket of this.#ctx.getWebSockets(SCOPED_PROTOCOL) as ObjectSocket[]) {
      if (socket.readyState !== OPEN) continue;
      const state = socket.deserializeAttachment();
      if (isBytes(state)) this.#restore(socket, readText(state, 0, state.length));
      else if (state !== CLOSED) closeLost(socket);
    }
  }

  #restore(socket: ObjectSocket, state: string): void {
    const connection = this.hub.restore(this.#transportOf(socket), state);
    if (connection) this.#connections.set(socket, connection);
    else completeClose(socket, 1000);
  }

  accept(): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.#ctx.acceptWebSocket(server, [SCOPED_PROTOCOL]);
    // An object has only one automatic response, and a subclass's takes priority.
    if (!this.#ctx.getWebSocketAutoResponse())
      this.#ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair(HEARTBEAT, HEARTBEAT_REPLY));
    this.#connections.set(server, this.hub.connect(this.#transportOf(server)));
    return upgraded(client, SCOPED_PROTOCOL);
  }

  has(socket: unknown): boolean {
    return this.#connections.has(socket);
  }

  receive(socket: unknown, message: string | ArrayBuffer): void {
    this.#connections.get(socket)?.receive(typeof message === "string" ? encode(message) : new Uint8Array(message));
  }

  closed(socket: unknown, code: number): void {
    this.#connections.get(socket)?.close();
    if (this.#connections.delete(socket)) completeClose(socket as ObjectSocket, code);
  }

  #transportOf(socket: ObjectSocket): ScopedTransport {
    return {
      write(bytes) {
        if (socket.readyState === OPEN) socket.send(bytes);
        return true;
      },
      // As a string, one character beyond Latin-1 would double its size.
      save: (state) => socket.serializeAttachment(state === null ? null : encode(state)),
      close: () => {
        // A revoked client that ignores the close frame must not be restored.
        socket.serializeAttachment(CLOSED);
        this.closed(socket, 1000);
      },
    };
  }
}
