// Writes the result of an export, so that a failure never damages the previous file.
import { randomBytes } from "node:crypto";
import { realpathSync, renameSync, rmSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { constants } from "node:os";
import { dirname } from "node:path";
import { usage } from "../client/connection.js";

type Chunks = AsyncIterable<Uint8Array>;

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** A rename would replace a device or a pipe instead of writing to it. */
export function checkDestination(path: string): void {
  const stats = path === "-" ? undefined : statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory()) usage(`${path} is a directory. Specify a file`);
  if (stats && !stats.isFile()) usage(`${path} is not a regular file. Use - to write to standard output`);
}

/**
 * Returns the number of bytes written. `-` is standard output. `divert` is called after the last chunk, and may return
 * a suffix for the file's name, so that the previous file stays.
 */
export const writeOutput = (path: string, chunks: Chunks, divert: () => string = () => ""): Promise<number> =>
  path === "-" ? writeStandardOutput(chunks) : replaceFile(path, chunks, divert);

async function writeStandardOutput(chunks: Chunks): Promise<number> {
  let bytes = 0;
  // If the reader exits early, the failing write reports it.
  process.stdout.on("error", () => {});
  for await (const chunk of chunks) {
    await new Promise<void>((done, fail) => process.stdout.write(chunk, (error) => (error ? fail(error) : done())));
    bytes += chunk.length;
  }
  return bytes;
}

/** Writes a temporary file, syncs it and renames it. A symbolic link stays one, and the permissions are preserved. */
async function replaceFile(link: string, chunks: Chunks, divert: () => string): Promise<number> {
  const previous = statSync(link, { throwIfNoEntry: false });
  const path = previous ? realpathSync(link) : link;
  // In a container, a killed export leaves its file behind and the next one has the same process ID.
  const temporary = `${path}.${randomBytes(4).toString("hex")}.part`;
  const interrupted = (signal: NodeJS.Signals) => {
    rmSync(temporary, { force: true });
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, interrupted);
  let bytes = 0;
  try {
    // Asynchronous writes let the signal handlers run, even if the source never waits.
    const file = await open(temporary, "wx", previous ? previous.mode & 0o777 : 0o666);
    try {
      for await (const chunk of chunks) {
        for (let at = 0; at < chunk.length;) at += (await file.write(chunk, at, chunk.length - at)).bytesWritten;
        bytes += chunk.length;
      }
      await file.sync();
    } finally {
      await file.close();
    }
    renameSync(temporary, path + divert());
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupted);
  }
  // The new name is durable once its directory is. Windows cannot open a directory, and does not need this.
  if (process.platform !== "win32") {
    const directory = await open(dirname(path), "r");
    await directory.sync().finally(() => directory.close());
  }
  return bytes;
}
