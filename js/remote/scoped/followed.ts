// The keys that a scoped client's live stores follow, and the replies to their reads.
//
// The server pushes new replies with each change, so a store that reads again needs no round trip. Replies are held as
// RESP, which gives each reader its own copy. Other reads go to the server, unless a store is reading their key.
import type { KeySource } from "../../client/backend.js";
import type { Args } from "../../client/core/endpoint.js";
import { isText, readsOneKey } from "../../client/core/cacheable.js";
import { textOf } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { clockTimer, MAX_TIMER_MS, soon, timer } from "../../timing/timers.js";
import type { OfflineValues, Replies } from "./offline.js";

const MAX_REPLIES_PER_KEY = 8;
const RETRY_MS = 1_000;
const OVERSIZED_PAUSE_MS = 5_000;

/** This lets a server that removes keys promptly push the change first. */
const EXPIRY_DELAY_MS = 100;

interface Entry {
  readonly listeners: Set<() => void>;
  /** Settles when the server has accepted the key. After a refusal, the next read asks again. */
  registration?: Promise<unknown> | undefined;
  /** By read ID, the replies that the server will report as outdated. */
  readonly current: Map<string, Promise<Uint8Array> | Uint8Array>;
  /** The latest replies, for use without a connection. */
  readonly last: Replies;
  /** The stores that are reading the key, each as its callback for an expired reply. */
  readonly readers: Set<() => void>;
  staleReads: number;
  /** Counts pushes, which may be newer than a reply that is being delivered. */
  pushes: number;
  /** Whether the key waits for another to be released. */
  isOverLimit?: boolean;
  /** The error of a read whose reply was too large, while that read is paused. */
  oversized?: { id: string; error: ReplyError; isWanted?: boolean } | undefined;
  /** When the key or one of its fields expires. The stores then read again. */
  expiresAt?: number | undefined;
  cancelExpiry?: (() => void) | undefined;
}

export interface FollowedHost {
  readonly isConnected: boolean;
  readonly offline: OfflineValues | undefined;
  connect(): void;
  /** Sends a command in binary mode. An error reply rejects. */
  send(args: Args): Promise<Reply>;
  /** Sends a command whose reply does not matter, unless there is no connection that it could affect. */
  post(args: Args): void;
}

/** Calls `retry` after a pause if the server was too busy for a request. A lost connection repeats it anyway. */
export function retryIfBusy(error: unknown, retry: () => void): boolean {
  const isBusy = error instanceof ReplyError && /^(?:TRYAGAIN|BUSY|LOADING|MASTERDOWN)$/.test(error.code);
  if (isBusy) timer(retry, RETRY_MS, true);
  return isBusy;
}

export class FollowedKeys implements KeySource {
  readonly #host: FollowedHost;
  readonly #entries = new Map<string, Entry>();

  constructor(host: FollowedHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#entries.size;
  }

  follow(key: string, listener: () => void): () => void {
    const entry: Entry = this.#entries.get(key) ?? {
      listeners: new Set(),
      current: new Map(),
      last: new Map(),
      readers: new Set(),
      staleReads: 0,
      pushes: 0,
    };
    entry.listeners.add(listener);
    this.#entries.set(key, entry);
    // Keys that were released earlier in this tick go first, so that they do not count towards the limit.
    soon(() => entry.registration ?? this.#register(key, entry));
    this.#host.connect();
    return () => {
      entry.listeners.delete(listener);
      // A component that subscribes again at once keeps its key.
      soon(() => {
        if (entry.listeners.size > 0 || this.#entries.get(key) !== entry) return;
        this.#entries.delete(key);
        entry.cancelExpiry?.();
        this.#host.post(["UNFOLLOW", key]);
        const waiting = entry.isOverLimit ? undefined : [...this.#entries].find(([, other]) => other.isOverLimit);
        if (waiting) this.#refresh(...waiting);
      });
    };
  }

  async read<T>(key: string, work: () => T, onExpired = () => {}): Promise<{ data: Awaited<T>; isStale: boolean }> {
    // As in follow(), released keys go first.
    await undefined;
    const entry = this.#entries.get(key);
    if (!entry) return { data: await work(), isStale: false };
    if (!entry.registration) this.#register(key, entry);
    const { staleReads } = entry;
    entry.readers.add(onExpired);
    try {
      const [data] = await Promise.all([work(), entry.registration]);
      return { data, isStale: entry.staleReads !== staleReads };
    } finally {
      entry.readers.delete(onExpired);
    }
  }

  /** Whether a live store is reading the key of a command. */
  isReading(args: Args): boolean {
    return Boolean(this.#entries.get(args[1] as string)?.readers.size);
  }

  /** Returns the encoded reply to a store's read, or undefined for any other command. */
  reply(args: Args): Promise<Uint8Array> | Uint8Array | undefined {
    if (!this.isReading(args) || !isText(args) || !readsOneKey(args)) return undefined;
    const read = args.map(String);
    const [key] = read.splice(1, 1) as [string];
    const entry = this.#entries.get(key)!;
    const id = JSON.stringify(read);
    const fetch = () => entry.current.get(id) ?? this.#fetch(key, entry, id, read);
    if (this.#host.isConnected) return fetch();
    return Promise.resolve(entry.last.get(id) ?? this.#host.offline?.get(key, id)).then((last) => {
      if (!last) return fetch();
      const { bytes, expiresAt = Infinity } = last;
      if (expiresAt <= Date.now()) {
        for (const onExpired of entry.readers) onExpired();
        return fetch();
      }
      if (expiresAt < (entry.expiresAt ?? Infinity))
        this.#refreshAfter(Math.max(expiresAt - Date.now(), 0), key, entry);
      entry.staleReads++;
      return bytes;
    });
  }

  #fetch(key: string, entry: Entry, id: string, read: string[]): Promise<Uint8Array> {
    if (this.#entries.get(key) !== entry) return Promise.reject(new Error("the key is no longer followed"));
    if (entry.oversized?.id === id) {
      entry.oversized.isWanted = true;
      return Promise.reject(entry.oversized.error);
    }
    const reply = this.#host.send(["FOLLOW", key, ...read]) as Promise<Uint8Array>;
    const isCurrent = () => entry.current.get(id) === reply;
    if (entry.current.size >= MAX_REPLIES_PER_KEY) entry.current.clear();
    entry.current.set(id, reply);
    reply.then(
      (bytes) => isCurrent() && this.#remember(key, entry, id, bytes),
      (error: ReplyError) => {
        if (isCurrent()) entry.current.delete(id);
        if (error.code === "LIMIT" && !entry.isOverLimit) this.#pause(key, entry, { id, error });
        if (error.code !== "NOPERM") return;
        entry.last.clear();
        this.#host.offline?.put(key, entry.last);
      },
    );
    return reply;
  }

  /** Repeating an oversized read after every change would use up the user's rate. */
  #pause(key: string, entry: Entry, read: NonNullable<Entry["oversized"]>): void {
    entry.oversized = read;
    const resume = (): void => {
      if (entry.oversized === read) entry.oversized = undefined;
      if (read.isWanted) this.#refresh(key, entry);
    };
    timer(resume, OVERSIZED_PAUSE_MS, true);
  }

  #remember(key: string, { last, expiresAt }: Entry, id: string, bytes: Uint8Array): void {
    last.delete(id);
    if (last.set(id, { bytes, expiresAt }).size > MAX_REPLIES_PER_KEY) last.delete(last.keys().next().value!);
    this.#host.offline?.put(key, last);
  }

  #register(key: string, entry: Entry): void {
    const isWanted = this.#host.isConnected && this.#entries.get(key) === entry;
    const registration = (entry.registration = isWanted ? this.#host.send(["FOLLOW", key]) : undefined);
    const { pushes } = entry;
    entry.isOverLimit = false;
    entry.expiresAt = undefined;
    entry.cancelExpiry?.();
    registration?.then(
      (ttl) => entry.pushes === pushes && this.#refreshAfter(ttl as number, key, entry),
      (error: unknown) => {
        if (entry.registration === registration) entry.registration = undefined;
        entry.isOverLimit = (error as ReplyError).code === "LIMIT";
        retryIfBusy(error, () => entry.registration ?? this.#refresh(key, entry));
      },
    );
  }

  /** The server may remove an expired key late, and report it only then. */
  #refreshAfter(ttl: number, key: string, entry: Entry): void {
    entry.cancelExpiry?.();
    entry.expiresAt = ttl >= 0 ? Date.now() + ttl : undefined;
    if (ttl >= 0 && this.#entries.get(key) === entry)
      entry.cancelExpiry = clockTimer(() => this.#refresh(key, entry), Math.min(ttl + EXPIRY_DELAY_MS, MAX_TIMER_MS));
  }

  /** Handles a `changed` push. */
  changed(key: string, [ttl, ...replies]: readonly Reply[]): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    entry.pushes++;
    this.#refreshAfter(ttl as number, key, entry);
    entry.current.clear();
    for (let at = 0; at < replies.length; at += 2) {
      const [id, bytes] = [textOf(replies[at]), replies[at + 1] as Uint8Array];
      entry.current.set(id, bytes);
      this.#remember(key, entry, id, bytes);
    }
    for (const listener of entry.listeners) listener();
  }

  /** Makes all stores read again, because the connection was made or lost. With `forgets`, the last replies are dropped. */
  refresh(forgets = false): void {
    for (const [key, entry] of this.#entries) {
      if (forgets) entry.last.clear();
      this.#refresh(key, entry);
    }
  }

  #refresh(key: string, entry: Entry): void {
    this.#register(key, entry);
    entry.current.clear();
    for (const listener of entry.listeners) listener();
  }
}
