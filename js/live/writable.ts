// A live key that can be written. It shows a new value at once, because a text field loses its cursor position if its
// value arrives a round trip late.
import { requireClient } from "../client/require-client.js";
import { checkOptions } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { type KeyOptions, KeyStore, limited } from "./key.js";

/** Options of `writableKey()` and `useWritableKey()`. */
export interface WritableKeyOptions<D, T> extends KeyOptions<D, T> {
  /** Writes the key: `(db, key, value) => db.set(key, value, { ex: 60 })`. Default: SET. For null, the key is deleted instead. */
  write?: (db: D, key: string, value: NonNullable<Awaited<T>>) => unknown;
  /** Called when a write fails, and by `writableKey()` also when a read fails. Default: `console.error`. */
  onError?: (error: unknown) => void;
}

/** The value of a key as a writable Svelte store. Its methods need no `this`. */
export interface WritableKey<T> {
  /** Calls `listener` with the current value, and again after each change. Returns a function that unsubscribes. */
  subscribe(this: void, listener: (value: T | undefined) => void): () => void;
  /** Returns the current value, which is `initial` while loading. */
  get(this: void): T | undefined;
  /** Shows a value at once, and writes it. Resolves with whether the write succeeded. */
  set(this: void, value: T): Promise<boolean>;
}

export function report({ onError = console.error }: { onError?: (error: unknown) => void }, error: unknown): void {
  onError(error);
}

export class WritableStore<D extends Cachelet | AsyncClient, T> extends KeyStore<D, T> {
  /** A component replaces these on each render. */
  options: WritableKeyOptions<D, T>;
  readonly #db: D;
  readonly #key: string;
  #pendingWrites = 0;
  /** While writes are shown ahead of the database: the value to return to if they fail. */
  #confirmed: { data: Awaited<T> | undefined } | undefined;

  constructor(db: D, key: string, options: WritableKeyOptions<D, T>) {
    if (options.read && !options.write) throw new TypeError("a writable key with the read option also needs write");
    super(db, key, options);
    this.options = options;
    this.#db = db;
    this.#key = key;
  }

  readonly set = async (value: Awaited<T>): Promise<boolean> => {
    const { feed } = this;
    const confirmed = feed && !feed.hasEnded ? (this.#confirmed ??= { data: this.state.data }) : undefined;
    this.#pendingWrites++;
    // This discards a running read, which would bring the old value back.
    this.clears++;
    // It is sent first, because a subscriber may write again.
    const writing = this.#write(value);
    if (confirmed) this.update({ data: value, error: undefined, loading: false });
    try {
      await writing;
      if (confirmed) confirmed.data = value;
      return true;
    } catch (error) {
      if (!feed?.hasEnded) report(this.options, error);
      return false;
    } finally {
      if (--this.#pendingWrites === 0) this.#settle();
    }
  };

  async #write(value: Awaited<T>): Promise<unknown> {
    const db: Cachelet | AsyncClient = this.#db;
    const { write } = this.options;
    if (value === null) return db.del(this.#key);
    return write ? limited("write", write(this.#db, this.#key, value!)) : db.set(this.#key, value as string);
  }

  /** Undoes failed writes, and catches up with the changes of other clients. */
  #settle(): void {
    const confirmed = this.#confirmed;
    this.#confirmed = undefined;
    if (confirmed) this.update(confirmed);
    // Without subscribers, the store must hold no value.
    if (this.feed) void this.readAgain();
    else this.stopped();
  }

  protected override read(): Promise<void> | undefined {
    return this.#pendingWrites > 0 ? undefined : super.read();
  }

  protected override cleared(): void {
    super.cleared();
    this.#confirmed = undefined;
  }

  protected override stopped(): void {
    super.stopped();
    this.#confirmed = undefined;
  }
}

/**
 * Creates a writable store with the value of a key, which is `null` if the key does not exist.
 *
 * @example
 * const note = writableKey(db, "note");
 * const unsubscribe = note.subscribe((value) => {
 *   input.disabled = value === undefined;
 *   input.value = value ?? "";
 * });
 * input.addEventListener("input", () => note.set(input.value));
 */
export function writableKey<D extends Cachelet | AsyncClient, T = string | null>(
  db: D,
  key: string,
  options: WritableKeyOptions<D, T> = {},
): WritableKey<Awaited<T>> {
  checkOptions("writableKey", options, { read: 1, write: 1, initial: 1, onError: 1 });
  const store = new WritableStore(requireClient("writableKey", db), key, options);
  let lastError: unknown;
  return {
    get: () => store.get().data,
    set: store.set,
    subscribe: (listener) =>
      store.subscribe(({ data, error }) => {
        // All subscribers get the same error, and an outage repeats it.
        const isNew = error !== undefined && lastError === undefined;
        lastError = error;
        listener(data);
        if (isNew) report(options, error);
      }),
  };
}
