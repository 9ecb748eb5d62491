// Large values that wait in temporary files, or in memory if those have no space.
import { type ScanOptions, scanKeys } from "../../redis-files/dump.js";
import type { Item, Runner } from "../../redis-files/items.js";
import type { ValueStore } from "../../storage/adapter.js";
import { warn } from "./report.js";
import { Spool } from "./spool.js";

/** The bytes of an exported value that stay in memory. */
const BUFFER_BYTES = 8 << 20;

/** Like `scanKeys()`. A large value is read completely before it is yielded, so that a failed reading can start again. */
export const scanSpilling = (runner: Runner, options: ScanOptions = {}): AsyncGenerator<Item[]> =>
  scanKeys(runner, { ...options, bufferBytes: BUFFER_BYTES, spill });

async function spill(parts: AsyncIterable<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
  const values = new TemporaryValues();
  let count = 0;
  try {
    for await (const part of parts) values.put(0, count++, part);
  } catch (error) {
    values.clear();
    throw error;
  }
  async function* read() {
    try {
      for (let at = 0; at < count; at++) yield values.get(0, at)!;
    } finally {
      values.clear();
    }
  }
  return read();
}

/** A row takes whole blocks of the spool, so that another of about its size can take its place. */
const BLOCK_BYTES = 1024;

const blocksFor = (length: number): number => Math.ceil(length / BLOCK_BYTES);

/** The values that were written during one stage. A row is in the spool, or in memory if there was no space for it. */
class Generation {
  readonly spool = new Spool();
  readonly rows = new Map<string, { offset: number; length: number } | Uint8Array>();
  /** The offsets of deleted rows, by their number of blocks. */
  readonly holes = new Map<number, number[]>();
}

/**
 * Each stage of an import completes a key, so the key that is incomplete at its end began within it. The values of earlier stages are then
 * unused. That takes the place of sweeps, which do not run during an import.
 */
export class TemporaryValues implements ValueStore {
  #current = new Generation();
  #previous = new Generation();
  #isFull = false;

  put(id: number, part: number, bytes: Uint8Array): void {
    const { spool, rows, holes } = this.#current;
    const offset = holes.get(blocksFor(bytes.length))?.pop() ?? blocksFor(spool.size) * BLOCK_BYTES;
    try {
      if (!this.#isFull) spool.write(bytes, offset);
    } catch (error) {
      warn(`${(error as Error).message}. Memory is used instead`);
      this.#isFull = true;
    }
    rows.set(`${id}:${part}`, this.#isFull ? bytes.slice() : { offset, length: bytes.length });
  }

  get(id: number, part: number): Uint8Array | undefined {
    const name = `${id}:${part}`;
    const { spool, rows } = this.#current.rows.has(name) ? this.#current : this.#previous;
    const row = rows.get(name);
    if (!row || row instanceof Uint8Array) return row;
    const bytes = new Uint8Array(row.length);
    return bytes.subarray(0, spool.read(bytes, row.offset));
  }

  endStage(): void {
    this.#previous.spool.close();
    this.#previous = this.#current;
    this.#current = new Generation();
  }

  clear(): void {
    this.endStage();
    this.endStage();
  }

  /** A sorted set replaces each of its parts several times while it is decoded. */
  delete(id: number): void {
    const { rows, holes } = this.#current;
    for (let part = 0; rows.has(`${id}:${part}`); part++) {
      const row = rows.get(`${id}:${part}`)!;
      rows.delete(`${id}:${part}`);
      if (row instanceof Uint8Array) continue;
      const blocks = blocksFor(row.length);
      if (!holes.has(blocks)) holes.set(blocks, []);
      holes.get(blocks)!.push(row.offset);
    }
  }

  list(): number[] {
    return [];
  }

  last(): number {
    return 0;
  }

  sync(): void {}
}
