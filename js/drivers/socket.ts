// Serves a database on a Unix socket, or a named pipe on Windows, for clients that open their own connections. The
// socket is in a directory that only this user can access, and does not keep the process alive.
import { randomUUID } from "node:crypto";
import { lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import type { Instance } from "../database/instance.js";
import { Hub, SocketTransport } from "../server/tcp-node.js";
import { throwLater } from "../server/tcp.js";

const paths = new WeakMap<Instance, string>();

/** Matches the paths that `place` returns. */
const OUR_PATH = /(?:\/cachelet-\d+(?:-\w{6})?\/[\da-f]{8}-[\da-f]{4}|^\\\\\.\\pipe\\cachelet-[\da-f-]{36})$/;

/** Whether a path belongs to an in-process database, even one that has been closed. */
export const isOurs = (path: string | undefined): path is string => path !== undefined && OUR_PATH.test(path);

/** Returns the path of a database's socket. Clients may connect at once. */
export function socketOf(instance: Instance): string {
  let path = paths.get(instance);
  if (path === undefined) paths.set(instance, (path = listen(instance)));
  return path;
}

/** The sockets that this copy of the package has created. They are removed when the process exits. */
const own = new Set<string>();
const removeSocket = (path: string) => process.platform !== "win32" && rmSync(path, { force: true });
const removeAll = () => own.forEach(removeSocket);

/** The age from which a socket is removed if nothing listens on it. */
const STALE_SOCKET_AGE_MS = 60_000;

/**
 * Returns the user's private directory for sockets. If the usual one has another owner or mode, it creates a new one.
 */
function folder(): string {
  const user = process.getuid?.() ?? 0;
  const path = join(tmpdir(), `cachelet-${user}`);
  mkdirSync(path, { recursive: true, mode: 0o700 });
  const { uid, mode } = lstatSync(path);
  return uid === user && (mode & 0o170777) === 0o040700 ? path : mkdtempSync(`${path}-`);
}

/** Removes the sockets of processes that were killed, as test runners do with their workers. */
function removeStaleSockets(folder: string): void {
  for (const name of readdirSync(folder)) {
    const path = join(folder, name);
    // A newer socket may be about to listen.
    if (Date.now() - (lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity) < STALE_SOCKET_AGE_MS) continue;
    const socket = connect(path, () => socket.destroy());
    socket.on(
      "error",
      ({ code }: Error & { code?: string }) => code === "ECONNREFUSED" && rmSync(path, { force: true }),
    );
    socket.unref();
  }
}

function place(): string {
  if (process.platform === "win32") return `\\\\.\\pipe\\cachelet-${randomUUID()}`;
  const here = folder();
  if (own.size === 0) removeStaleSockets(here);
  return join(here, randomUUID().slice(0, 13));
}

function listen(instance: Instance): string {
  const path = place();
  const hub = new Hub(instance, throwLater, `${path}:0`);
  const server = createServer((socket) => {
    // The client's socket keeps the process alive until it disconnects.
    socket.unref();
    hub.attach(new SocketTransport(hub, socket));
  });
  server.on("error", throwLater);
  // `exclusive` binds synchronously, even in a worker of node:cluster.
  server.listen({ path, exclusive: true });
  server.unref();
  // All sockets share one listener, because Node warns about more than ten.
  if (own.size === 0) process.on("exit", removeAll);
  own.add(path);
  instance.closing.add(() => {
    server.close();
    hub.destroy();
    removeSocket(path);
    own.delete(path);
    if (own.size === 0) process.off("exit", removeAll);
  });
  return path;
}
