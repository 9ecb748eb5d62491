// A subscribable store with the current value of one key. The base class in store.ts watches the key, and calls read()
// whenever it may have changed.
import { type KeySource, traitsOf } from "../client/backend.js";
import { isInProcess, requireClient } from "../client/require-client.js";
import { checkOptions } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { withStallTimeout } from "../timing/stalls.js";
import { getBatched } from "./batch.js";
import { isEngineMissing, isTransient } from "../errors/transient.js";
import { BaseStore, type LiveStore } from "./store.js";

/** Options of `liveKey()` and `useKey()`. */
export interface KeyOptions<D, T> {
  /** Reads the key, if GET is not the right command: `(db, key) => db.hgetall(key)`. */
  read?: (db: D, key: string) => T | Promise<T>;
  /** The value while loading and during server rendering. */
  initial?: Awaited<T>;
}

const isPending = (result: unknown): boolean => typeof (result as PromiseLike<unknown> | null)?.then === "function";

/** Limits the wait for the result of an application's function, because the store is not updated meanwhile. */
export function limited(option: "read" | "write", result: unknown): unknown {
  return isPending(result)
    ? withStallTimeout("finish", Promise.resolve(result), undefined, `the ${option} function`)
    : result;
}

export class KeyStore<D extends Cachelet | AsyncClient, T> extends BaseStore<Awaited<T>> {
  /** A component replaces this on each render. */
  reader: KeyOptions<D, T>["read"];
  /** Whether any read has succeeded. */
  hasValue = false;
  readonly #db: D;
  readonly #key: string;
  readonly #source: KeySource | undefined;
  /** A synchronous client provides the value before anyone subscribes. */
  #needsFirstRead: boolean;

  constructor(db: D, key: string, { read, initial }: KeyOptions<D, T>) {
    super(db, key, initial);
    this.reader = read;
    this.#db = db;
    this.#key = key;
    this.#source = traitsOf(db).keySource;
    this.#needsFirstRead = isInProcess(db);
  }

  /** Whether a component should stay mounted despite an error. For a page, being offline or signed out is normal. */
  tolerates(error: unknown): boolean {
    if (!this.#source) return this.hasValue ? isTransient(error) : isEngineMissing(error);
    const { name, code } = error as { name?: string; code?: string };
    return isTransient(error) || name === "SignedOutError" || code === "WRONGPASS";
  }

  protected override prepare(): void {
    if (!this.#needsFirstRead) return;
    this.#needsFirstRead = false;
    void this.readAgain();
  }

  protected override cleared(): void {
    this.hasValue = false;
  }

  protected override stopped(): void {
    this.hasValue = false;
    this.#needsFirstRead = isInProcess(this.#db);
  }

  protected read(): Promise<void> | undefined {
    const db: Cachelet | AsyncClient = this.#db;
    const { feed, clears } = this;
    // The result is outdated if the store has stopped watching the key, or the database was wiped, during the read.
    const isAbandoned = () => (feed !== undefined && this.feed === undefined) || clears !== this.clears;
    const succeed = (data: unknown, isStale = false) => {
      if (isAbandoned()) return;
      this.hasValue = true;
      this.update({ data: data as Awaited<T>, error: undefined, loading: false, stale: isStale || undefined });
    };
    const fail = (error: unknown) => {
      if (isAbandoned()) return;
      if (isTransient(error)) this.retryLater();
      if (this.#source && this.hasValue && (error as { code?: string } | undefined)?.code === "NOPERM")
        this.dropValue();
      this.fail(error, (this.#source && this.hasValue) || undefined);
    };
    try {
      const key = this.#key;
      const read = () => limited("read", this.reader!(this.#db, key));
      if (this.#source) {
        const work = () => (this.reader ? read() : db.get(key));
        const onExpired = () => {
          if (!this.hasValue) return;
          this.dropValue();
          void this.readAgain();
        };
        return this.#source.read(key, work, onExpired).then(({ data, isStale }) => succeed(data, isStale), fail);
      }
      const result = this.reader ? read() : isInProcess(db) ? db.get(key) : getBatched(db, key);
      if (isPending(result)) return Promise.resolve(result).then(succeed, fail);
      succeed(result);
    } catch (error) {
      fail(error);
    }
    return undefined;
  }

  protected reload(): Promise<void> {
    return this.readAgain();
  }
}

/**
 * Creates a store with the current value of a key, which is `null` if the key does not exist.
 *
 * @example
 * const visits = liveKey(db, "visits");
 * const unsubscribe = visits.subscribe(({ data }) => console.log(data));
 */
export function liveKey<D extends Cachelet | AsyncClient, T = string | null>(
  db: D,
  key: string,
  options: KeyOptions<D, T> = {},
): LiveStore<Awaited<T>> {
  checkOptions("liveKey", options, { read: 1, initial: 1 });
  return new KeyStore(requireClient("liveKey", db), key, options);
}
