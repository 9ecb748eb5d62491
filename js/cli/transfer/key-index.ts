// A set of key names that takes constant memory: a hash table of their fingerprints, in a spool.
//
// The table has a power of two of buckets. A bucket holds fingerprints of four 32-bit words, followed by zeros. When one
// overflows, the table is doubled.
import { getRandomValues } from "node:crypto";
import type { KeySet } from "../../redis-files/dump.js";
import { Spool } from "./spool.js";

/** Each word is a hash with its own multiplier. Together they have 127 bits, so a collision is not a practical concern. */
const MULTIPLIERS = [0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f];
const WORDS = MULTIPLIERS.length;
const BUCKET_WORDS = 128 * WORDS;
const BUCKET_BYTES = 4 * BUCKET_WORDS;

const bytesOf = (words: Uint32Array) => new Uint8Array(words.buffer, words.byteOffset, words.byteLength);

function mix(state: number, input: number, multiplier: number): number {
  const first = Math.imul(state ^ input, multiplier);
  const second = Math.imul(first ^ (first >>> 15), multiplier);
  return second ^ (second >>> 13);
}

/** A hash from node:crypto would take a fifth of the time of a whole import. */
function hash(seed: number, multiplier: number, db: number, key: Uint8Array): number {
  let state = mix(seed, db, multiplier);
  for (let at = 0; at < key.length; at++) state = mix(state, key[at]!, multiplier);
  return mix(state, key.length, multiplier);
}

export class KeyIndex implements KeySet {
  #table = new Spool();
  #buckets = 1;
  /** Keeps anyone who can name keys from overflowing one bucket. */
  readonly #seeds = getRandomValues(new Uint32Array(WORDS));
  readonly #fingerprint = new Uint32Array(WORDS);
  readonly #bucket = new Uint32Array(BUCKET_WORDS);
  readonly #fingerprintBytes = bytesOf(this.#fingerprint);
  readonly #bucketBytes = bytesOf(this.#bucket);

  has(db: number, key: Uint8Array): boolean {
    return this.#locate(db, key) === "present";
  }

  add(db: number, key: Uint8Array): boolean {
    for (;;) {
      const position = this.#locate(db, key);
      if (position === "present") return false;
      if (position === "full") this.#double();
      else {
        this.#table.write(this.#fingerprintBytes, position);
        return true;
      }
    }
  }

  close(): void {
    this.#table.close();
  }

  /** Sets the fingerprint, and returns the position in the table at which it can be added. */
  #locate(db: number, key: Uint8Array): number | "present" | "full" {
    const wanted = this.#fingerprint;
    for (let at = 0; at < WORDS; at++) wanted[at] = hash(this.#seeds[at]!, MULTIPLIERS[at]!, db, key);
    // A first word of zero marks a free entry.
    wanted[0]! |= 1;
    const index = wanted[1]! % this.#buckets;
    const bucket = this.#load(index);
    for (let at = 0; at < BUCKET_WORDS; at += WORDS) {
      if (bucket[at] === 0) return index * BUCKET_BYTES + 4 * at;
      if (bucket[at] === wanted[0] && wanted.every((word, offset) => bucket[at + offset] === word)) return "present";
    }
    return "full";
  }

  #load(index: number): Uint32Array {
    this.#bucketBytes.fill(0, this.#table.read(this.#bucketBytes, index * BUCKET_BYTES));
    return this.#bucket;
  }

  #double(): void {
    const table = new Spool();
    const buckets = 2 * this.#buckets;
    const half = new Uint32Array(BUCKET_WORDS);
    for (let old = 0; old < this.#buckets; old++) {
      const bucket = this.#load(old);
      for (const index of [old, old + this.#buckets]) {
        let length = 0;
        for (let at = 0; at < BUCKET_WORDS && bucket[at] !== 0; at += WORDS)
          if (bucket[at + 1]! % buckets === index)
            for (let word = 0; word < WORDS; word++) half[length++] = bucket[at + word]!;
        table.write(bytesOf(half.fill(0, length)), index * BUCKET_BYTES);
      }
    }
    this.#table.close();
    this.#table = table;
    this.#buckets = buckets;
  }
}
