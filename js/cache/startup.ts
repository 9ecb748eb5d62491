// The part of a cache that works while a client of openSharedLazy() waits for its engine.
//
// A load or a write queues the request for its lock, but does not wait for the reply. Its value stays here, and replaces the
// lock later, unless an invalidation from any tab has come in between. Invalidations need no engine: see js/tabs/invalidations.ts.
// A new value invalidates the stored one too, which would otherwise return after a reload.
import { traitsOf } from "../client/backend.js";
import type { EndpointTraits, Invalidation } from "../client/core/endpoint.js";
import { SESSIONS } from "../client/tracking-access.js";
import { ClosedError } from "../errors/index.js";
import type { AsyncClient } from "../index.js";
import { atMost } from "../timing/timeouts.js";
import { MAX_TIMER_MS, soon, timer } from "../timing/timers.js";
import { scopeOf } from "./below.js";
import type { Keys } from "./keys.js";
import { decode, encode } from "./record.js";
import type { Claim, Contents, Entry, Lease, Store, Tagging } from "./store.js";

/** A load or a write that has not reached the database. */
interface Pending {
  readonly lease: Lease;
  readonly tagging: Tagging;
  readonly isLoad: boolean;
  readonly beganAt: number;
  readonly clears: number | undefined;
  value?: { text: string; expiresAt: number } | undefined;
  /** A value that is replaced is not stored, but serves this cache object until the engine brings the newer one. */
  fate?: "invalidated" | "replaced";
  /** Set once the value is known. It never rejects. */
  storing?: Promise<void>;
}

type Target = Omit<Invalidation, "database">;

/** A takeover fails if the key has changed in between, or does not hold valid UTF-8. */
const MAX_TAKEOVERS = 3;

const ignore = (): void => {};

/** A write's lock has no time to load. Unlike that of a load, it is never taken over by another load. */
const WRITE_LOCK_BODY = "0";

function isWriteLock(text: string): boolean {
  try {
    const { kind, body } = decode(text);
    return kind === "lock" && body === WRITE_LOCK_BODY;
  } catch {
    return false;
  }
}

export class Startup {
  readonly #client: AsyncClient;
  readonly #traits: EndpointTraits;
  readonly #store: Store;
  readonly #keys: Keys;
  readonly #onOutdated: (key: string) => void;
  readonly #pending = new Map<string, Pending>();
  readonly #watchers = new Set<{ key: string; check: () => void }>();
  #waiting: Promise<void> | undefined;

  /** `onOutdated` gets each key whose running load is of no use to later callers. */
  constructor(client: AsyncClient, store: Store, keys: Keys, onOutdated: (key: string) => void) {
    this.#client = client;
    this.#traits = traitsOf(client);
    this.#store = store;
    this.#keys = keys;
    this.#onOutdated = onOutdated;
  }

  get isActive(): boolean {
    return this.#traits.invalidations !== undefined && this.#traits.isStarting?.() === true;
  }

  /** Whether the store is empty. */
  get isCold(): boolean {
    return this.#traits.isColdStart?.() === true;
  }

  /** Whether waiting for the engine may lead to a hit, and sooner than a loader would finish. */
  get expectsHit(): boolean {
    return this.isActive && !this.isCold && !this.#traits.startup!.needsDownload;
  }

  /** All callers share one timeout, so that consecutive calls do not add up. */
  waitForEngine(timeoutMs: number): Promise<void> {
    return (this.#waiting ??= atMost(timeoutMs, this.#client.ping().catch(ignore)));
  }

  /** Returns a fresh value that is waiting to be stored. */
  find(key: string): Contents | undefined {
    const { value, fate, clears } = this.#pending.get(key) ?? {};
    if (!value || fate === "invalidated" || clears !== this.#traits.clears?.count) return undefined;
    const record = decode(value.text);
    return Date.now() < value.expiresAt - (record.stale ?? 0) ? { text: value.text, record, isFresh: true } : undefined;
  }

  /** Returns a promise if the key's value has yet to be stored. */
  whenStored(key: string): Promise<void> | undefined {
    return this.#pending.get(key)?.storing;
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

  /** Watchers run later, so that their loads follow the operation that caused them. */
  #notify(key: string): void {
    for (const watcher of this.#watchers) if (watcher.key === key) soon(watcher.check);
  }

  /** Invalidates keys in all tabs. `run` does that in the engine, and is not called before the first one has arrived. */
  async invalidate(target: Target, run: () => Promise<void>): Promise<void> {
    const log = this.#traits.invalidations;
    if (this.isActive) {
      if (!log!.record(this.#locate(target))) await this.#client.ping();
    } else if (log?.hasEngine === false) {
      // The next leader may never come. The command still has to follow the writes that are waiting for it.
      const isRecorded = log.record(this.#locate(target));
      if (isRecorded && target.pattern === undefined) run().catch(ignore);
      else await run();
    } else {
      log?.announce(this.#locate(target));
      await run();
    }
  }

  /** Invalidates the values that tabs have loaded without an engine, because the key is being written. */
  announceWrite(key: string): void {
    this.#traits.invalidations?.announce(this.#locate({ keys: [this.#keys.entry(key)] }));
  }

  #locate(target: Target): Invalidation {
    scopeOf(this.#client)?.throwIfAborted();
    const database = this.#client[SESSIONS]()?.source.database;
    if (database === undefined) throw new ClosedError("this client");
    return { ...target, database };
  }

  readonly #invalidated = ({ database, keys, pattern, replacesBefore }: Invalidation): void => {
    if (database !== this.#client[SESSIONS]()?.source.database) return;
    const names = new Set(keys);
    for (const [key, pending] of this.#pending) {
      const own = [this.#keys.entry(key), ...this.#keys.tags(pending.tagging.tags)];
      if (pattern !== this.#keys.pattern && !own.some((name) => names.has(name))) continue;
      if (replacesBefore === undefined) {
        pending.fate = "invalidated";
        this.#onOutdated(key);
        this.#notify(key);
      } else if (pending.isLoad && pending.beganAt < replacesBefore) pending.fate ??= "replaced";
    }
  };

  /** Caches a value, and resolves once the engine has it. */
  async write(key: string, entry: Entry | undefined, tagging: Tagging): Promise<void> {
    const lease = { key, lock: encode({ kind: "lock", body: WRITE_LOCK_BODY, id: crypto.randomUUID() }) };
    this.#outdate(key, undefined);
    const pending = this.#add(lease, tagging, false);
    this.#onOutdated(key);
    this.#notify(key);
    await this.#finish(pending, this.#store.claim(lease, tagging), entry);
  }

  /**
   * Queues the request for a lock. Call the returned function when the load has ended, with its entry if it has one.
   * Its promise settles when the entry was stored or discarded. `report` gets the failure of a download.
   */
  begin(
    lease: Lease,
    tagging: Tagging,
    report: (error: unknown) => void,
  ): (entry?: Entry, tagging?: Tagging) => Promise<void> {
    const store = this.#store;
    const pending = this.#add(lease, tagging, true);
    const claim = store.claim(lease, tagging).catch(async (error: unknown) => {
      if (!this.isActive) throw error;
      report(error);
      await this.#traits.startup!.started;
      if (!this.#isCurrent(pending)) return undefined;
      return store.claim(lease, tagging);
    });
    const holding = claim.then((found) => (found?.text === lease.lock ? store.hold(lease) : undefined), ignore);
    return (entry, finalTagging) => {
      void holding.then((stop) => stop?.());
      return this.#finish(pending, claim, entry, finalTagging);
    };
  }

  #finish(
    pending: Pending,
    claim: Promise<Claim | undefined>,
    entry: Entry | undefined,
    finalTagging?: Tagging,
  ): Promise<void> {
    const { key } = pending.lease;
    pending.value = entry && { text: entry.text, expiresAt: Date.now() + (entry.px ?? Infinity) };
    if (entry && this.find(key)) this.#notify(key);
    const storing = this.#commit(pending, claim, finalTagging);
    pending.storing = storing.catch(ignore).then(() => this.#remove(pending));
    return storing;
  }

  async #commit(pending: Pending, claim: Promise<Claim | undefined>, finalTagging: Tagging | undefined): Promise<void> {
    const store = this.#store;
    const { lease, tagging, isLoad, value } = pending;
    claim.catch(ignore);
    if (isLoad && value && this.#isCurrent(pending)) this.#outdate(lease.key, pending.beganAt);
    const found = await claim;
    if (!found) return;
    // A tab that has loaded the key since did so only because it could not see this write.
    if (!isLoad && this.#isCurrent(pending)) this.#outdate(lease.key, Date.now() + 1);
    let { text } = found;
    // The key holds an older value, or the lock of a caller that began earlier. A write insists.
    const mayTakeOver = () => !isLoad || (value !== undefined && text === found.text && !isWriteLock(text));
    for (
      let tries = 0;
      tries < MAX_TAKEOVERS && text !== lease.lock && this.#isCurrent(pending) && mayTakeOver();
      tries++
    )
      ({ text } = await store.claim(lease, tagging, text));
    if (text !== lease.lock) return;
    const px = value ? value.expiresAt - Date.now() : 0;
    const mayBeOutdated = isLoad && this.#traits.invalidations!.mayHaveMissed;
    if (px <= 0 || mayBeOutdated || !this.#isCurrent(pending)) return store.release(lease);
    const entry = {
      text: encode({ ...decode(value!.text), stamps: found.stamps }),
      px: px === Infinity ? undefined : px,
    };
    await store.commit(lease, entry, finalTagging).catch((error: unknown) => {
      void store.abandon(lease);
      throw error;
    });
  }

  #outdate(key: string, replacesBefore: number | undefined): void {
    const log = this.#traits.invalidations!;
    const invalidation = this.#locate({ keys: [this.#keys.entry(key)], replacesBefore });
    if (this.isActive && !this.isCold) log.record(invalidation);
    else log.announce(invalidation);
  }

  #isCurrent({ fate, clears }: Pending): boolean {
    return fate === undefined && clears === this.#traits.clears?.count;
  }

  #add(lease: Lease, tagging: Tagging, isLoad: boolean): Pending {
    const pending = { lease, tagging, isLoad, beganAt: Date.now(), clears: this.#traits.clears?.count };
    const previous = this.#pending.get(lease.key);
    if (previous) previous.fate ??= "replaced";
    this.#pending.set(lease.key, pending);
    this.#traits.invalidations!.listeners.add(this.#invalidated);
    return pending;
  }

  #remove(pending: Pending): void {
    if (this.#pending.get(pending.lease.key) === pending) this.#pending.delete(pending.lease.key);
    if (this.#pending.size === 0) this.#traits.invalidations!.listeners.delete(this.#invalidated);
  }
}
