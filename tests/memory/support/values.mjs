// Sizes and reproducible values for the tests of memory limits.
import { createCipheriv } from "node:crypto";

export const MB = 2 ** 20;

/** `CACHELET_SCALE=0.1` shrinks the data but not the limits, which shows whether a failure depends on size. */
export const SCALE = Number(process.env.CACHELET_SCALE ?? 1);

export const scaled = (count) => Math.ceil(count * SCALE);

/** The options that a Worker opens a database with, by default or for another `memoryLimit`. */
export const workerLimits = (memoryLimit = 96 * MB) => ({ memoryLimit, config: { maxmemory: memoryLimit / 2 } });

const POOL = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(16 * MB));

/** Incompressible bytes that depend only on the arguments. The result is a view, so do not modify it. */
export function noise(id, size) {
  const start = (Math.imul(id + 1, 0x9e3779b1) >>> 0) % (POOL.length - size);
  return POOL.subarray(start, start + size);
}

/** Highly compressible bytes that depend only on the arguments. */
export const repetitive = (id, size) => Buffer.alloc(size, `value ${id};`);

export const range = (count, make = (index) => index) => Array.from({ length: count }, (_, index) => make(index));
