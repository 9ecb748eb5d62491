// The storage of a read cache: entries by request, indexed by the keys that they depend on, with LRU eviction.
import { OBJECT_SIZE } from "./cacheable.js";

export interface StoredEntry {
  /** Identifies the request. */
  readonly id: string;
  readonly keys: readonly string[];
  /** Maintained by the store. */
  size: number;
}

export interface Limits {
  readonly maxEntries?: number;
  readonly maxBytes: number;
}

export class ReplyStore<E extends StoredEntry> {
  /** Least recently used first. */
  readonly #entries = new Map<string, E>();
  readonly #byKey = new Map<string, Set<E>>();
  #size = 0;

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  get(id: string): E | undefined {
    const entry = this.#entries.get(id);
    if (entry && this.#entries.delete(id)) this.#entries.set(id, entry);
    return entry;
  }

  /** Adds an entry before its reply has arrived, so that an invalidation in the meantime removes it. */
  add(entry: E, limits: Limits): void {
    const previous = this.#entries.get(entry.id);
    if (previous) this.delete(previous);
    this.#entries.set(entry.id, entry);
    for (const key of entry.keys) this.#byKey.set(key, (this.#byKey.get(key) ?? new Set<E>()).add(entry));
    const overhead = entry.keys.reduce((size, key) => size + 4 * OBJECT_SIZE + key.length, entry.id.length);
    this.grow(entry, overhead, limits);
  }

  /** Adds to an entry's size, and evicts others to make room. An entry that could never fit is deleted instead. */
  grow(entry: E, size: number, { maxEntries = Infinity, maxBytes }: Limits): void {
    if (this.#entries.get(entry.id) !== entry) return;
    if (entry.size + size > maxBytes) return this.delete(entry);
    entry.size += size;
    this.#size += size;
    for (const oldest of this.#entries.values()) {
      if (this.#entries.size <= maxEntries && this.#size <= maxBytes) break;
      this.delete(oldest);
    }
  }

  delete(entry: E): void {
    if (this.#entries.get(entry.id) !== entry) return;
    this.#entries.delete(entry.id);
    this.#size -= entry.size;
    for (const key of entry.keys) {
      const entries = this.#byKey.get(key);
      if (entries?.delete(entry) && entries.size === 0) this.#byKey.delete(key);
    }
  }

  /** Deletes the entries that depend on a key. */
  invalidate(key: string): void {
    for (const entry of this.#byKey.get(key) ?? []) this.delete(entry);
  }

  clear(): void {
    this.#entries.clear();
    this.#byKey.clear();
    this.#size = 0;
  }
}
