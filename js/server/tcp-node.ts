// RESP over TCP in Node, and in what has its node:net.
import { chmodSync, lstatSync, unlinkSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import timers from "node:timers";
import type { Connection, Instance, Transport } from "../database/instance.js";
import { reportBuffered } from "../http/session-control.js";
import { Budget, FAREWELL, PATIENCE } from "./budget.js";
import { isNode, READ_BYTES, withSharedInput, writeDirectly } from "./direct-io.js";
import type { Server as TlsServer } from "node:tls";
import type { Listener, TlsOptions } from "./site.js";

/** Connections that may wait to be accepted, where nothing else is said; the system has a limit of its own. Those beyond it try again a second later. */
const BACKLOG = 4096;

/** The function at the time of loading, because tests replace it with one that never calls back. */
const { setImmediate } = timers;

/** Listens in Node: on a port, with TLS where there are certificates, or on a Unix socket. */
export async function listenOn(instance: Instance, where: { host: string; port: number; tls?: TlsOptions; isBus?: boolean; backlog?: number } | { path: string; mode?: number }, lost: (error: unknown) => void): Promise<Listener> {
  const hub = new Hub(instance, lost, "path" in where ? `${where.path}:0` : undefined, "isBus" in where && where.isBus);
  const isDirect = isNode && ("path" in where || !where.tls);
  const options = { noDelay: true, pauseOnConnect: isDirect };
  // Replies are batched only once it is certain that `setImmediate` is not a fake.
  if (isNode) setImmediate(() => (hub.batchesReplies = true));
  const attach = (accepted: Socket) => {
    const socket = isDirect ? withSharedInput(accepted) : accepted;
    // After so long without traffic the system asks a peer whether it is still there.
    const seconds = instance.closed ? 0 : Number(instance.door.rarely((engine) => engine.parameter("tcp-keepalive")));
    if (seconds > 0 && !("path" in where)) socket.setKeepAlive(true, seconds * 1000);
    hub.attach(new SocketTransport(hub, socket, isDirect));
  };
  const isFile = "path" in where;
  const server = !isFile && where.tls ? await secured(where.tls, options, attach) : createServer(options, attach);
  // Those that did not get past the greeting of TLS are unknown to the hub.
  const greeting = new Set<Socket>();
  if (!isFile && where.tls) {
    server.on("connection", (socket: Socket) => {
      greeting.add(socket);
      socket.on("close", () => greeting.delete(socket));
    });
  }
  const address = isFile ? await bindFile(server, where.path, where.mode) : await bind(server, where.host, where.port, where.backlog);
  return {
    ...address,
    ...(!isFile && where.tls ? { renew: (tls: TlsOptions) => renew(server as TlsServer, tls) } : {}),
    close: () =>
      new Promise<void>((done) => {
        server.close(() => done());
        hub.destroy();
        for (const socket of greeting) socket.destroy();
      }),
  };
}

/** Makes a server listen; resolves with the address it got. */
export async function bind(server: Server, host: string, port: number, backlog = BACKLOG): Promise<{ host: string; port: number }> {
  await new Promise<void>((done, fail) => {
    server.once("error", fail);
    server.listen({ host, port, backlog }, () => {
      server.off("error", fail);
      done();
    });
  });
  const { address, port: got } = server.address() as { address: string; port: number };
  return { host: address, port: got };
}

/** What Node takes for these options. */
function nodeOptions({ ca, clients = ca ? "required" : "none", preferServerCiphers, ...rest }: TlsOptions) {
  const asked = { requestCert: clients !== "none", rejectUnauthorized: clients === "required" };
  return { ...(rest as object), ...(ca ? { ca: ca as string[] } : {}), ...asked, honorCipherOrder: preferServerCiphers ?? false };
}

/** A server behind TLS. */
async function secured(options: TlsOptions, socket: object, attach: (socket: Socket) => void): Promise<Server> {
  const { createServer } = await import("node:tls");
  return createServer({ ...nodeOptions(options), ...socket }, attach);
}

/** Gives a server other certificates. Whether clients show one is read from the server itself for each. */
function renew(server: TlsServer, tls: TlsOptions): void {
  const options = nodeOptions(tls);
  server.setSecureContext(options);
  const { requestCert, rejectUnauthorized } = options;
  Object.assign(server, { requestCert, rejectUnauthorized });
}

/** Makes a server listen on a Unix socket. One that a killed process left behind gives way, one in use does not. */
async function bindFile(server: Server, path: string, mode?: number): Promise<{ host: string; port: number }> {
  const listen = () =>
    new Promise<void>((done, fail) => {
      server.once("error", fail);
      server.listen({ path, backlog: BACKLOG }, () => {
        server.off("error", fail);
        done();
      });
    });
  try {
    await listen();
  } catch (error) {
    const isLeft = await new Promise<boolean>((answer) => {
      const socket = connect(path, () => answer((socket.destroy(), false)));
      socket.on("error", ({ code }: Error & { code?: string }) => answer(code === "ECONNREFUSED"));
    });
    // A file that is no socket refuses connections, too.
    if (!isLeft || !lstatSync(path).isSocket()) throw error;
    unlinkSync(path);
    await listen();
  }
  if (mode !== undefined) chmodSync(path, mode);
  return { host: path, port: 0 };
}

/** The sockets of one listener. */
export class Hub {
  readonly open = new Set<SocketTransport>();
  readonly budget = new Budget();

  /**
   * @param file how clients of a Unix socket are listed, which have no address
   * @param isBus who connects is another node of the cluster
   */
  constructor(readonly instance: Instance, readonly lost: (error: unknown) => void, readonly file?: string, readonly isBus = false) {}

  /** Lets a transport write at the end of this turn of the program's loop, when all that came has been heard. */
  gather(transport: SocketTransport): void {
    this.#gathering.push(transport);
    this.#awaitTurn();
  }

  readonly #gathering: SocketTransport[] = [];
  #isAwaitingTurn = false;
  #owesReplies = false;
  /** Whether the replies to all sockets that were read in one turn of the event loop are sent together, after one write to the log. */
  batchesReplies = false;
  /** Whether that batch is being sent. */
  isReplying = false;

  /** Runs a session's commands now, and sends their replies at the end of this turn of the event loop. */
  receiveBatched(session: number, bytes: Uint8Array): void {
    this.instance.door.receive(session, bytes);
    this.instance.hasUnsettledInput = this.#owesReplies = true;
    this.#awaitTurn();
  }

  /** Sends the batch of replies. */
  reply(): void {
    if (!this.#owesReplies) return;
    this.#owesReplies = false;
    this.isReplying = true;
    try {
      this.instance.work(() => {});
    } catch (error) {
      this.lost(error);
    } finally {
      this.isReplying = false;
    }
  }

  #awaitTurn(): void {
    if (this.#isAwaitingTurn) return;
    this.#isAwaitingTurn = true;
    setImmediate(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    this.#isAwaitingTurn = false;
    this.reply();
    for (const each of this.#gathering.splice(0)) each.release();
  };

  /** Connects a socket to the engine. */
  attach(transport: SocketTransport): void {
    try {
      transport.start();
    } catch (error) {
      transport.destroy();
      this.lost(error);
    }
  }

  /** Closes all sockets at once. */
  destroy(): void {
    this.reply();
    for (const transport of this.open) transport.destroy();
  }
}

/** One socket: RESP both ways. Other protocols that carry RESP override how bytes are taken in, sent and ended. */
export class SocketTransport implements Transport {
  protected connection: Connection | undefined;
  #blocked = false;
  #isReceiving = false;
  /** Others brought something for it, which waits for {@link release}. */
  #isGathering = false;
  #isReleased = false;
  #held = 0;
  #farewell: ReturnType<typeof setTimeout> | undefined;

  constructor(protected readonly hub: Hub, protected readonly socket: Socket, private readonly isDirect = false) {}

  /** Opens a session for the socket. */
  start(sessions: Pick<Instance, "connect"> = this.hub.instance): void {
    const { socket } = this;
    const file = socket.remoteAddress === undefined ? this.hub.file : undefined;
    this.connection = sessions.connect(this, {
      address: file ?? `${socket.remoteAddress}:${socket.remotePort}`,
      local: file ?? `${socket.localAddress}:${socket.localPort}`,
      node: this.hub.isBus,
    });
    this.hub.open.add(this);
    socket.on("data", (bytes: Buffer) => this.#receive(bytes));
    socket.on("drain", () => this.#drained());
    // Sockets of an HTTP server stay half open otherwise.
    socket.on("end", () => {
      this.hub.reply();
      if (this.#isGathering) this.release();
      socket.end();
    });
    // Why a connection ended matters to nobody: "close" follows.
    socket.on("error", () => {});
    socket.on("timeout", () => socket.destroy());
    socket.on("close", () => this.#gone());
  }

  gathers(): boolean {
    if (this.#isReceiving || this.hub.isReplying || this.#isReleased || this.#blocked) return false;
    if (!this.#isGathering) {
      this.#isGathering = true;
      this.hub.gather(this);
    }
    return true;
  }

  /** Writes what was gathered. */
  release(): void {
    this.#isGathering = false;
    this.#isReleased = true;
    try {
      // One that takes nothing now is only closed, if it is to be.
      if (this.#blocked) this.hub.instance.reap();
      else this.connection?.drained();
    } catch (error) {
      this.hub.lost(error);
    } finally {
      this.#isReleased = false;
    }
  }

  tryWrite(bytes: Uint8Array): number {
    return this.isDirect ? writeDirectly(this.socket, bytes) : 0;
  }

  write(bytes: Uint8Array): boolean {
    if (this.socket.destroyed) return true;
    this.#blocked = !this.send(bytes);
    if (this.#blocked) reportBuffered(this.hub.instance, this.connection, this.socket.writableLength);
    return !this.#blocked;
  }

  close(): void {
    this.connection = undefined;
    this.end();
  }

  /** Closes at once; what is not sent yet is dropped. */
  destroy(): void {
    this.socket.destroy();
  }

  /** Whether the peer takes what is sent. */
  protected get isBlocked(): boolean {
    return this.#blocked;
  }

  /** Passes on what the socket brought. */
  protected take(bytes: Buffer): void {
    const { hub, connection } = this;
    // A lone client gains nothing from a batch. One that sends a lot must find out at once whether its socket is full.
    const isBatched = hub.batchesReplies && hub.open.size > 1 && !this.#blocked && bytes.length < READ_BYTES;
    if (isBatched && connection?.id !== undefined) hub.receiveBatched(connection.id, bytes);
    else connection?.receive(bytes);
  }

  /** Sends the engine's bytes; false when the socket wants no more for now. */
  protected send(bytes: Uint8Array): boolean {
    return this.socket.write(bytes);
  }

  /**
   * Ends the socket once what was written is out. What still comes in is read and dropped: closing with unread bytes
   * resets the connection, and the peer would lose the last reply.
   */
  protected end(last?: Uint8Array): void {
    this.#farewell ??= setTimeout(() => this.socket.destroy(), FAREWELL);
    if (last) this.socket.end(last);
    else this.socket.end();
  }

  #receive(bytes: Buffer): void {
    this.#isReceiving = true;
    try {
      this.take(bytes);
    } catch (error) {
      this.hub.lost(error);
      return;
    } finally {
      this.#isReceiving = false;
    }
    if (!this.#blocked) {
      // There is more where this came from, and Node reads on before it looks at other sockets.
      if (bytes.length >= READ_BYTES && this.hub.open.size > 1) {
        this.socket.pause();
        setImmediate(() => this.#held === 0 && this.socket.resume());
      }
      return;
    }
    const { budget } = this.hub;
    this.#held += bytes.length;
    budget.held += bytes.length;
    if (budget.isSpent) {
      this.socket.pause();
      this.socket.setTimeout(PATIENCE);
    }
  }

  #drained(): void {
    this.#blocked = false;
    reportBuffered(this.hub.instance, this.connection, 0);
    this.#release();
    this.release();
  }

  #release(): void {
    if (this.#held === 0) return;
    this.hub.budget.held -= this.#held;
    this.#held = 0;
    if (this.socket.destroyed) return;
    this.socket.setTimeout(0);
    this.socket.resume();
  }

  #gone(): void {
    clearTimeout(this.#farewell);
    this.hub.open.delete(this);
    this.#release();
    const { connection } = this;
    this.connection = undefined;
    try {
      connection?.close();
    } catch (error) {
      this.hub.lost(error);
    }
  }
}
