// Replaces files in a way that survives a crash.
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import process from "node:process";

/** Replaces a file atomically. Symbolic links and permissions are preserved. */
export function replaceFile(link: string, bytes: Uint8Array): void {
  const path = existsSync(link) ? realpathSync(link) : link;
  const part = `${path}.${process.pid}.part`;
  const file = openSync(part, "w", existsSync(path) ? statSync(path).mode & 0o777 : 0o600);
  try {
    try {
      for (let done = 0; done < bytes.length;) done += writeSync(file, bytes, done);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(part, path);
  } catch (error) {
    rmSync(part, { force: true });
    throw error;
  }
  flushDirectory(dirname(path));
}

/** Makes the names in a directory durable. */
export function flushDirectory(path: string): void {
  try {
    const directory = openSync(path, "r");
    fsyncSync(directory);
    closeSync(directory);
  } catch {
    // Some systems cannot fsync a directory.
  }
}
