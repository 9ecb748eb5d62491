// Temporary bytes: in memory while they are few, and then in a file that has no name.
import { randomBytes } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TransferError } from "../../redis-files/items.js";
import { warn } from "./report.js";

const MEMORY_BYTES = 4 << 20;

let hasWarned = false;

/** The file is unlinked at once, so that not even a killed process leaves a copy of the data behind. */
function createFile(): number | undefined {
  try {
    const path = join(tmpdir(), `cachelet-${randomBytes(8).toString("hex")}`);
    const file = openSync(path, "wx+", 0o600);
    unlinkSync(path);
    return file;
  } catch (error) {
    if (!hasWarned) warn(`cannot create a temporary file, so memory is used. Set TMPDIR: ${(error as Error).message}`);
    hasWarned = true;
    return undefined;
  }
}

export class Spool {
  /** The end of the last byte that was written. */
  size = 0;
  #memory = new Uint8Array();
  #file: number | undefined;

  write(bytes: Uint8Array, position = this.size): void {
    const end = position + bytes.length;
    if (this.#file === undefined && end > this.#memory.length) this.#grow(end);
    if (this.#file === undefined) this.#memory.set(bytes, position);
    else writeAll(this.#file, bytes, position);
    this.size = Math.max(this.size, end);
  }

  /** Returns the number of bytes read, which is less than the length of `target` only at the end. */
  read(target: Uint8Array, position: number): number {
    if (this.#file !== undefined) return readAll(this.#file, target, position);
    const bytes = this.#memory.subarray(position, Math.min(this.size, position + target.length));
    target.set(bytes);
    return bytes.length;
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
    this.#memory = new Uint8Array();
  }

  #grow(size: number): void {
    const written = this.#memory.subarray(0, this.size);
    const file = size > MEMORY_BYTES ? createFile() : undefined;
    // The bytes so far stay readable if this fails.
    if (file !== undefined) writeAll(file, written, 0);
    this.#file = file;
    // Pages that are never written cost no memory.
    this.#memory = new Uint8Array(file === undefined ? Math.max(MEMORY_BYTES, 2 * written.length, size) : 0);
    if (file === undefined) this.#memory.set(written);
  }
}

/** Fills `target` unless the file ends first, and returns the number of bytes read. */
export function readAll(file: number, target: Uint8Array, position: number): number {
  let done = 0;
  for (let read = -1; read !== 0 && done < target.length; done += read)
    read = readSync(file, target, done, target.length - done, position + done);
  return done;
}

function writeAll(file: number, bytes: Uint8Array, position: number): void {
  try {
    for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at, bytes.length - at, position + at);
  } catch (error) {
    const advice = "Set TMPDIR to a directory with more space";
    throw new TransferError(`cannot write a temporary file in ${tmpdir()}: ${(error as Error).message}. ${advice}`);
  }
}
