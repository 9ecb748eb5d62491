// Tells the live stores of one client when to read their keys again. They share one connection, which is open while
// any of them has a subscriber. All work is deferred to a microtask, so that the changes of one tick cause one round of
// reads, and a component that unsubscribes and subscribes again keeps the connection.
import { asyncClientOf, scopeOf } from "../cache/below.js";
import { traitsOf } from "../client/backend.js";
import type { EndpointTraits } from "../client/core/endpoint.js";
import { isClosed, track } from "../client/tracking.js";
import { warnOnce } from "../errors/options.js";
import { isEngineMissing, isTransient } from "../errors/transient.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { soon, timer } from "../timing/timers.js";
import { type NotificationEvents, notify } from "./notifications.js";

/** `isReset` means that the database was flushed, or that changes may have been missed. */
export type Follower = (isReset: boolean) => void;

const RETRY_MS = 1_000;

/** A server compares every written key with every prefix. Beyond this many, the feed asks for all keys instead. */
const MAX_PREFIXES = 32;

export class Feed {
  readonly #client: AsyncClient;
  readonly #followers = new Map<string, Set<Follower>>();
  /** The followers that are to be called, by key. */
  #due = new Map<Follower, { key: string; isReset: boolean }>();
  /** The followers that have been called at least once, and so may hold an outdated value. */
  readonly #started = new WeakSet<Follower>();
  /** The prefixes of the tracked keys. A server may be busy with other applications' keys, unlike other databases. */
  #prefixes: string[] = [];
  #state: "idle" | "connecting" | "tracking" | "failed" = "idle";
  #hasFailed = false;
  /** Whether the database has refused CLIENT TRACKING, so that keyspace notifications are used. */
  #usesNotifications = false;
  #isScheduled = false;
  /** Closes the connection, or cancels the next attempt to open it. */
  #stop = () => {};

  constructor(client: AsyncClient) {
    this.#client = client;
  }

  /** Whether the client belongs to a user's session that has ended. */
  get hasEnded(): boolean {
    return scopeOf(this.#client)?.aborted === true;
  }

  /** Calls `follower` as soon as changes are tracked, and after each change of the key. Returns a function that stops it. */
  follow(key: string, follower: Follower): () => void {
    const followers = this.#followers.get(key) ?? new Set();
    this.#followers.set(key, followers.add(follower));
    if (this.#state !== "failed" && !this.#isTracked(key)) this.#disconnect();
    const unfollow = traitsOf(this.#client).keySource?.follow(key, () => this.#mark(key, follower, false));
    this.#mark(key, follower, false);
    return () => {
      if (!followers.delete(follower)) return;
      unfollow?.();
      this.#due.delete(follower);
      if (followers.size === 0) this.#followers.delete(key);
      this.#schedule();
    };
  }

  /** Calls `listener` as soon as the database is known to have been wiped or deleted. Returns a function that stops it. */
  whenCleared(listener: () => void): () => void {
    const { clears }: EndpointTraits = traitsOf(this.#client);
    clears?.listeners.add(listener);
    return () => void clears?.listeners.delete(listener);
  }

  /** Calls `work` after a pause, unless the client is closed. Returns a function that cancels it. */
  retry(work: () => void): () => void {
    return isClosed(this.#client) || this.hasEnded ? () => {} : timer(work, RETRY_MS, true);
  }

  #isTracked(key: string): boolean {
    return this.#prefixes.length === 0 || this.#prefixes.some((prefix) => key.startsWith(prefix));
  }

  #mark(key: string, follower: Follower, isReset: boolean): void {
    if (isReset || !this.#due.has(follower)) this.#due.set(follower, { key, isReset });
    this.#schedule();
  }

  #markAll(isReset: boolean): void {
    for (const [key, followers] of this.#followers)
      for (const follower of followers) this.#mark(key, follower, isReset && this.#started.has(follower));
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    soon(() => {
      this.#isScheduled = false;
      if (this.#followers.size === 0) return this.#disconnect();
      if (this.#state === "idle") this.#connect();
      if ((this.#state === "tracking" || this.#state === "failed") && this.#due.size > 0) void this.#notify();
    });
  }

  #connect(): void {
    const { isServer, reads, keySource } = traitsOf(this.#client);
    if (keySource) return void (this.#state = "tracking");
    this.#prefixes = isServer && reads !== "in-process" ? prefixesOf(this.#followers.keys()) : [];
    this.#state = "connecting";
    const events: NotificationEvents = {
      changed: (key) => this.#followers.get(key)?.forEach((follower) => this.#mark(key, follower, false)),
      reset: () => {
        this.#state = "tracking";
        this.#hasFailed = false;
        this.#markAll(true);
      },
      written: () => this.#markAll(false),
      ended: (error) => this.#failed(error),
    };
    const stop = (this.#usesNotifications ? notify : track)(this.#client, this.#prefixes, events);
    // An in-process database may have refused already.
    if ((this.#state as string) !== "failed") this.#stop = stop;
  }

  /** The stores still read their keys, which gives them either a value or the error. */
  #failed(error: unknown): void {
    if (!isTransient(error)) {
      this.#usesNotifications = !this.#usesNotifications;
      if (this.#usesNotifications) return this.#disconnect(true);
      warnOnce(`live values are not updated, because CLIENT TRACKING and PSUBSCRIBE failed: ${String(error)}`);
    }
    if (isEngineMissing(error) && !this.#hasFailed) warnOnce(`live values wait for the engine: ${String(error)}`);
    this.#state = "failed";
    this.#stop = this.retry(() => this.#disconnect(true));
    if (this.#hasFailed) this.#schedule();
    else this.#markAll(false);
    this.#hasFailed = true;
  }

  #disconnect(reconnects = false): void {
    this.#stop();
    this.#stop = () => {};
    this.#state = "idle";
    if (reconnects) this.#schedule();
  }

  async #notify(): Promise<void> {
    const due = this.#due;
    this.#due = new Map();
    const { isCached, readCache } = traitsOf(this.#client);
    for (const { key } of due.values()) readCache?.().invalidate(key);
    // The client-side cache gets its invalidations on another connection, where they precede this reply.
    if (isCached && this.#state === "tracking") await this.#client.ping().catch(() => {});
    for (const [follower, { key, isReset }] of due) {
      if (!this.#followers.get(key)?.has(follower)) continue;
      this.#started.add(follower);
      follower(isReset);
    }
  }
}

/** The namespaces of keys, such as `user:`. Redis requires that none is a prefix of another. */
function prefixesOf(keys: Iterable<string>): string[] {
  const prefixes: string[] = [];
  for (const name of Array.from(keys, (key) => key.slice(0, key.indexOf(":") + 1) || key).sort())
    if (prefixes.length === 0 || !name.startsWith(prefixes.at(-1)!)) prefixes.push(name);
  return prefixes.length > MAX_PREFIXES ? [] : prefixes;
}

const feeds = new WeakMap<AsyncClient, Feed>();

/** Throws if `db` is a synchronous client that is closed. */
export function feedOf(db: Cachelet | AsyncClient): Feed {
  const client = asyncClientOf(db);
  if (!feeds.has(client)) feeds.set(client, new Feed(client));
  return feeds.get(client)!;
}
