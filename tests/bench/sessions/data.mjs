// The keys and values of the `sessions` benchmark. This file runs in Node and in workerd.
import { valueOf as noiseOf } from "../maxstorage/data.mjs";

export const SESSION_BYTES = 300;
export const SHARDS = 8;
const DAY_SECONDS = 86_400;

/** A pseudorandom 32-bit number for each integer. */
export function hash(number) {
  let bits = Math.imul(number ^ (number >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}

const hex = (number) => number.toString(16).padStart(8, "0");

/** Keys sort by index, so that the plain object fills quickly. */
export const keyOf = (index) => `session:${hex(index)}${hex(hash(index))}`;

export const RECORD_BYTES = keyOf(0).length + SESSION_BYTES;

/** A string that does not compress, and differs from write to write. */
export function valueOf(write) {
  const noise = noiseOf(write);
  const start = hash(write) % (noise.length - SESSION_BYTES);
  return noise.slice(start, start + SESSION_BYTES);
}

/** Sessions expire evenly during the eighth day. */
export const MIN_TTL_SECONDS = 7 * DAY_SECONDS;
export const ttlOf = (write) => MIN_TTL_SECONDS + (hash(~write) % DAY_SECONDS);
