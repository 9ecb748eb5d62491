// RESP over hibernatable WebSockets.
//
// A session's database, protocol, user, name and subscriptions are saved in its socket's attachment, and restored when the
// object wakes. Transactions, watched keys and blocking commands cannot be saved, so such connections are closed with 1012.
import type { Connection, Instance, Transport } from "../../database/instance.js";
import { makeReadOnly, reportBuffered } from "../../http/session-control.js";
import { plainProtocol, requireToken, upgraded } from "../../http/subprotocol.js";
import { countUnread } from "../../http/unread-output.js";
import { isBytes } from "../../resp/bytes.js";
import { encode } from "../../resp/text.js";
import { ACK_PROTOCOL, STATE_LOST, TOKEN_PROTOCOL } from "../../resp/websocket-protocol.js";
import type { ObjectContext } from "./context.js";

/** The object's end of a WebSocket. */
export interface ObjectSocket {
  readonly readyState: number;
  send(bytes: Uint8Array): void;
  close(code?: number, reason?: string): void;
  serializeAttachment(value: unknown): void;
  deserializeAttachment(): unknown;
}

declare const WebSocketPair: new () => { 0: WebSocket; 1: ObjectSocket };

interface Client {
  readonly connection: Connection;
  /** The attachment as a string, which avoids saving the same state again. */
  saved: string;
}

/** Distinguishes these sockets from those of a subclass. */
const TAG = "cachelet";

export const OPEN = 1;

/** The value of {@link Client.saved} while the session's state cannot be saved. */
const UNSAVED = "null";

/** The attachment of a socket that was closed here. If its peer never responds, it can appear open after hibernation. */
export const CLOSED = "closed";

/** Closes a socket whose state did not survive hibernation. */
export function closeLost(socket: ObjectSocket): void {
  socket.close(1012, STATE_LOST);
}

/** Closes this end of a socket that its peer may have closed with `code`. */
export function completeClose(socket: ObjectSocket, code: number): void {
  try {
    socket.close(code === 1005 || code === 1006 ? 1000 : code);
  } catch {
    // The runtime has already completed the closing handshake.
  }
}

export class Sockets {
  readonly #ctx: ObjectContext;
  readonly #instance: Instance;
  readonly #clients = new Map<unknown, Client>();

  constructor(ctx: ObjectContext, instance: Instance) {
    this.#ctx = ctx;
    this.#instance = instance;
  }

  /** Restores the sessions of the sockets that stayed open during hibernation. */
  resume(): void {
    const acknowledging = new Set(this.#ctx.getWebSockets(ACK_PROTOCOL));
    for (const socket of this.#ctx.getWebSockets(TAG) as ObjectSocket[]) {
      // A socket that was closed here stays listed until its peer responds.
      if (socket.readyState !== OPEN) continue;
      const state = socket.deserializeAttachment();
      if (state === CLOSED) continue;
      if (!isBytes(state) || !this.#restore(socket, state, acknowledging.has(socket))) closeLost(socket);
    }
  }

  /** Accepts an upgrade request that has passed the access checks, or whose first command must present `token`. */
  accept(offered: readonly string[], { isReadOnly, token }: { isReadOnly?: boolean; token?: string }): Response {
    const acknowledges = offered.includes(ACK_PROTOCOL);
    const { 0: client, 1: server } = new WebSocketPair();
    this.#ctx.acceptWebSocket(server, acknowledges ? [TAG, ACK_PROTOCOL] : [TAG]);
    const connection = this.#connect(server, acknowledges, token);
    if (isReadOnly) makeReadOnly(this.#instance, connection.id!);
    this.#save(server);
    return upgraded(client, token === undefined ? plainProtocol(offered) : TOKEN_PROTOCOL);
  }

  /** Handles a message. Sockets of a subclass are ignored. */
  receive(socket: unknown, message: string | ArrayBuffer): void {
    const client = this.#clients.get(socket);
    if (!client) return;
    client.connection.receive(typeof message === "string" ? encode(message) : new Uint8Array(message));
    this.#save(socket as ObjectSocket);
  }

  /** Ends the session of a socket that its peer closed or that failed. */
  closed(socket: unknown, code: number): void {
    const client = this.#clients.get(socket);
    if (!client) return;
    this.#clients.delete(socket);
    client.connection.close();
    completeClose(socket as ObjectSocket, code);
  }

  #connect(socket: ObjectSocket, acknowledges: boolean, token?: string): Connection {
    const transport: Transport = {
      write: (bytes) => {
        // Sending would throw into the command that caused the output. The close event ends the session.
        if (socket.readyState !== OPEN) return true;
        socket.send(bytes);
        // Another client or a timeout may have ended the blocking command that prevented saving.
        if (this.#clients.get(socket)?.saved === UNSAVED) this.#save(socket);
        return true;
      },
      close: () => {
        this.#clients.delete(socket);
        socket.serializeAttachment(CLOSED);
        socket.close(1000);
      },
    };
    const peer = { address: "", local: "", trusted: token !== undefined, remote: true };
    const open = (output: Transport) => {
      const connect = () => this.#instance.connect(output, peer);
      return token === undefined ? connect() : requireToken(token, output, connect);
    };
    const connection = acknowledges
      ? countUnread(transport, open, (...unread) => reportBuffered(this.#instance, ...unread))
      : open(transport);
    // A connection beyond `maxclients` has been closed by now.
    if (socket.readyState === OPEN) this.#clients.set(socket, { connection, saved: "" });
    return connection;
  }

  /** Returns false if the session's user or database no longer exists. */
  #restore(socket: ObjectSocket, state: Uint8Array, acknowledges: boolean): boolean {
    const connection = this.#connect(socket, acknowledges);
    // A connection beyond `maxclients` has already been told why it was closed.
    if (!this.#clients.has(socket)) return true;
    if (this.#instance.door.rarely((engine) => engine.resume(connection.id!, state))) return true;
    this.#clients.delete(socket);
    connection.close();
    return false;
  }

  #save(socket: ObjectSocket): void {
    const client = this.#clients.get(socket);
    if (client?.connection.id === undefined) return;
    const state = this.#instance.door.rarely((engine) => engine.remember(client.connection.id!)) ?? null;
    const saved = String(state);
    if (saved === client.saved) return;
    client.saved = saved;
    try {
      socket.serializeAttachment(state);
    } catch {
      // The subscriptions exceed the size limit of an attachment.
      socket.serializeAttachment(null);
    }
  }
}
