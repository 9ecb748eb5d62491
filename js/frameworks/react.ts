"use client";
// `cachelet/react`: hooks for the stores of `cachelet/live`.
import { useEffect, useMemo, useSyncExternalStore } from "react";
import type { Cache, Duration } from "../cache/index.js";
import { requireClient } from "../client/require-client.js";
import { checkOptions } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { type KeyOptions, KeyStore } from "../live/key.js";
import type { LiveState } from "../live/store.js";
import { type WrapOptions, wrapOptionsOf, WrapStore } from "../live/wrap.js";
import { report, type WritableKeyOptions, WritableStore } from "../live/writable.js";
import type { Sessions, SessionState } from "../session/types.js";

export type { KeyOptions, WrapOptions };

/** Options of `useKey()` and `useKeyState()`. */
export interface UseKeyOptions<D, T> extends KeyOptions<D, T> {
  /** The props and state that `read` uses. The key is read again when one changes. */
  deps?: readonly unknown[];
}

/** Options of `useWritableKey()`. */
export interface UseWritableKeyOptions<D, T> extends UseKeyOptions<D, T>, WritableKeyOptions<D, T> {}

/** The result of `useWrap()`. */
export interface WrapResult<T> extends LiveState<T> {
  /** Deletes the entry and loads it again. It never rejects: a failure becomes `error`. */
  readonly refresh: () => Promise<void>;
}

const subscribeToNothing = () => () => {};
const refreshNothing = async () => {};
const UNKNOWN_SESSION: SessionState<never> = {
  session: null,
  expiresAt: undefined,
  warning: undefined,
  checking: true,
  endReason: undefined,
};

/** Returns undefined without a store, on the server, and during hydration. */
function useStore<S>(store: { subscribe(listener: () => void): () => void; get(): S } | undefined): S | undefined {
  return useSyncExternalStore(store?.subscribe ?? subscribeToNothing, store?.get ?? (() => undefined), () => undefined);
}

/**
 * Returns the current value of a key, and re-renders the component when any client changes it. The value is `initial`
 * while it is loading, during server rendering, and while `db` is undefined.
 *
 * @example
 * const visits = useKey(db, "visits");
 * const cart = useKey(db, "cart", { read: (db, key) => db.hgetall(key) });
 */
export function useKey<D extends Cachelet | AsyncClient, T = string | null>(
  db: D | null | undefined,
  key: string,
  options: UseKeyOptions<D, T> = {},
): Awaited<T> | undefined {
  return useValue(useKeyStore("useKey", db, key, options), options);
}

/**
 * Like `useKey()`, with a function that shows a new value at once and writes it. If the write fails, the value is
 * restored, `onError` is called, and the function resolves with false.
 *
 * @example
 * const [note, setNote] = useWritableKey(db, "note");
 * return <input disabled={note === undefined} value={note ?? ""} onChange={(e) => setNote(e.target.value)} />;
 */
export function useWritableKey<D extends Cachelet | AsyncClient, T = string | null>(
  db: D | null | undefined,
  key: string,
  options: UseWritableKeyOptions<D, T> = {},
): [value: Awaited<T> | undefined, setValue: (value: Awaited<T>) => Promise<boolean>] {
  checkOptions("useWritableKey", options, { read: 1, write: 1, initial: 1, onError: 1, deps: 1 });
  const store = useMemo(
    () => (db ? new WritableStore(requireClient("useWritableKey", db), String(key), options) : undefined),
    [db, key, ...(options.deps ?? [])],
  );
  useEffect(() => void (store && Object.assign(store, { reader: options.read, options })));
  const refuse = async () => {
    report(options, new Error("useWritableKey() cannot write without a database"));
    return false;
  };
  return [useValue(store, options), store?.set ?? refuse];
}

function useValue<D extends Cachelet | AsyncClient, T>(
  store: KeyStore<D, T> | undefined,
  options: KeyOptions<D, T>,
): Awaited<T> | undefined {
  const state = useStore(store);
  if (!state) return options.initial;
  if (state.error !== undefined && !store!.tolerates(state.error)) throw state.error;
  return state.data;
}

/**
 * Like `useKey()`, but returns the whole state, and throws no errors.
 *
 * @example
 * const { data, stale, error } = useKeyState(db, "cart");
 */
export function useKeyState<D extends Cachelet | AsyncClient, T = string | null>(
  db: D | null | undefined,
  key: string,
  options: UseKeyOptions<D, T> = {},
): LiveState<Awaited<T>> {
  return (
    useStore(useKeyStore("useKeyState", db, key, options)) ?? { data: options.initial, error: undefined, loading: true }
  );
}

function useKeyStore<D extends Cachelet | AsyncClient, T>(
  caller: string,
  db: D | null | undefined,
  key: string,
  options: UseKeyOptions<D, T>,
): KeyStore<D, T> | undefined {
  checkOptions(caller, options, { read: 1, initial: 1, deps: 1 });
  const store = useMemo(
    () => (db ? new KeyStore(requireClient(caller, db), String(key), options) : undefined),
    [db, key, ...(options.deps ?? [])],
  );
  useEffect(() => void (store && (store.reader = options.read)));
  return store;
}

/**
 * Returns the result of `cache.wrap()`, and keeps it current in every tab. Nothing is loaded on the server, or while
 * `cache` or `key` is null or undefined. The key must identify everything that `load` depends on.
 *
 * @example
 * const { data, error, loading, refresh } = useWrap(cache, `user:${id}`, () => fetchUser(id), { ttl: "5m" });
 */
export function useWrap<T>(
  cache: Cache | null | undefined,
  key: string | null | undefined,
  load: () => T | Promise<T>,
  options: WrapOptions<T> | Duration = {},
): WrapResult<T> {
  const checked = wrapOptionsOf("useWrap", options);
  const hasKey = key !== null && key !== undefined;
  const store = useMemo(() => (cache && hasKey ? new WrapStore(cache, key, load, checked) : undefined), [cache, key]);
  useEffect(() => void (store && Object.assign(store, { loader: load, options: checked })));
  const { data, error, loading } = useStore(store) ?? { data: checked.initial, error: undefined, loading: hasKey };
  return useMemo(
    () => ({ data, error, loading, refresh: store?.refresh ?? refreshNothing }),
    [data, error, loading, store],
  );
}

/**
 * Returns the state of `cachelet/session`, and re-renders the component when any tab changes it. During server
 * rendering and while `sessions` is undefined, `session` is null and `checking` is true.
 *
 * @example
 * const { session, checking } = useSession(sessions);
 * return <main hidden={checking}>{session ? <Shop key={session.id} session={session} /> : <SignIn />}</main>;
 */
export function useSession<Data>(sessions: Sessions<Data> | null | undefined): SessionState<Data> {
  return useStore(sessions ?? undefined) ?? UNKNOWN_SESSION;
}
