// Answers a recovery's reads of IndexedDB with few requests. A log may have a thousand pieces, each a record of its own.

/** How many records are read with one request. Most log pieces are far smaller than their limit of 64 KB. */
export const READ_AHEAD = 256;

/** The name that all log pieces start with. The manifest sorts right after them. */
export const LOG = "log/";

type Bytes = Uint8Array | undefined;

/** Reads up to {@link READ_AHEAD} records, in order, from a name on. */
type ReadFrom = (first: string) => Promise<Uint8Array[]>;

/** A read whose failure is reported only if somebody asks for its result. */
export function handled<T>(reading: Promise<T>): Promise<T> {
  reading.catch(() => {});
  return reading;
}

/** What a store contained when it was opened. It is valid until the first write. */
export class ReadAhead {
  /** The names of all objects, sorted. */
  readonly names: readonly string[];
  readonly #readFrom: ReadFrom;
  readonly #objects = new Map<string, Promise<Bytes>>();
  /** The last name that was read ahead. A piece up to here that is wanted again is read on its own. */
  #last = "";

  /** @param log the result of `readFrom(LOG)` */
  constructor(names: readonly string[], log: Promise<Uint8Array[]>, readFrom: ReadFrom) {
    this.names = names;
    this.#readFrom = readFrom;
    this.#expect(LOG, log);
  }

  #expect(first: string, reading: Promise<Uint8Array[]>): void {
    const names = this.names.filter((name) => name >= first).slice(0, READ_AHEAD);
    this.#last = names.at(-1) ?? this.#last;
    for (const [index, name] of names.entries())
      this.#objects.set(name, handled(reading.then((values) => values[index])));
  }

  /** Hands an object over and forgets it. Returns undefined if the caller has to read it. */
  take(name: string): Promise<Bytes> | undefined {
    if (!this.#objects.has(name)) {
      if (!this.names.includes(name)) return Promise.resolve(undefined);
      if (name.startsWith(LOG) && name > this.#last) this.#expect(name, this.#readFrom(name));
    }
    const bytes = this.#objects.get(name);
    this.#objects.delete(name);
    return bytes;
  }
}
