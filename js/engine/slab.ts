// Copies bytes out of the engine's memory. Small copies share a buffer, because allocating one costs more than a command.

const MAX_SHARED_BYTES = 1024;
const SLAB_BYTES = 32 << 10;

export class Slab {
  #bytes: Uint8Array | undefined;
  #used = SLAB_BYTES;

  /** Returns a copy of `length` bytes, which is never overwritten. */
  copy(source: Uint8Array, at: number, length: number): Uint8Array {
    if (length > MAX_SHARED_BYTES) return source.slice(at, at + length);
    if (this.#used + length >= SLAB_BYTES) {
      this.#bytes = new Uint8Array(SLAB_BYTES);
      this.#used = 0;
    }
    const bytes = this.#bytes!;
    const start = this.#used;
    // For a few bytes, a loop is faster than creating a view.
    if (length <= 64) for (let i = 0; i < length; i++) bytes[start + i] = source[at + i]!;
    else bytes.set(source.subarray(at, at + length), start);
    this.#used += length;
    return bytes.subarray(start, start + length);
  }
}
