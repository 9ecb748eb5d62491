"use client";
// `cachelet/react`: values of a database that a component shows as they are now, whoever changes them: this page, or another tab.
import { useCallback, useMemo, useSyncExternalStore } from "react";
import { checkOptions } from "../errors/options.js";
import { literally } from "../cache/below.js";
import type { Subscription } from "../client/subscription.js";
import type { Cachelet, AsyncClient } from "../index.js";

/** What else `useKey` takes. */
export interface KeyOptions<D, T> {
  /** Reads the value where it is not a string: `(db, key) => db.hgetall(key)`. */
  read?: (db: D, key: string) => T | Promise<T>;
  /** Shown until the value is known, on a server too: give a page what the server has rendered. */
  initial?: Awaited<T>;
}

/** After so long a subscription that was lost is made again, in milliseconds. */
const AGAIN = 1_000;

/** Whether two values look the same. */
const isSame = (a: unknown, b: unknown): boolean =>
  Object.is(a, b) || (typeof a === "object" && typeof b === "object" && JSON.stringify(a) === JSON.stringify(b));

/** Has a database tell of changed keys, beside what it tells already. That costs nothing while nobody listens. */
async function tell(db: Cachelet | AsyncClient): Promise<void> {
  const name = "notify-keyspace-events";
  const now = String(((await db.call("CONFIG", "GET", name)) as Record<string, string>)[name] ?? "");
  if (!now.includes("K") || !now.includes("A")) await db.call("CONFIG", "SET", name, `${now}KA`);
}

/** A value that is kept up to date while somebody listens. */
class Live<D extends Cachelet | AsyncClient, T> {
  /** Reads the value; renewed with each rendering, as functions in components are. */
  read: (db: D, key: string) => T | Promise<T>;
  readonly #db: D | undefined;
  readonly #key: string;
  #value: T | undefined;
  #error: unknown;
  #isKnown = false;
  #reading = 0;
  #changed = () => {};

  constructor(db: D | undefined, key: string, initial: T | undefined, read: (db: D, key: string) => T | Promise<T>) {
    this.#db = db;
    this.#key = key;
    this.#value = initial;
    this.read = read;
  }

  /** The value as it is known. */
  get(): T | undefined {
    if (!this.#isKnown && this.#db) this.#renew();
    if (this.#error !== undefined) throw this.#error;
    return this.#value;
  }

  #renew(): void {
    this.#isKnown = true;
    const reading = ++this.#reading;
    const fail = (error: unknown) => {
      if (reading !== this.#reading) return;
      this.#error = error ?? new Error("the value could not be read");
      this.#changed();
    };
    try {
      const value = this.read(this.#db!, this.#key);
      if (value instanceof Promise) value.then((value: T) => reading === this.#reading && this.#take(value), fail);
      else this.#take(value);
    } catch (error) {
      fail(error);
    }
  }

  #take(value: T): void {
    const isNew = this.#error !== undefined || !isSame(value, this.#value);
    this.#error = undefined;
    if (!isNew) return;
    this.#value = value;
    this.#changed();
  }

  /** Calls `changed` for each new value, until what it returns is called. */
  listen(changed: () => void): () => void {
    const db = this.#db;
    if (!db) return () => {};
    this.#changed = changed;
    let isOver = false;
    let subscription: Subscription | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const begin = async () => {
      try {
        // Where that is not allowed, somebody may have done it before.
        await tell(db).catch(() => {});
        if (isOver) return;
        // The client does not say which of its databases is selected.
        const renew = () => isOver || this.#renew();
        // It may have changed while nobody listened.
        subscription = await db.psubscribe(`__keyspace@*__:${literally(this.#key)}`, renew, { onSubscribe: renew });
        if (isOver) return subscription.unsubscribe();
        await subscription.done;
      } catch {
        if (!isOver) timer = setTimeout(begin, AGAIN);
      }
    };
    void begin();
    return () => {
      isOver = true;
      this.#changed = () => {};
      clearTimeout(timer);
      subscription?.unsubscribe();
    };
  }
}

/**
 * The value of a key, as it is now: the component is rendered anew whenever it changes. `undefined` while it is not known yet, as on a
 * server, unless there is an `initial` one; also for a database that is yet to be opened.
 *
 * ```js
 * const visits = useKey(db, "visits");
 * const cart = useKey(db, "cart", { read: (db, key) => db.hgetall(key) });
 * ```
 */
export function useKey<D extends Cachelet | AsyncClient, T = string | null>(
  db: D | null | undefined,
  key: string,
  options: KeyOptions<D, T> = {},
): Awaited<T> | undefined {
  checkOptions("useKey", options, { read: 1, initial: 1 });
  const read = options.read ?? ((db: D, key: string) => db.get(key) as T | Promise<T>);
  const { initial } = options;
  // Another value to begin with makes no other key.
  const live = useMemo(() => new Live<D, T>(db ?? undefined, key, initial as T | undefined, read), [db, key]);
  live.read = read;
  const listen = useCallback((changed: () => void) => live.listen(changed), [live]);
  return useSyncExternalStore(
    listen,
    () => live.get(),
    () => initial as T | undefined,
  ) as Awaited<T> | undefined;
}
