// The in-memory index of a pack: one object that holds parts of values in ascending order.
import { packNumbers } from "./object-names.js";

/** A part's key is `id * MAX_PARTS + part`, so keys sort by ID and then by part. */
export const MAX_PARTS = 4096;
export const MAX_KEY = 2 ** 40 * MAX_PARTS - 1;
export const MAX_PART_BYTES = 1 << 20;

/** The size of a full pack, unless the store's limits are lower. */
export const PACK_BYTES = 8 << 20;

/** Sizes in the format that pack-format.ts describes. */
export const HEADER_BYTES = 4;
export const RECORD_HEADER_BYTES = 16;
export const INDEX_ENTRY_BYTES = 12;
export const TRAILER_BYTES = 8;

/** The bytes that a pack needs for each part, and for itself. */
export const PART_OVERHEAD = RECORD_HEADER_BYTES + INDEX_ENTRY_BYTES;
export const PACK_OVERHEAD = HEADER_BYTES + TRAILER_BYTES;

/** The bit of an offset that marks its entry as dead. */
export const DEAD = 2 ** 31;

/**
 * Every pack has a new serial number. One that is appended to has `first = last = serial`. One that replaces others
 * spans their ranges, which is how recovery recognizes the packs that an interrupted compaction left behind.
 */
export class Pack {
  readonly name: string;
  /** The offset at which the last entry ends. */
  end = HEADER_BYTES;
  /** The number of entries, including dead ones. */
  count = 0;
  liveCount = 0;
  /** Bytes of live and dead entries, including their overhead. */
  liveBytes = 0;
  deadBytes = 0;
  /** After a failed read, compaction avoids the pack until the store has deleted this many bytes in total. */
  retryAt = 0;
  firstKey = 0;
  /** Keys relative to `firstKey`. They take 8 bytes only if they do not fit in 4. */
  #keys: Uint32Array | Float64Array = new Uint32Array();
  #offsets = new Uint32Array();

  constructor(
    readonly first: number,
    readonly last: number,
    readonly serial: number,
  ) {
    this.name = `value/${first}-${last}-${serial}`;
  }

  /** Returns an empty index for the object, or undefined if the name is not that of a pack. */
  static named(name: string): Pack | undefined {
    const numbers = packNumbers(name);
    return numbers && new Pack(...numbers);
  }

  get lastKey(): number {
    return this.key(this.count - 1);
  }

  key(entry: number): number {
    return this.firstKey + this.#keys[entry]!;
  }

  offset(entry: number): number {
    return entry < this.count ? this.#offsets[entry]! & ~DEAD : this.end;
  }

  /** The length of an entry's record, including its header. */
  length(entry: number): number {
    return this.offset(entry + 1) - this.offset(entry);
  }

  isLive(entry: number): boolean {
    return this.#offsets[entry]! < DEAD;
  }

  /** Returns the first entry whose key is at least `key`, or `count` if there is none. */
  seek(key: number): number {
    return partitionPoint(this.count, (entry) => this.key(entry) < key);
  }

  /** Adds an entry for the `length` bytes at `end`. */
  add(key: number, length: number, isLive: boolean): void {
    if (this.count === 0) this.firstKey = key;
    if (this.count === this.#offsets.length) this.resize(Math.max(16, 2 * this.count));
    const relative = key - this.firstKey;
    if (relative > 0xffffffff && this.#keys instanceof Uint32Array) this.#keys = new Float64Array(this.#keys);
    this.#keys[this.count] = relative;
    this.#offsets[this.count++] = isLive ? this.end : this.end + DEAD;
    this.end += length;
    if (isLive) {
      this.liveCount++;
      this.liveBytes += length + INDEX_ENTRY_BYTES;
    } else {
      this.deadBytes += length + INDEX_ENTRY_BYTES;
    }
  }

  /** Marks a live entry as dead, and returns its bytes. */
  remove(entry: number): number {
    const bytes = this.length(entry) + INDEX_ENTRY_BYTES;
    this.#offsets[entry]! += DEAD;
    this.liveCount--;
    this.liveBytes -= bytes;
    this.deadBytes += bytes;
    return bytes;
  }

  /** Allocates memory for exactly `capacity` entries, which must be at least `count`. */
  resize(capacity: number): void {
    if (capacity === this.#offsets.length) return;
    const keys = this.#keys instanceof Uint32Array ? new Uint32Array(capacity) : new Float64Array(capacity);
    const offsets = new Uint32Array(capacity);
    keys.set(this.#keys.subarray(0, this.count));
    offsets.set(this.#offsets.subarray(0, this.count));
    this.#keys = keys;
    this.#offsets = offsets;
  }
}

/** Binary search for the first index below `length` for which `isBefore` is false. Returns `length` if there is none. */
export function partitionPoint(length: number, isBefore: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high;) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
