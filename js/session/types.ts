// The public types of `cachelet/session`.
import type { Cache, CacheOptions, Duration } from "../cache/index.js";
import type { AsyncClient } from "../index.js";

/** A session keeps the timeouts that it was started with. `Infinity` disables a timeout. */
export interface Timeouts {
  /** How long a session lasts without activity in any tab. Default: `"30m"`. */
  idleTimeout?: Duration;
  /** How long a session lasts after signing in, regardless of activity. Default: `Infinity`. */
  absoluteTimeout?: Duration;
}

/** Options of `openSessions()`. */
export interface SessionsOptions extends Timeouts {
  /** How long before expiry the warning begins. Default: one minute, or half of the shorter timeout if that is less. */
  warnBefore?: Duration;
  /** Called in every tab when the warning begins. */
  onWarning?: (warning: SessionWarning) => void;
  /** The events on `window` that count as activity. Default: `["pointerdown", "keydown", "wheel"]`. */
  activityEvents?: readonly string[];
  /** The options of each session's `cache`. */
  cache?: CacheOptions;
}

/** Options of `signIn()`. Its timeouts override those of `openSessions()`. */
export interface SignInOptions<Data> extends Timeouts {
  /** A small value, such as a profile or a token, that every tab gets together with the session. */
  data?: Data;
}

/** The argument of `onWarning`. */
export interface SessionWarning {
  /** Which timeout is about to end the session. Activity postpones only `"idle"`. */
  readonly reason: "idle" | "absolute";
  /** When the session expires, in milliseconds since the epoch. */
  readonly expiresAt: number;
}

/** One user's session, from signing in until it ends. It never gives access to a later session. */
export interface Session<Data = unknown> {
  /** A random ID that is the same in all tabs. */
  readonly id: string;
  /** The user that was passed to `signIn()`. */
  readonly user: string;
  /** The `data` option of `signIn()`. */
  readonly data: Data;
  /** The client for this session's data. Its commands reject with a `ClosedError` once the session has ended. */
  readonly db: AsyncClient;
  /** A cache on `db`. Its `wrap()` rejects once the session has ended. */
  readonly cache: Cache;
  /** Aborts when the session ends. Pass it to `fetch()`. */
  readonly signal: AbortSignal;
  /** Returns a key that belongs to this tab. It is the same after a reload, and different in a duplicated tab. */
  tabKey(this: void, name: string): string;
  /** Restarts the idle timeout, as activity does. It cannot revive an expired session. */
  extend(this: void): Promise<void>;
  /**
   * Ends the session in all tabs, and resolves when its data has left the store. `reason` becomes their `endReason`.
   * Nothing happens if the session has ended already.
   */
  signOut(this: void, reason?: string): Promise<void>;
}

/** A snapshot. The object is replaced whenever one of its properties or the session's `data` changes. */
export interface SessionState<Data = unknown> {
  /** The current session, or null if nobody is signed in. */
  readonly session: Session<Data> | null;
  /** When the session expires without further activity, in milliseconds since the epoch. */
  readonly expiresAt: number | undefined;
  /** Set while the session is about to expire, to the timeout that will end it. */
  readonly warning: SessionWarning["reason"] | undefined;
  /** Whether the session may have ended without this tab's knowledge, as after a freeze. Hide its data meanwhile. */
  readonly checking: boolean;
  /**
   * Why the last session ended, if known: `"idle"`, `"absolute"`, `"signed-out"` or the argument of `signOut()`. It is
   * set once the data has left the store.
   */
  readonly endReason: string | undefined;
}

/** The result of `openSessions()`. It is a Svelte store. Its methods need no `this`. */
export interface Sessions<Data = unknown> {
  /** Returns the current state. */
  get(this: void): SessionState<Data>;
  /** Calls `listener` with the current state, and again after each change. Returns a function that unsubscribes. */
  subscribe(this: void, listener: (state: SessionState<Data>) => void): () => void;
  /**
   * Erases the database and starts a session in all tabs. If `user` is signed in already, that session continues: its
   * idle timeout restarts, and `data` is replaced if it is given.
   */
  signIn(this: void, user: string, options?: SignInOptions<Data>): Promise<Session<Data>>;
  /** Stops following the session in this tab, without signing out or closing the database. */
  close(this: void): void;
}
