// Answers reads from the isolate's cache, and removes the keys that a client writes from it. Every client of a Durable
// Object has this layer, because a client without `readCache` must still invalidate the entries of others. It also
// records the client's writes for its sync token.
import type { ClientTraits, ReadCache, SessionBackend, Subscriber, SubscriptionHandle } from "../../client/backend.js";
import type { Args } from "../../client/core/endpoint.js";
import { onlyReply } from "../../client/core/executor.js";
import { copyOf, sizeOf } from "../../client/core/cacheable.js";
import { isRepeatable, isStateful } from "../../client/core/traits.js";
import { word } from "../../client/names.js";
import { ReplyError } from "../../errors/index.js";
import { NO_SYNC_TOKEN } from "../../http/sync-header.js";
import type { Reply } from "../../resp/codec.js";
import { doublingDelay } from "../../timing/backoff.js";
import { realSleep } from "../../timing/timers.js";
import type { SyncState } from "../sync-token.js";
import {
  entries,
  type Entry,
  findFresh,
  indexKeys,
  invalidate,
  isOverdue,
  keysReadBy,
  keysWrittenBy,
  MAX_POLL_INTERVAL_MS,
  MAX_WAIT_MS,
  newEntry,
  writeTracking,
} from "./entries.js";
import type { ReadCacheLimits, SharedLevel, Source } from "./options.js";
import { rethrow } from "../../client/caller-stack.js";

interface Read {
  readonly id: string;
  readonly keys: readonly string[];
  readonly commands: readonly Args[];
  readonly binary: boolean;
  /** Set if the read had to stop waiting for another's call. */
  sent?: Promise<Reply[] | null>;
}

type Written = ReturnType<typeof keysWrittenBy>;

const overlaps = (written: Written, keys: readonly string[]) =>
  written === "all" || keys.some((key) => written.has(key));

/**
 * The ID of the entry for readers whose sync token rejects the usual one. Replacing that entry instead would let any
 * user make all others wait for the object.
 */
const syncedId = (id: string) => `${id}+`;

export class CachingExecutor implements SessionBackend {
  readonly #inner: SessionBackend;
  readonly #identify: () => string;
  readonly #limits: ReadCacheLimits | undefined;
  readonly #shared: SharedLevel | undefined;
  readonly #sync: SyncState | undefined;
  /** This client's outstanding writes. Its later reads must not overtake them. */
  readonly #writes = new Set<() => Written>();
  /** This client's reads that wait for another call. Its later writes must not overtake them. */
  readonly #waiting = new Set<Read>();
  readonly #calls = new Map<Entry, Promise<unknown>>();
  #isClosed = false;

  /** `identify` returns a name for the database that is the same for all of its clients. */
  constructor(inner: SessionBackend, identify: () => string, limits?: ReadCacheLimits, sync?: SyncState) {
    this.#inner = inner;
    this.#identify = identify;
    this.#limits = limits;
    this.#shared = limits?.shared?.open(limits);
    this.#sync = sync;
  }

  get traits(): ClientTraits {
    const readCache: ReadCache = {
      find: (commands) => {
        const read = this.#toRead(commands, false);
        const entry = read && this.#find(read);
        return entry?.replies && repliesOf(entry, commands);
      },
      read: (commands) => this.#read(commands, false),
      invalidate: (key) => invalidate(this.#identify(), [key]),
    };
    const traits = this.#inner.traits ?? { identity: this.#identify() };
    return {
      ...traits,
      readCache: this.#limits && (() => readCache),
      requireFreshReads: () => this.#sync?.requireFreshReads(),
      syncToken: () => this.#sync?.token ?? NO_SYNC_TOKEN,
    };
  }

  get database(): number {
    return this.#inner.database;
  }

  get auth(): Args | undefined {
    return this.#inner.auth;
  }

  get sendsSource(): boolean | undefined {
    return this.#inner.sendsSource;
  }

  get isIdle(): boolean {
    return this.#waiting.size === 0 && this.#inner.isIdle;
  }

  get isSettled(): boolean {
    return this.#inner.isSettled;
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    if (this.#limits && keysReadBy([args])) return this.#read([args], binary).then(onlyReply, rethrow);
    return this.#send([args], () => this.#inner.run(args, binary));
  }

  batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    return this.#send(commands, () => this.#inner.batch(commands, atomic, binary));
  }

  wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    return this.#send([args], () => this.#inner.wait(args, binary, signal));
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    return this.#inner.listen(args, binary, subscriber);
  }

  durable(): Promise<void> {
    return this.#inner.durable();
  }

  client(): CachingExecutor {
    return new CachingExecutor(this.#inner.client(), this.#identify, this.#limits, this.#sync);
  }

  /** A transaction never reads from the cache. */
  async borrow(): Promise<CachingExecutor> {
    const inner = await (this.#inner.borrow?.() ?? this.#inner.client());
    return new CachingExecutor(inner, this.#identify, undefined, this.#sync);
  }

  close(): Promise<void> {
    this.#stopWaiting("all");
    this.#isClosed = true;
    return this.#inner.close();
  }

  /** Invalidates the keys of writes whose replies are used before their batch has settled. */
  noteAnswered(commands: readonly Args[]): void {
    void this.#send(commands, () => Promise.resolve());
  }

  /**
   * A write invalidates its keys when it settles, whatever its outcome. That includes entries whose call is still
   * outstanding, because it may have run before the write.
   */
  #send<T>(commands: readonly Args[], send: () => Promise<T>): Promise<T> {
    if (this.#waiting.size > 0 && commands.some(isStateful)) this.#stopWaiting("all");
    if (commands.every(isRepeatable)) return send();
    // The keys are not needed unless some client of the isolate uses the cache.
    let keys: Written | undefined;
    const written = () => (keys ??= keysWrittenBy(commands));
    const noteWrite = () => {
      this.#sync?.wrote();
      if (!writeTracking.record) writeTracking.unrecordedAt = Date.now();
      if (writeTracking.record || !entries.isEmpty) invalidate(this.#identify(), written());
    };
    if (this.#waiting.size > 0) this.#stopWaiting(written());
    // The request may end before the write settles.
    noteWrite();
    this.#writes.add(written);
    const settle = <R>(result: R): R => {
      this.#writes.delete(written);
      noteWrite();
      return result;
    };
    // finally() would create two more promises for each write.
    return send().then(settle, (error: unknown) => {
      throw settle(error);
    });
  }

  #stopWaiting(written: Written): void {
    for (const read of this.#waiting) {
      if (!overlaps(written, read.keys)) continue;
      this.#waiting.delete(read);
      read.sent = this.#inner.batch(read.commands, false, read.binary);
      // The reader handles the error when it next wakes.
      read.sent.catch(() => {});
    }
  }

  /** Returns undefined if the commands must bypass the cache. */
  #toRead(commands: readonly Args[], binary: boolean): Read | undefined {
    const { isSettled, auth, database } = this.#inner;
    const keys = isSettled && !auth && !this.#isClosed ? keysReadBy(commands) : undefined;
    if (!keys) return undefined;
    for (const written of this.#writes) if (overlaps(written(), keys)) return undefined;
    const id = JSON.stringify([this.#identify(), database, binary, commands.map((args) => args.map(String))]);
    return { id, keys, commands, binary };
  }

  #find(read: Read): Entry | undefined {
    const entry = this.#findAccepted(read);
    if (entry?.replies) this.#shared?.refreshIfDue(entry, this.#sourceOf(read));
    return entry;
  }

  #findAccepted({ id }: Read): Entry | undefined {
    const entry = this.#findFresh(id);
    if (!this.#sync?.restrictsReads || (entry && this.#sync.accepts(entry.sent))) return entry;
    const synced = this.#findFresh(syncedId(id));
    return synced && this.#sync.accepts(synced.sent) ? synced : undefined;
  }

  #findFresh(id: string): Entry | undefined {
    return findFresh(id, this.#limits!.maxStale);
  }

  async #read(commands: readonly Args[], binary: boolean): Promise<Reply[]> {
    const read = this.#toRead(commands, binary);
    if (!read) return (await this.#inner.batch(commands, false, binary))!;
    const calledAt = Date.now();
    const joined = new Set<Entry>();
    this.#waiting.add(read);
    try {
      for (let entry = this.#find(read), waited = 0, polls = 0; entry && waited < MAX_WAIT_MS;) {
        joined.add(entry);
        if (!entry.replies) {
          // Another request's promise would never settle if that request were cancelled, so its entry is polled.
          const pause = doublingDelay(polls++, 1, MAX_POLL_INTERVAL_MS);
          await (this.#calls.get(entry) ?? realSleep(pause));
          waited += pause;
        }
        if (read.sent) return (await read.sent)!;
        for (const one of joined) if (one.replies && calledAt < one.expiresAt) return repliesOf(one, commands);
        if (entry.replies || entry.isAbandoned || isOverdue(entry)) entry = this.#find(read);
      }
      if (this.#shared) {
        const entry = await this.#shared.find(this.#newEntry(read), this.#sourceOf(read));
        if (read.sent) return (await read.sent)!;
        if (entry) return repliesOf(entry, commands);
      }
    } finally {
      this.#waiting.delete(read);
    }
    return this.#fetch(read);
  }

  #newEntry(read: Read): Entry {
    const id = this.#sync?.restrictsReads && this.#findFresh(read.id) ? syncedId(read.id) : read.id;
    return newEntry(id, indexKeys(this.#identify(), read.keys));
  }

  #sourceOf(read: Read): Source {
    return {
      name: read.id,
      sync: this.#sync,
      // By the time of a refresh, the client may have run a command such as SELECT or MULTI.
      load: (entry) => this.#toRead(read.commands, read.binary)?.id === read.id && this.#load(read, entry),
    };
  }

  /** Fills an entry from the object. Returns whether it may be cached. */
  async #load({ keys, commands, binary }: Read, entry: Entry): Promise<boolean> {
    // PTTL comes first: afterwards, it could report as missing a key that has expired since it was read.
    const all = (await this.#inner.batch([...keys.map((key) => ["PTTL", key]), ...commands], false, binary))!;
    const hasError = all.some((reply) => reply instanceof ReplyError);
    for (const ttl of all.splice(0, keys.length))
      if (typeof ttl === "number" && ttl >= 0) entry.expiresAt = Math.min(entry.expiresAt, entry.sent.time + ttl);
    entry.replies = all;
    return !hasError;
  }

  async #fetch(read: Read): Promise<Reply[]> {
    const entry = this.#newEntry(read);
    entries.add(entry, this.#limits!);
    const call = this.#load(read, entry).then((isCacheable) => {
      if (!isCacheable) return entries.delete(entry);
      entries.grow(entry, sizeOf(entry.replies!), this.#limits!);
      this.#shared?.publish(entry, this.#sourceOf(read));
    });
    this.#calls.set(entry, call);
    try {
      await call;
      return copyOf(entry.replies!, null) as Reply[];
    } catch (error) {
      entry.isAbandoned = true;
      entries.delete(entry);
      throw error;
    } finally {
      this.#calls.delete(entry);
    }
  }
}

/** Copies an entry's replies. Those of PTTL count down. */
const repliesOf = ({ replies, sent }: Entry, commands: readonly Args[]): Reply[] =>
  replies!.map((reply, at) =>
    word(commands[at]![0]) === "pttl" && typeof reply === "number" && reply > 0
      ? Math.max(reply - (Date.now() - sent.time), 0)
      : copyOf(reply, null),
  );
