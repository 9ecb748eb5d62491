// Reads and writes a plain socket without Node's streams, which cost more per request than most commands do.
// This relies on the socket's handle, which Node does not document. Where it is different, sockets stay ordinary streams.
import { writeSync } from "node:fs";
import { Socket, type SocketConstructorOpts } from "node:net";
import process from "node:process";

/** Bytes that Node's streams read from a socket at once. */
export const READ_BYTES = 64 << 10;

/** Every read costs a write of its replies, so a pipeline of page-sized values needs several of them per read. */
const SHARED_INPUT_BYTES = 256 << 10;

/** Deno and Bun only emulate Node's sockets. */
export const isNode: boolean = !("deno" in process.versions || "bun" in process.versions);

type WithHandle = { _handle: { fd?: number; useUserBuffer?: unknown } | null };

let input: Uint8Array | undefined;

/**
 * Replaces a socket that was accepted with `pauseOnConnect` by one whose "data" events all share one buffer, so listeners must not
 * retain their argument. Node has the `onread` option only for the sockets that an application creates.
 */
export function withSharedInput(accepted: Socket): Socket {
  const { _handle: handle } = accepted as unknown as WithHandle;
  if (typeof handle?.useUserBuffer !== "function") return accepted.resume();
  const buffer = (input ??= new Uint8Array(SHARED_INPUT_BYTES));
  const memory = buffer.buffer;
  const callback = (length: number): boolean => {
    socket.emit("data", new Uint8Array(memory, 0, length));
    return true;
  };
  Object.assign(accepted, { _handle: null });
  const socket = new Socket({ handle, onread: { buffer, callback } } as unknown as SocketConstructorOpts);
  // The server counts the accepted socket, and waits for it when it closes.
  return socket.once("close", () => accepted.destroy());
}

/** Offers bytes to the operating system, unless earlier ones are waiting, and returns how many it took. Not for TLS. */
export function writeDirectly(socket: Socket, bytes: Uint8Array): number {
  // Sockets have no descriptor on Windows.
  const descriptor = (socket as unknown as WithHandle)["_handle"]?.fd ?? -1;
  if (descriptor < 0 || socket.destroyed || socket.writableLength > 0 || socket.writableEnded) return 0;
  try {
    return writeSync(descriptor, bytes, 0, bytes.length);
  } catch {
    // The stream waits if the socket is full, and reports any other error.
    return 0;
  }
}
