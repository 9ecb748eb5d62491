// The part of a cache that works while a client of openSharedLazy() waits for its engine.
//
// wrap() queues the request for its lock, but runs the loader without waiting for the reply. The result stays here, and
// replaces the lock later. An invalidation that runs after that request revokes the lock as usual. Another tab's may
// run before it, and leaves no trace in a key. So the queue begins with INFO, and nothing is stored if that shows an
// earlier deletion.
//
// If the key is occupied, the result replaces only a record from before its load. Tabs share a clock, so records carry
// the time of their creation.
import { traitsOf } from "../client/backend.js";
import type { EndpointTraits } from "../client/core/endpoint.js";
import type { AsyncClient } from "../index.js";
import { atMost } from "../timing/timeouts.js";
import { MAX_TIMER_MS, soon, timer } from "../timing/timers.js";
import { decode, encode, timeOf } from "./record.js";
import type { Contents, Entry, Lease, Store, Tagging } from "./store.js";

/** `clear()` runs only SCAN if it finds no keys. */
const DELETIONS = /^cmdstat_(?:del|unlink|scan|flush)/m;

/** A load or a write that has not reached the database. */
interface Pending {
  readonly tags: readonly string[];
  readonly clears: number | undefined;
  readonly lock: string | undefined;
  value?: { text: string; expiresAt: number } | undefined;
  isInvalid?: boolean;
  /** Set once the loader has finished. It never rejects. */
  storing?: Promise<void>;
}

/** For each client: whether no deletion ran before its queued commands. */
const checks = new WeakMap<AsyncClient, Promise<boolean>>();

const ignore = (): void => {};

const valueOf = (entry: Entry | undefined): Pending["value"] =>
  entry && { text: entry.text, expiresAt: Date.now() + (entry.px ?? Infinity) };

export class Startup {
  readonly #client: AsyncClient;
  readonly #traits: EndpointTraits;
  readonly #store: Store;
  readonly #pending = new Map<string, Pending>();
  readonly #watchers = new Set<{ key: string; check: () => void }>();
  /** The last operation that later ones have to wait for. */
  #barrier: Promise<void> | undefined;
  #waiting: Promise<void> | undefined;

  constructor(client: AsyncClient, store: Store) {
    this.#client = client;
    this.#traits = traitsOf(client);
    this.#store = store;
    if (this.isCold) void this.#check();
  }

  get isActive(): boolean {
    return this.#traits.isStarting?.() === true;
  }

  /** Whether the store is empty, so that waiting for the engine cannot lead to a hit. */
  get isCold(): boolean {
    return this.#traits.isColdStart?.() === true;
  }

  /** Adds the current time to a record's ID, if this client can load before its engine arrives. */
  dated<Id extends string | undefined>(id: Id): Id | string {
    return this.#traits.isStarting ? `${id ?? ""}@${Date.now()}` : id;
  }

  /** All callers share one timeout, so that consecutive calls do not add up. */
  waitForEngine(timeoutMs: number): Promise<void> {
    return (this.#waiting ??= atMost(timeoutMs, this.#client.ping().catch(ignore)));
  }

  /** Returns a fresh value that is waiting to be stored. */
  find(key: string): Contents | undefined {
    const { value, isInvalid, clears } = this.#pending.get(key) ?? {};
    if (!value || isInvalid || clears !== this.#traits.clears?.count) return undefined;
    const record = decode(value.text);
    return Date.now() < value.expiresAt - (record.stale ?? 0) ? { text: value.text, record, isFresh: true } : undefined;
  }

  /** Reports the changes and the expiry of a key's value until the engine arrives. Returns a function that stops. */
  watch(key: string, listener: (contents: Contents | undefined) => void): () => void {
    let cancel = ignore;
    const findAndAwaitExpiry = () => {
      cancel();
      const found = this.find(key);
      if (!found) return undefined;
      cancel = timer(check, Math.min(this.#pending.get(key)!.value!.expiresAt - Date.now(), MAX_TIMER_MS), true);
      return found;
    };
    const check = (): void => {
      if (this.isActive && this.#watchers.has(watcher)) listener(findAndAwaitExpiry());
    };
    const watcher = { key, check };
    this.#watchers.add(watcher);
    findAndAwaitExpiry();
    return () => {
      cancel();
      this.#watchers.delete(watcher);
    };
  }

  /** Watchers run later, so that their loads are queued behind the operation that caused them. */
  #notify(key: string): void {
    for (const watcher of this.#watchers) if (watcher.key === key) soon(watcher.check);
  }

  /** Returns the keys that match. */
  invalidate(matches: (key: string, tags: readonly string[]) => boolean): string[] {
    const found = [...this.#pending].filter(([key, { tags }]) => matches(key, tags));
    for (const [key, pending] of found) {
      pending.isInvalid = true;
      this.#notify(key);
    }
    return found.map(([key]) => key);
  }

  /** Lets `find()` return a value until its write has settled. */
  remember(key: string, entry: Entry | undefined, tags: readonly string[], writing: Promise<void>): void {
    const pending = this.#add(key, tags, undefined);
    pending.value = valueOf(entry);
    this.#notify(key);
    void writing.catch(ignore).then(() => this.#remove(key, pending));
  }

  /**
   * Queues the request for a lock. Call the returned function when the load has ended, with its entry if it has one.
   * Its promise settles when the entry was stored or discarded.
   */
  begin(lease: Lease, tagging: Tagging): (entry?: Entry, tagging?: Tagging) => Promise<void> {
    const store = this.#store;
    const { key } = lease;
    const beganAt = Date.now();
    const claim = Promise.all([this.#check(), store.claim(lease, tagging, this.#pending.get(key)?.lock)]);
    const holding = claim.then(([, { text }]) => (text === lease.lock ? store.hold(lease) : undefined), ignore);
    const pending = this.#add(key, tagging.tags, lease.lock);
    const commit = async (finalTagging: Tagging | undefined): Promise<void> => {
      void holding.then((stop) => stop?.());
      const [isFirst, { text, stamps }] = await claim;
      const { value } = pending;
      const px = value ? value.expiresAt - Date.now() : 0;
      const entry =
        isFirst && px > 0
          ? { text: encode({ ...decode(value!.text), stamps }), px: px === Infinity ? undefined : px }
          : undefined;
      if (text !== lease.lock) {
        const latest = this.#pending.get(key)?.value ?? value;
        if (!value || pending.isInvalid || latest !== value) return;
        // Other clients run DEL with each write, so their undated records are old if there was none.
        return this.#replaceOlder(key, beganAt, isFirst ? text : undefined, entry, finalTagging);
      }
      if (!entry) return store.release(lease);
      await store.commit(lease, entry, finalTagging, false).catch((error: unknown) => {
        void store.abandon(lease);
        throw error;
      });
    };
    return (entry, finalTagging) => {
      pending.value = valueOf(entry);
      if (entry && this.find(key)) this.#notify(key);
      const storing = commit(finalTagging);
      pending.storing = storing.catch(ignore).then(() => this.#remove(key, pending));
      return storing;
    };
  }

  /**
   * Replaces a record from before `time`. Without `entry`, it deletes the record, because a caller has seen a newer
   * value. It repeats in case another tab has put its own, older result there in between.
   */
  async #replaceOlder(
    key: string,
    time: number,
    knownOld: string | undefined,
    entry: Entry | undefined,
    tagging: Tagging | undefined,
  ): Promise<void> {
    for (let tried: string | undefined; ;) {
      const { text, record } = await this.#store.read(key, { tags: tagging?.tags, ignoresAge: true });
      if (text === null || text === tried || text === entry?.text) return;
      const createdAt = record && timeOf(record);
      const isOlder = createdAt ? createdAt < time : text === knownOld;
      if (!isOlder) return;
      await this.#store.commit({ key, lock: text }, entry, tagging, false);
      tried = text;
    }
  }

  /** Keeps a cache's operations in order. The client's queue does that only for those with one round trip. */
  inOrder<T>(work: () => Promise<T>, hasSeveralSteps = false): Promise<T> {
    const { isActive } = this;
    if (isActive) void this.#check();
    const result = this.#barrier?.then(work) ?? work();
    if (this.#barrier || (isActive && hasSeveralSteps)) {
      const end = () => void (this.#barrier === barrier && (this.#barrier = undefined));
      const barrier: Promise<void> = (this.#barrier = result.then(end, end));
    }
    return result;
  }

  /** Returns a promise if the key's loaded value has yet to be stored. */
  whenStored(key: string): Promise<void> | undefined {
    return this.#pending.get(key)?.storing;
  }

  #add(key: string, tags: readonly string[], lock: string | undefined): Pending {
    const pending = { tags, lock, clears: this.#traits.clears?.count };
    this.#pending.set(key, pending);
    return pending;
  }

  #remove(key: string, pending: Pending): void {
    if (this.#pending.get(key) === pending) this.#pending.delete(key);
  }

  #check(): Promise<boolean> {
    const client = this.#client;
    if (!checks.has(client)) checks.set(client, hasNoDeletions(client));
    return checks.get(client)!;
  }
}

async function hasNoDeletions(client: AsyncClient): Promise<boolean> {
  // A frozen page can miss a whole leader term, whose counters are gone.
  let wasFrozen = false;
  const onFreeze = () => (wasFrozen = true);
  globalThis.document?.addEventListener("freeze", onFreeze);
  try {
    return !DELETIONS.test(String(await client.call("INFO", "commandstats"))) && !wasFrozen;
  } catch {
    // The requests for locks have failed too, and report the error.
    checks.delete(client);
    return false;
  } finally {
    globalThis.document?.removeEventListener("freeze", onFreeze);
  }
}
