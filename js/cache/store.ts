// The requests that read and write a cache. keys.ts describes its keys, and record.ts their contents.
import type { AsyncClient } from "../index.js";
import type { Reply } from "../resp/codec.js";
import { matching } from "./below.js";
import { type Keys, VERSION_TTL_MS } from "./keys.js";
import { type CacheRecord, decode, type Stamps } from "./record.js";
import { checked, type Command, expiry, isErrorReply, Requests, type Step } from "./requests.js";

/** Keys per DEL command. */
const PAGE_SIZE = 1000;

/** Clients whose last attempt to take a lock was refused, as by a read-only replica. They read before they try again. */
const refused = new WeakSet<AsyncClient>();

/** What a caller expects of an entry. If it is right, one round trip suffices. */
export interface Hints {
  tags?: readonly string[] | undefined;
  stale?: unknown;
  /** Whether a stale value is as good as a fresh one. */
  ignoresAge?: boolean;
}

/** An encoded value with its time to live. */
export interface Entry {
  text: string;
  px: number | undefined;
}

/** Tags, and how long they must last in milliseconds. */
export interface Tagging {
  tags: readonly string[];
  px: number | undefined;
}

/** The right to replace the contents of a key. */
export interface Lease {
  key: string;
  /** The lock's contents. */
  lock: string;
  /** When refreshing, the stale entry. Otherwise the key holds the lock. */
  stale?: string | undefined;
}

/** The outcome of an attempt to take a lock. `text` is what the key then holds. */
export interface Claim {
  text: string;
  stamps: Stamps;
}

/** Work that is added to a read. */
export interface Extras {
  /** Takes the lock if the key holds `expected`, or is missing if that is null. */
  claim?: { lock: string; expected: string | null } | undefined;
  tagging?: Tagging | undefined;
  /** Asks the next load to leave its outcome, for so many milliseconds. */
  awaitsOutcome?: number | undefined;
  readsOutcome?: boolean;
}

/** What a key holds. */
export interface Contents {
  text: string | null;
  /** Missing if the key is empty, invalidated or corrupt. */
  record?: CacheRecord | undefined;
  isFresh?: boolean;
  /** Why `text` cannot be decoded. */
  corruption?: unknown;
  /** The error of a write among the extras, as from a full or read-only database. */
  refusal?: Error | undefined;
  stamps?: Stamps | undefined;
  outcome?: CacheRecord | undefined;
}

export class Store {
  readonly #requests: Requests;
  readonly #keys: Keys;
  readonly #lockTtl: number;

  constructor(client: AsyncClient, keys: Keys, lockTtlMs: number, timeoutMs: number) {
    this.#requests = new Requests(client, timeoutMs);
    this.#keys = keys;
    this.#lockTtl = lockTtlMs;
  }

  #lockKey({ key, stale }: Lease): string {
    return stale === undefined ? this.#keys.entry(key) : this.#keys.refreshLock(key);
  }

  /** The keys that decide whether an entry is valid: its own, and those of its tags with the stamps that it expects. */
  keysOf(key: string, stamps: Stamps = {}): { entry: string; tags: Map<string, string> } {
    const names = this.#keys.tags(Object.keys(stamps));
    return {
      entry: this.#keys.entry(key),
      tags: new Map(Object.values(stamps).map((stamp, at) => [names[at]!, stamp])),
    };
  }

  /** Whether a plain read should be tried before a request that also takes the lock. */
  readsFirst(key: string, { tags }: Hints): boolean {
    const { client, traits } = this.#requests;
    if (traits.reads !== undefined || traits.readCache || refused.has(client)) return true;
    return !tags?.length && traits.isCached?.(this.#keys.entry(key)) === true;
  }

  async read(key: string, hints: Hints, extras?: Extras): Promise<Contents> {
    const requests = this.#requests;
    const name = this.#keys.entry(key);
    // The time to live of a key that never expires.
    const assumedTtl = hints.ignoresAge ? -1 : undefined;
    if (!extras && requests.traits.reads === "in-process") {
      const text = await requests.client.get(name);
      return text === null ? { text } : this.#examine(name, text, undefined, assumedTtl);
    }
    if (!extras && requests.traits.readCache) return this.#readCached(name, hints);
    const { tags = [] } = hints;
    const { claim, tagging, awaitsOutcome, readsOutcome } = extras ?? {};
    const outcomeKey = readsOutcome ? this.#keys.outcome(key) : "";
    const writes: Step[] = tagging ? this.#stampCommands(tagging) : [];
    if (claim?.expected === null) writes.push(["SET", name, claim.lock, "NX", "PX", this.#lockTtl]);
    else if (claim) writes.push({ key: name, expected: claim.expected, value: claim.lock, px: this.#lockTtl });
    if (awaitsOutcome)
      writes.push(["SET", outcomeKey, "", "NX", "PX", awaitsOutcome], ["PEXPIRE", outcomeKey, awaitsOutcome]);
    else if (readsOutcome && requests.traits.readsLag) writes.push(emptyWrite(name));
    // PTTL comes first, because it removes the key from the client-side cache.
    const readsTtl = extras !== undefined || hints.stale !== undefined;
    const reads: Command[] = readsTtl ? [["PTTL", name]] : [];
    reads.push(["GET", name]);
    if (readsOutcome) reads.push(["GET", outcomeKey]);
    if (tags.length > 0) reads.push(["MGET", ...this.#keys.tags(tags)]);

    const isCacheable = tags.length === 0 && !readsOutcome && !claim?.expected;
    const replies = await requests.send([...writes, ...reads], { isCacheable });
    const results = checked(replies.splice(writes.length));
    const pttl = readsTtl ? (results.shift() as number) : assumedTtl;
    const text = results.shift() as string | null;
    const outcome = (readsOutcome && results.shift()) as string | null | false;
    const found = (tags.length > 0 ? results.shift() : []) as Reply[];
    const known = new Map(tags.map((tag, at) => [tag, found[at]!]));
    const contents = text === null ? { text } : await this.#examine(name, text, known, pttl);
    contents.refusal = replies.find(isErrorReply);
    if (contents.refusal) refused.add(requests.client);
    else if (claim) refused.delete(requests.client);
    if (tagging && !contents.refusal) contents.stamps = stampsFrom(tagging, writes, replies);
    if (outcome) contents.outcome = (await this.#examine(outcomeKey, outcome, known)).record;
    return contents;
  }

  /** Reads a key, its time to live and its tags as one entry of the read cache. */
  async #readCached(name: string, { tags = [], ignoresAge }: Hints, mayRepeat = true): Promise<Contents> {
    const requests = this.#requests;
    const reads: Command[] = [
      ["PTTL", name],
      ["GET", name],
    ];
    if (tags.length > 0) reads.push(["MGET", ...this.#keys.tags(tags)]);
    const [pttl, text, found] = checked(await requests.readCached(reads)) as [number, string | null, Reply[]];
    const known = new Map(tags.map((tag, at) => [tag, found[at]!]));
    const stamped = mayRepeat && text !== null ? tagsOf(text) : [];
    if (stamped.some((tag) => !known.has(tag))) return this.#readCached(name, { tags: stamped, ignoresAge }, false);
    const contents: Contents =
      text === null ? { text } : await this.#examine(name, text, known, ignoresAge ? -1 : pttl);
    // Anything but a fresh value is about to be replaced, possibly by another isolate.
    if (!contents.isFresh || contents.record!.kind === "lock") requests.traits.readCache!().invalidate(name);
    return contents;
  }

  /** Decodes and validates a record. Its tags and its time to live are fetched if they are not known. */
  async #examine(name: string, text: string, known?: Map<string, Reply>, pttl?: number): Promise<Contents> {
    let record: CacheRecord;
    try {
      record = decode(text);
    } catch (corruption) {
      return { text, corruption };
    }
    const { stale = 0, stamps } = record;
    if (!stamps && stale === 0) return { text, record, isFresh: true };
    const tags = Object.keys(stamps ?? {});
    let current = tags.map((tag) => known?.get(tag));
    if (current.includes(undefined) || (stale > 0 && pttl === undefined)) {
      const { client, traits } = this.#requests;
      const commands: Command[] = tags.length > 0 ? [["MGET", ...this.#keys.tags(tags)]] : [];
      if (stale > 0) commands.push(["PTTL", name]);
      const replies = await (traits.reads === "in-process"
        ? Promise.all(commands.map((command) => client.call(...command)))
        : this.#requests.send(commands).then(checked));
      if (tags.length > 0) current = replies.shift() as Reply[];
      pttl = replies.shift() as number;
    }
    const isInvalid = () => tags.some((tag, at) => stamps![tag] !== current[at]);
    if (this.#requests.traits.readsLag && isInvalid()) {
      // The entry may be newer than this client's view of a tag in another shard.
      const names = this.#keys.tags(tags);
      const replies = await this.#requests.send([...names.map(emptyWrite), ["MGET", ...names]]);
      current = checked(replies.slice(-1))[0] as Reply[];
    }
    if (isInvalid()) return { text };
    return { text, record, isFresh: stale === 0 || pttl === -1 || pttl! > stale };
  }

  /** Creates the stamps that are missing, extends their lifetime, and returns them all. */
  async stamp(tagging: Tagging, isRequired = false): Promise<Stamps> {
    if (tagging.tags.length === 0) return {};
    const commands = this.#stampCommands(tagging);
    return stampsFrom(tagging, commands, checked(await this.#requests.send(commands, { isRequired })));
  }

  #stampCommands(tagging: Tagging): Command[] {
    if (tagging.tags.length === 0) return [];
    const stamp = crypto.randomUUID().slice(0, 13);
    const create = (name: string): Command => ["SET", name, stamp, "NX", "GET", ...expiry(tagging.px)];
    return [...this.#keys.tags(tagging.tags).map(create), ...this.#extendCommands(tagging)];
  }

  #extendCommands(tagging: Tagging | undefined): Command[] {
    if (!tagging) return [];
    const { tags, px } = tagging;
    return this.#keys.tags(tags).map((name) => (px === undefined ? ["PERSIST", name] : ["PEXPIRE", name, px, "GT"]));
  }

  /** Takes the lock for refreshing a stale entry. Returns the stamps, or undefined if no refresh is needed. */
  async beginRefresh(lease: Lease, tagging: Tagging): Promise<Stamps | undefined> {
    const name = this.#lockKey(lease);
    const take: Command = ["SET", name, lease.lock, "NX", "PX", this.#lockTtl];
    const [, holder] = checked(await this.#requests.send([take, ["GET", name]]));
    if (holder !== lease.lock) return undefined;
    const commands = [...this.#stampCommands(tagging), ["GET", this.#keys.entry(lease.key)] as const];
    const replies = checked(await this.#requests.send(commands));
    if (replies.at(-1) === lease.stale) return stampsFrom(tagging, commands, replies);
    await this.release(lease);
    return undefined;
  }

  /** Takes the lock if the key is empty or holds `previous`. */
  async claim({ key, lock }: Lease, tagging: Tagging, previous?: string): Promise<Claim> {
    const name = this.#keys.entry(key);
    const steps: Step[] = this.#stampCommands(tagging);
    if (previous) steps.push({ key: name, expected: previous });
    steps.push(["SET", name, lock, "NX", "GET", "PX", this.#lockTtl]);
    // A repetition would run after invalidations that were requested later.
    const replies = checked(await this.#requests.send(steps, { isOnce: true }));
    return { text: (replies.at(-1) as string | null) ?? lock, stamps: stampsFrom(tagging, steps, replies) };
  }

  /** Keeps a lock from expiring, until the returned function is called. If this fails, the loaded value is not stored. */
  hold(lease: Lease): () => void {
    const swap = { key: this.#lockKey(lease), expected: lease.lock, value: lease.lock, px: this.#lockTtl };
    const renewal = setInterval(() => void this.#requests.unguarded([swap]).catch(() => {}), this.#lockTtl / 3);
    // The page's next visit, or another tab, would otherwise wait for the lock to expire.
    const page = globalThis.document?.defaultView;
    const abandon = () => void this.abandon(lease);
    page?.addEventListener("pagehide", abandon);
    return () => {
      clearInterval(renewal);
      page?.removeEventListener("pagehide", abandon);
    };
  }

  /** Stores a loaded value unless the key has changed, and releases the lock. Without `entry`, it deletes the key. */
  async commit(lease: Lease, entry: Entry | undefined, tagging: Tagging | undefined): Promise<void> {
    const { key, lock, stale } = lease;
    const write = { key: this.#keys.entry(key), expected: stale ?? lock, value: entry?.text, px: entry?.px };
    const cleanUp = stale === undefined ? [["DEL", this.#keys.outcome(key)] as const] : this.#releaseSteps(lease);
    checked(await this.#requests.send([...this.#extendCommands(tagging), write, ...cleanUp, ...this.#retire(key)]));
  }

  /** An entry from before the cache had a version must not stay forever either. */
  #retire(key: string): Command[] {
    return this.#keys.isVersioned ? [["PEXPIRE", this.#keys.unversioned(key), VERSION_TTL_MS, "NX"]] : [];
  }

  /** Releases a lock without storing a value. `outcome` is written only if a caller is waiting for it. */
  async release(lease: Lease, outcome?: string): Promise<void> {
    checked((await this.#requests.send(this.#releaseSteps(lease, outcome), { isRequired: true })).slice(-1));
  }

  /** The same for a caller that does not wait, because the database has just timed out. Never rejects. */
  async abandon(lease: Lease): Promise<void> {
    await this.#requests.unguarded(this.#releaseSteps(lease)).catch(() => {});
  }

  #releaseSteps(lease: Lease, outcome?: string): Step[] {
    const release = { key: this.#lockKey(lease), expected: lease.lock };
    if (outcome === undefined || lease.stale !== undefined) return [release];
    return [["SET", this.#keys.outcome(lease.key), outcome, "XX", "KEEPTTL"], release];
  }

  /** Replaces or deletes an entry unconditionally. */
  async write(key: string, entry: Entry | undefined, tagging?: Tagging): Promise<void> {
    const name = this.#keys.entry(key);
    const steps: Command[] = [
      ...this.#extendCommands(tagging),
      ["DEL", this.#keys.refreshLock(key)],
      entry ? ["SET", name, entry.text, ...expiry(entry.px)] : ["DEL", name],
      ...this.#retire(key),
    ];
    checked(await this.#requests.send(steps, { isRequired: true, isOnce: true }));
  }

  delete(keys: readonly string[]): Promise<void> {
    return this.#remove(this.#keys.toDelete(keys));
  }

  deleteTags(tags: readonly string[]): Promise<void> {
    return this.#remove(this.#keys.tags(tags));
  }

  async #remove(names: readonly string[]): Promise<void> {
    const commands: Command[] = [];
    for (let at = 0; at < names.length; at += PAGE_SIZE) commands.push(["DEL", ...names.slice(at, at + PAGE_SIZE)]);
    if (commands.length > 0) checked(await this.#requests.send(commands, { isRequired: true }));
  }

  async clear(): Promise<void> {
    for await (const names of matching(this.#requests.client, this.#keys.pattern)) await this.#remove(names);
  }
}

/** A write that changes nothing. The reads of that key in the same request are then up to date. */
const emptyWrite = (name: string): Command => ["PEXPIRE", name, 1, "GT"];

/** The tags of an encoded record. A corrupt one has none. */
function tagsOf(text: string): string[] {
  try {
    return Object.keys(decode(text).stamps ?? {});
  } catch {
    return [];
  }
}

/** Reads the stamps from a request that begins with the tags' SET commands. */
function stampsFrom({ tags }: Tagging, steps: readonly Step[], replies: readonly Reply[]): Stamps {
  return Object.fromEntries(tags.map((tag, at) => [tag, (replies[at] ?? (steps[at] as Command)[2]) as string]));
}
