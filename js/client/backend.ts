// The interface between AsyncClient and the code that runs its commands.
import type { Arg, Reply } from "../resp/codec.js";

/** Facts about a client that let layers such as `cachelet/cache` choose their commands. */
export interface ClientTraits {
  /** Identifies the database, if applications create many short-lived clients for it. */
  readonly identity?: string | object | undefined;
  /** Whether writes go to a server that may not be Cachelet. */
  readonly isServer?: boolean;
  /** Whether that server routes commands to all shards of a cluster, although its INFO describes only one. */
  isClusterProxy?(): boolean;
  /** Where reads are answered, if that costs less than a round trip to the database that takes the writes. */
  readonly reads?: "in-process" | "nearby" | undefined;
  /** Whether reads learn of other clients' writes only after a while, unless they are sent with a write to their slot. */
  readonly readsLag?: boolean;
  /** Whether GET of a key is answered from the client-side cache. Only commands that are sent singly are cached. */
  isCached?(key: string): boolean;
  /** Returns the read cache for the current request, if the client has the `readCache` option. */
  readonly readCache?: (() => ReadCache) | undefined;
  /** Keeps this client's later reads from caches and replicas whose data is older than this call. */
  requireFreshReads?(): void;
  /** Returns the sync token that covers this client's writes. */
  syncToken?(): string;
  /** Creates another backend for the same database, whose reads see the writes that `token` covers. */
  withSyncToken?(token: string): Backend;
  /** Functions to call before each in-process request. A loop that awaits only such requests lets no timer fire. */
  readonly pollers?: Set<() => void> | undefined;
  /** Set if the client follows single keys itself, so that live stores need no tracking connection. */
  readonly keySource?: KeySource;
}

export interface KeySource {
  /** Calls `listener` whenever the key should be read again. Returns a function that stops it. */
  follow(key: string, listener: () => void): () => void;
  /**
   * Runs a store's reads of a followed key. Without a connection, they get the last replies, and the result is stale.
   * If such a reply has expired, `onExpired` is called and the read waits for the server.
   */
  read<T>(key: string, work: () => T, onExpired?: () => void): Promise<{ data: Awaited<T>; isStale: boolean }>;
}

/** Caches the replies to a list of reads as one entry, so that they are consistent with each other. */
export interface ReadCache {
  /** Returns the replies if they are cached. */
  find(commands: readonly (readonly Arg[])[]): Reply[] | undefined;
  /** Returns the replies, errors included, from the cache or the database. */
  read(commands: readonly (readonly Arg[])[]): Promise<Reply[]>;
  invalidate(key: string): void;
}

/** A registered symbol, because an application may load both the ES module and the CommonJS copy of the package. */
export const TRAITS: unique symbol = Symbol.for("cachelet.traits");

export const traitsOf = (client: object): ClientTraits => (client as { [TRAITS]?(): ClientTraits })[TRAITS]?.() ?? {};

/** Runs commands on one session. */
export interface CommandRunner {
  /** @internal */
  readonly traits?: ClientTraits | undefined;
  /** The selected database. */
  readonly database: number;
  /** @internal The last successful AUTH command, if the sessions of {@link resp2} repeat it. */
  readonly auth?: readonly Arg[] | undefined;
  /** Whether `script()` always sends EVAL, and so never has to interpret a NOSCRIPT error. */
  readonly sendsSource?: boolean | undefined;
  /** Runs one command. An error reply rejects the promise. */
  run(args: readonly Arg[], binary: boolean): Promise<Reply>;
  /** Runs several commands in order. Errors are among the replies. A transaction returns null if a watched key changed. */
  batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
  /** Resolves when all writes so far are durable. */
  durable(): Promise<void>;
  /**
   * @internal Opens a session in the same database, whose replies have RESP2's shapes. They cannot be derived from decoded
   * RESP3 replies, in which a double looks like an integer, and only the command tells whether pairs are nested.
   */
  resp2?(): CommandRunner;
  /** @internal Whether remote sessions of {@link resp2} accept Upstash's options in a script's shebang, as local ones do. */
  readonly acceptsUpstashScripts?: boolean;
  /** Ends the session. */
  close(): Promise<void>;
}

/** Receives the events of a subscription. */
export interface Subscriber {
  /** `size` is the length of the push in bytes. */
  push(items: Reply[], size: number): void;
  /** The subscription was confirmed, for the first time or after a reconnection. */
  subscribed(): void;
  /** A confirmed subscription cannot be renewed. */
  ended(error: unknown): void;
}

export interface SubscriptionHandle {
  /** Resolves at the first confirmation or on `close`, and rejects if subscribing fails. */
  readonly confirmed: Promise<void>;
  close(): void;
}

/** Fetches the page of a scan that begins at `cursor`. */
export type ScanPage<T> = (cursor: Arg) => Promise<T>;

/** A database in another thread, tab, object or process. `js/client/core` implements this for any transport. */
export interface Backend extends CommandRunner {
  /** Makes one scan start over if the server may have been replaced by one that misreads its cursor. */
  resumable?<T>(page: ScanPage<T>): ScanPage<T>;
  /** Runs a blocking command without holding up other commands. */
  wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
  /** Runs SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE, and repeats it after each reconnection. */
  listen(args: readonly Arg[], binary: boolean, subscriber: Subscriber): SubscriptionHandle;
  /** Opens an independent session. */
  client(): Backend;
  /** Takes a session from the pool, in the same database and as the same user. Closing it returns it. */
  borrow?(): Promise<Backend>;
  /** @internal */
  resp2?(): Backend;
}

/** A backend that reports the state of its sessions to the layers above it. */
export interface SessionBackend extends Backend {
  /** Whether no command is outstanding. */
  readonly isIdle: boolean;
  /** Whether a command sent now runs outside any transaction, in `database` and with `auth`. */
  readonly isSettled: boolean;
  /** The last successful AUTH command. */
  readonly auth: readonly Arg[] | undefined;
  client(): SessionBackend;
  borrow?(): Promise<SessionBackend>;
}
