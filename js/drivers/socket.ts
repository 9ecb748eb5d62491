// A Unix socket in front of a database, or a named pipe on Windows: for clients that make their connections themselves. It is in a folder
// that only this user can enter, and keeps no process alive.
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

/** Where a database can be reached; clients may connect at once. */
export function socketOf(instance: Instance): string {
  let path = paths.get(instance);
  if (path === undefined) paths.set(instance, (path = listen(instance)));
  return path;
}

/** The sockets that this copy has made, which end with the process. */
const own = new Set<string>();
const removeSocket = (path: string) => process.platform !== "win32" && rmSync(path, { force: true });
const removeAll = () => own.forEach(removeSocket);

/** Sockets of ended processes are removed after so long, in milliseconds. */
const AGE = 60_000;

/** The user's folder for sockets. Another's folder of that name is not entered, and one of its own is made. */
function folder(): string {
  const user = process.getuid?.() ?? 0;
  const path = join(tmpdir(), `cachelet-${user}`);
  mkdirSync(path, { recursive: true, mode: 0o700 });
  const { uid, mode } = lstatSync(path);
  return uid === user && (mode & 0o170777) === 0o040700 ? path : mkdtempSync(`${path}-`);
}

/** Removes the sockets that ended processes left, as test runners end theirs: nobody listens on them. */
function tidy(folder: string): void {
  for (const name of readdirSync(folder)) {
    const path = join(folder, name);
    // One that is younger may be about to listen.
    if (Date.now() - (lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity) < AGE) continue;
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
  if (own.size === 0) tidy(here);
  return join(here, randomUUID().slice(0, 13));
}

function listen(instance: Instance): string {
  const path = place();
  const hub = new Hub(instance, throwLater, `${path}:0`);
  const server = createServer((socket) => {
    // The client's end keeps the process, until it has quit.
    socket.unref();
    hub.attach(new SocketTransport(hub, socket));
  });
  server.on("error", throwLater);
  // Bound before this returns, also in a worker of node:cluster.
  server.listen({ path, exclusive: true });
  server.unref();
  // One listener for all: Node warns of more than ten.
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
