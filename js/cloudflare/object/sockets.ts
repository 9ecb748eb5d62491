// RESP over hibernatable WebSockets.
//
// A session's database, protocol, user, name and subscriptions are saved in its socket's attachment, and restored when the
// object wakes. Transactions, watched keys and blocking commands cannot be saved, so such connections are closed with 1012.
import type { Connection, Instance, Transport } from "../../database/instance.js";
import { makeReadOnly, reportBuffered } from "../../http/session-control.js";
import { type BufferingSocket, type SocketSender, socketSender } from "../../http/socket-sender.js";
import { requireToken, upgraded } from "../../http/subprotocol.js";
import { isBytes } from "../../resp/bytes.js";
import { encode } from "../../resp/text.js";
import { STATE_LOST } from "../../resp/websocket-protocol.js";
import type { ObjectContext } from "./context.js";

/** The object's end of a WebSocket. */
export interface ObjectSocket extends BufferingSocket {
  readonly readyState: number;
  close(code?: number, reason?: string): void;
  serializeAttachment(value: unknown): void;
  deserializeAttachment(): unknown;
}

declare const WebSocketPair: new () => { 0: WebSocket; 1: ObjectSocket };

interface Client {
  readonly connection: Connection;
  readonly sender: SocketSender;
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

/**
 * The attachment while the socket is full, and output may wait in the engine. A waking object has lost that output, so it
 * must not close the socket with {@link STATE_LOST}: the client would resend writes that have run.
 */
const FULL = "full";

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
    for (const socket of this.#ctx.getWebSockets(TAG) as ObjectSocket[]) {
      // A socket that was closed here stays listed until its peer responds.
      if (socket.readyState !== OPEN) continue;
      const state = socket.deserializeAttachment();
      if (state === CLOSED) continue;
      if (state === FULL) socket.close(1012, "the object restarted before this client had read its output");
      else if (!isBytes(state) || !this.#restore(socket, state)) closeLost(socket);
    }
  }

  /** Accepts an upgrade request that has passed the access checks, or whose first command must present `token`. */
  accept(protocol: string | undefined, { isReadOnly, token }: { isReadOnly?: boolean; token?: string }): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.#ctx.acceptWebSocket(server, [TAG]);
    const connection = this.#connect(server, token);
    if (isReadOnly) makeReadOnly(this.#instance, connection.id!);
    this.#save(server);
    return upgraded(client, protocol);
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
    client.sender.stop();
    client.connection.close();
    completeClose(socket as ObjectSocket, code);
  }

  #connect(socket: ObjectSocket, token?: string): Connection {
    const sender = socketSender(
      socket,
      () => this.#drained(socket),
      (bytes) => this.#buffered(socket, bytes),
    );
    const transport: Transport = {
      write: (bytes) => {
        // Sending would throw into the command that caused the output. The close event ends the session.
        if (socket.readyState !== OPEN) return true;
        const hasRoom = sender.write(bytes);
        // Another client or a timeout may have ended the blocking command that prevented saving.
        if (this.#clients.get(socket)?.saved === UNSAVED) this.#save(socket);
        return hasRoom;
      },
      hasDrained: sender.hasDrained,
      close: () => {
        this.#clients.delete(socket);
        sender.stop();
        socket.serializeAttachment(CLOSED);
        socket.close(1000);
      },
    };
    const peer = { address: "", local: "", trusted: token !== undefined, remote: true };
    const connect = () => this.#instance.connect(transport, peer);
    const connection = token === undefined ? connect() : requireToken(token, transport, connect);
    // A connection beyond `maxclients` has been closed by now.
    if (socket.readyState === OPEN) this.#clients.set(socket, { connection, sender, saved: "" });
    return connection;
  }

  /** Handles a socket that has become full, or that has room again if `bytes` is 0. */
  #buffered(socket: ObjectSocket, bytes: number): void {
    const client = this.#clients.get(socket);
    if (!client) return;
    client.saved = bytes > 0 ? FULL : UNSAVED;
    socket.serializeAttachment(bytes > 0 ? FULL : null);
    reportBuffered(this.#instance, client.connection, bytes);
  }

  #drained(socket: ObjectSocket): void {
    this.#clients.get(socket)?.connection.drained();
    this.#save(socket);
  }

  /** Returns false if the session's user or database no longer exists. */
  #restore(socket: ObjectSocket, state: Uint8Array): boolean {
    const connection = this.#connect(socket);
    // A connection beyond `maxclients` has already been told why it was closed.
    if (!this.#clients.has(socket)) return true;
    if (this.#instance.door.rarely((engine) => engine.resume(connection.id!, state))) return true;
    this.#clients.delete(socket);
    connection.close();
    return false;
  }

  #save(socket: ObjectSocket): void {
    const client = this.#clients.get(socket);
    if (client?.connection.id === undefined || client.saved === FULL) return;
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
