// `cachelet/cache`: get or compute. What is slow is done once for all who ask, in this program and wherever else the database is shared.
//
// Three kinds of keys, below one prefix:
//   k:KEY    a value: a line of JSON with how long it may be stale, and its tags with their stamps; then the value's text
//   l:KEY    the lock of who loads the value now
//   t:TAG    a tag's stamp. A value whose tag has another stamp by now, or none, is over: so all values of a tag end at once
import { checkOptions, type OptionNames } from "../errors/options.js";
import { border } from "../database/requests.js";
import type { Cachelet, AsyncClient } from "../index.js";
import { literally, portableOf, remove } from "./below.js";
import { type Duration, milliseconds } from "./duration.js";

export type { Duration } from "./duration.js";

/** How a value is kept. */
export interface EntryOptions<T = unknown> {
  /** How long a value is good; by default until it is deleted or evicted. May depend on the value; 0 keeps nothing. */
  ttl?: Duration | ((value: T) => Duration);
  /** How long after that it is still given out, while it is loaded anew. */
  stale?: Duration;
  /** Shortens each `ttl` by chance, by up to this part of it: with 0.1, values that came together end within a tenth of it. */
  jitter?: number;
  /** What `deleteByTag` finds it by. */
  tags?: readonly string[];
}

/** What a cache is made with. The options of values are those that a single call leaves out. */
export interface CacheOptions extends EntryOptions {
  /** What its keys begin with; `cache:` by default. */
  prefix?: string;
  /** Makes a text of a value; `JSON.stringify` by default. */
  serialize?: (value: unknown) => string;
  /** Makes the value again; `JSON.parse` by default. */
  deserialize?: (text: string) => unknown;
  /** After so long another may load what a program that died was loading; 10 seconds by default. */
  lockTtl?: Duration;
  /** A load that takes longer fails, and another may begin; 30 seconds by default. */
  loadTimeout?: Duration;
  /** How long to wait for the database before `wrap` calls the loader instead. Default: 2 seconds. 0 disables it. */
  timeout?: Duration;
  /** Told of errors that callers do not see: of the database, without which values are loaded each time, and of loads in the background. */
  onError?: (error: unknown, key: string) => void;
  /** Takes loads in the background, where a program ends before them: `ctx.waitUntil` of a Worker's handler. */
  waitUntil?: (load: Promise<unknown>) => void;
}

const ENTRY_OPTIONS: OptionNames<EntryOptions> = { ttl: 1, stale: 1, jitter: 1, tags: 1 };

const CACHE_OPTIONS: OptionNames<CacheOptions> = {
  ...ENTRY_OPTIONS,
  prefix: 1,
  serialize: 1,
  deserialize: 1,
  lockTtl: 1,
  loadTimeout: 1,
  timeout: 1,
  onError: 1,
  waitUntil: 1,
};

/** What came of the calls of `wrap`. */
export interface CacheStats {
  /** Calls that found a good value. */
  hits: number;
  /** Calls that were given a stale one. */
  stale: number;
  /** Calls that had to wait for a load. */
  misses: number;
  /** Loads that were begun here. */
  loads: number;
  /** Loads that failed, and errors of the database. */
  errors: number;
}

/** A value that was found. */
interface Found {
  value: unknown;
  isFresh: boolean;
}

type Kind = "hits" | "stale" | "misses";

/** A call of `wrap` that others join: where they may wait for it, which requests of a Worker can do only for their own. */
interface Call {
  outcome: Promise<[value: unknown, kind: Kind]>;
  isHere: () => boolean;
}

/** The longest that a timer waits, in milliseconds. */
const LONGEST = 0x7fffffff;

/** A cache in a database. */
export class Cache {
  readonly #db: AsyncClient;
  readonly #options: CacheOptions;
  readonly #prefix: string;
  readonly #lockTtl: number;
  readonly #loadTimeout: number;
  readonly #calls = new Map<string, Call>();
  readonly #stats: CacheStats = { hits: 0, stale: 0, misses: 0, loads: 0, errors: 0 };

  /** Caches are made by {@link createCache}. */
  constructor(db: Cachelet | AsyncClient, options: CacheOptions) {
    this.#db = portableOf(db);
    this.#options = options;
    this.#prefix = options.prefix ?? "cache:";
    this.#lockTtl = Math.min(milliseconds(options.lockTtl ?? "10s", "lockTtl"), LONGEST);
    this.#loadTimeout = Math.min(milliseconds(options.loadTimeout ?? "30s", "loadTimeout"), LONGEST);
    check(options);
  }

  /** What came of all calls of `wrap` so far, in this program. */
  get stats(): CacheStats {
    return { ...this.#stats };
  }

  /**
   * The value of a key; where there is none, what `load` gives, which is kept. All who ask meanwhile wait for that one load, also in other
   * programs that share the database. An error goes to those who wait, and is not kept; neither is `undefined`. Callers of one load are
   * given the same object.
   */
  async wrap<T>(key: string, load: () => T | Promise<T>, options: EntryOptions<T> | Duration = {}): Promise<T> {
    let call = this.#calls.get(key);
    if (!call?.isHere()) {
      const given = this.#given("wrap", options as EntryOptions | Duration);
      const own: Call = { outcome: this.#wrap(key, load, given), isHere: border() };
      const end = () => void (this.#calls.get(key) === own && this.#calls.delete(key));
      own.outcome.then(end, end);
      this.#calls.set(key, (call = own));
    }
    try {
      const [value, kind] = await call.outcome;
      this.#stats[kind]++;
      return value as T;
    } catch (error) {
      this.#stats.misses++;
      throw error;
    }
  }

  /** The value of a key, also a stale one; `undefined` where there is none. */
  async get<T = unknown>(key: string): Promise<T | undefined> {
    return (await this.#read(key, []))?.value as T | undefined;
  }

  /** Keeps a value, in the place of what is being loaded for the key, too. */
  async set<T>(key: string, value: T, options: EntryOptions<T> | Duration = {}): Promise<void> {
    const given = settled(this.#given("set", options as EntryOptions | Duration), value);
    await this.#write(key, value, given, await this.#stamps(given));
  }

  /**
   * `set` for a value that is made from now on: answers what keeps it, once it is there. A tag that is ended meanwhile ends it, too, so that
   * nothing is kept that was read before a change.
   */
  async begin<T>(key: string, options: EntryOptions<T> | Duration = {}): Promise<(value: T) => Promise<void>> {
    const given = this.#given("begin", options as EntryOptions | Duration);
    const stamps = await this.#stamps(given);
    return async (value) => {
      const known = settled(given, value);
      // Now it is known how long the tags have to last.
      if (known !== given) await this.#stamps(known);
      await this.#write(key, value, known, stamps);
    };
  }

  async #write(key: string, value: unknown, options: Settled, stamps: Stamps): Promise<void> {
    const text = this.#text(value, options, stamps);
    const writing = this.#db.multi().del(`${this.#prefix}l:${key}`);
    await (
      text ? writing.set(`${this.#prefix}k:${key}`, text.text, text.expiry) : writing.del(`${this.#prefix}k:${key}`)
    ).exec();
    // Whoever asks from now on is not to be given what was asked for before.
    this.#calls.delete(key);
  }

  /** Removes values; what is being loaded for these keys is not kept either. */
  async delete(...keys: string[]): Promise<void> {
    if (keys.length > 0)
      await this.#db.del(keys.flatMap((key) => [`${this.#prefix}k:${key}`, `${this.#prefix}l:${key}`]));
    for (const key of keys) this.#calls.delete(key);
  }

  /** Ends all values that have one of these tags, however many there are, and what is being loaded with them. */
  async deleteByTag(...tags: string[]): Promise<void> {
    if (tags.length === 0) return;
    await this.#db.del(tags.map((tag) => `${this.#prefix}t:${tag}`));
    this.#calls.clear();
  }

  /** Removes all values of this cache: it looks at every key of the database. */
  async clear(): Promise<void> {
    // Locks first: a load without its lock keeps nothing.
    await remove(this.#db, `${literally(this.#prefix)}l:*`);
    await remove(this.#db, `${literally(this.#prefix)}[kt]:*`);
    this.#calls.clear();
  }

  /** The options of a call, which may give a ttl alone, with those of the cache. */
  #given(caller: string, options: EntryOptions | Duration): EntryOptions {
    const own = typeof options === "object" ? options : { ttl: options };
    checkOptions(caller, own, ENTRY_OPTIONS);
    const given = { ...this.#options, ...own };
    if (own.ttl === undefined && this.#options.ttl !== undefined) given.ttl = this.#options.ttl;
    check(given);
    return given;
  }

  async #wrap(key: string, load: () => unknown, options: EntryOptions): Promise<[unknown, Kind]> {
    let found: Found | undefined;
    try {
      found = await this.#read(key, options.tags ?? [], options.stale !== undefined);
      if (found) {
        if (!found.isFresh) this.#reload(key, load, options);
        return [found.value, found.isFresh ? "hits" : "stale"];
      }
    } catch (error) {
      this.#failed(error, key);
    }
    return [await this.#load(key, load, options), "misses"];
  }

  /** Loads a stale value in the background, unless somebody does. */
  #reload(key: string, load: () => unknown, options: EntryOptions): void {
    const reload = this.#load(key, load, options, true).catch((error: unknown) => this.#failed(error, key));
    this.#options.waitUntil?.(reload);
  }

  /** Loads a value and keeps it, or waits for who does that already. With `isSpare` that one is left to it. */
  async #load(key: string, load: () => unknown, options: EntryOptions, isSpare = false): Promise<unknown> {
    const lock = `${this.#prefix}l:${key}`;
    const token = crypto.randomUUID();
    let stamps: Stamps | undefined;
    try {
      for (
        let pause = 2;
        (await this.#db.set(lock, token, { nx: true, px: this.#lockTtl })) === null;
        pause = Math.min(2 * pause, 100)
      ) {
        if (isSpare) return undefined;
        await new Promise((wake) => setTimeout(wake, pause));
        const found = await this.#read(key, options.tags ?? [], false, true);
        if (found) return found.value;
      }
      // Another may have been done since this one looked.
      const found = await this.#read(key, options.tags ?? [], options.stale !== undefined, true);
      if (found?.isFresh) {
        await this.#free(lock, token);
        return found.value;
      }
      // Before the load: what a tag ends meanwhile is over when it comes.
      stamps = await this.#stamps(options);
    } catch (error) {
      // Without its database a cache keeps nothing, and goes on.
      this.#failed(error, key);
      await this.#free(lock, token);
    }
    const beat =
      stamps &&
      setInterval(
        () => void this.#owned(lock, token, (multi) => multi.pexpire(lock, this.#lockTtl)).catch(() => {}),
        this.#lockTtl / 3,
      );
    try {
      this.#stats.loads++;
      const value = await this.#inTime(key, load);
      clearInterval(beat);
      if (stamps) await this.#keep(key, lock, token, value, options, stamps);
      return value;
    } catch (error) {
      clearInterval(beat);
      if (stamps) await this.#free(lock, token);
      throw error;
    }
  }

  /** What a load gives, or an error when it takes too long. */
  async #inTime(key: string, load: () => unknown): Promise<unknown> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise((_, fail) => {
      const error = () =>
        new DOMException(
          `loading ${JSON.stringify(key)} exceeded loadTimeout (${this.#loadTimeout} ms)`,
          "TimeoutError",
        );
      timer = setTimeout(() => fail(error()), this.#loadTimeout);
    });
    try {
      return await Promise.race([load(), late]);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Keeps what was loaded, unless the key was written or deleted meanwhile; frees the lock. */
  async #keep(
    key: string,
    lock: string,
    token: string,
    value: unknown,
    options: EntryOptions,
    stamps: Stamps,
  ): Promise<void> {
    try {
      const name = `${this.#prefix}k:${key}`;
      const known = settled(options, value);
      const text = this.#text(value, known, stamps);
      // Now it is known how long the tags have to last.
      if (text && known !== options) await this.#stamps(known);
      // Where nothing is to be kept, a stale value is over, too.
      await this.#owned(lock, token, (multi) =>
        (text ? multi.set(name, text.text, text.expiry) : multi.del(name)).del(lock),
      );
    } catch (error) {
      this.#failed(error, key);
      await this.#free(lock, token);
    }
  }

  /** Frees a lock if it is ours; without the database it ends by itself. */
  async #free(lock: string, token: string): Promise<void> {
    await this.#owned(lock, token, (multi) => multi.del(lock)).catch(() => {});
  }

  /** Does something while a lock is ours. */
  async #owned(
    lock: string,
    token: string,
    write: (multi: ReturnType<AsyncClient["multi"]>) => { exec(): Promise<unknown> },
  ): Promise<void> {
    await this.#db.transaction(lock, async (client, multi) =>
      (await client.get(lock)) === token ? write(multi as ReturnType<AsyncClient["multi"]>) : null,
    );
  }

  /** The value of a key, unless one of its tags has ended. `tags` are those that it is expected to have: they are read in the same trip. */
  async #read(key: string, tags: readonly string[], mayBeStale = false, isAgain = false): Promise<Found | undefined> {
    const name = `${this.#prefix}k:${key}`;
    const stampsOf = (tags: readonly string[]) => tags.map((tag) => `${this.#prefix}t:${tag}`);
    const [left, [entry, ...stamps]] = await Promise.all([
      mayBeStale ? this.#db.pttl(name) : undefined,
      tags.length > 0 ? this.#db.mget(name, ...stampsOf(tags)) : this.#db.get(name).then((value) => [value]),
    ]);
    if (typeof entry !== "string") return undefined;
    const end = entry.indexOf("\n");
    let value: unknown;
    let stale: number;
    let own: Stamps;
    let names: string[];
    try {
      value = (this.#options.deserialize ?? JSON.parse)(entry.slice(end + 1));
      if (end === 0) return { value, isFresh: true };
      [stale, own] = JSON.parse(entry.slice(0, end)) as [number, Stamps];
      names = Object.keys(own);
    } catch (error) {
      // What cannot be read is as good as none: it is loaded anew.
      if (!isAgain) this.#failed(error, key);
      return undefined;
    }
    const isExpected = names.every((tag) => tags.includes(tag));
    const now = isExpected ? names.map((tag) => stamps[tags.indexOf(tag)]) : await this.#db.mget(stampsOf(names));
    const remaining = stale === 0 ? 1 : (left ?? (await this.#db.pttl(name)));
    if (names.some((tag, at) => own[tag] !== now[at])) return undefined;
    return { value, isFresh: remaining < 0 || remaining > stale };
  }

  /** The stamps of a value's tags, which begin where there are none. They last for as long as the value. */
  async #stamps({ tags = [], ttl, stale = 0 }: EntryOptions): Promise<Stamps> {
    if (tags.length === 0) return {};
    const fresh = crypto.randomUUID().slice(0, 13);
    // What depends on the value is not known yet: until then they last for as long as the load may.
    const good = typeof ttl === "function" ? this.#loadTimeout : milliseconds(ttl ?? Infinity, "ttl");
    const life = good + milliseconds(stale, "stale");
    // A moment longer, so that no value is over a little too early.
    const px = life === Infinity ? undefined : life + 2 * this.#lockTtl;
    const pipeline = this.#db.pipeline();
    for (const tag of tags) {
      const name = `${this.#prefix}t:${tag}`;
      pipeline.call("SET", name, fresh, "NX", "GET", ...(px === undefined ? [] : ["PX", px]));
      if (px === undefined) pipeline.call("PERSIST", name);
      else pipeline.call("PEXPIRE", name, px, "GT");
    }
    const replies = (await pipeline.exec()) as unknown[];
    return Object.fromEntries(tags.map((tag, at) => [tag, (replies[2 * at] as string | null) ?? fresh]));
  }

  /** What is kept of a value, and for how long; nothing for what is not to be kept. */
  #text(
    value: unknown,
    { ttl, stale = 0, jitter = 0 }: Settled,
    stamps: Stamps,
  ): { text: string; expiry: { px?: number } } | undefined {
    const good = milliseconds(ttl ?? Infinity, "ttl");
    if (value === undefined || good === 0) return undefined;
    const extra = good === Infinity ? 0 : milliseconds(stale, "stale");
    const life = Math.max(Math.round(good * (1 - jitter * Math.random())), 1) + extra;
    const kept = (this.#options.serialize ?? JSON.stringify)(value) as string | undefined;
    // JSON has no functions.
    if (kept === undefined) return undefined;
    const head = extra === 0 && Object.keys(stamps).length === 0 ? "" : JSON.stringify([extra, stamps]);
    return { text: `${head}\n${kept}`, expiry: life < Number.MAX_SAFE_INTEGER / 4 ? { px: life } : {} };
  }

  #failed(error: unknown, key: string): void {
    this.#stats.errors++;
    this.#options.onError?.(error, key);
  }
}

/** Tags with their stamps. */
type Stamps = Record<string, string>;

/** Options whose ttl is known. */
type Settled = Omit<EntryOptions, "ttl"> & { ttl?: Duration | undefined };

/** The options for a value, of which its ttl may depend; the same object where it does not. */
function settled(options: EntryOptions, value: unknown): Settled {
  return typeof options.ttl === "function" ? { ...options, ttl: options.ttl(value) } : (options as Settled);
}

/** Throws for options that mean nothing, before anything is done with them. */
function check({ ttl, stale, jitter }: EntryOptions): void {
  if (ttl !== undefined && typeof ttl !== "function") milliseconds(ttl, "ttl");
  if (stale !== undefined && milliseconds(stale, "stale") === Infinity)
    throw new RangeError("stale must be finite. Omit ttl to cache forever");
  if (jitter !== undefined && !(jitter >= 0 && jitter <= 1))
    throw new RangeError(`jitter must be a fraction of ttl between 0 and 1, got ${jitter}`);
}

/**
 * Makes a cache in a database: one of this program, or a client of one elsewhere. Caches of the same prefix share their values.
 *
 * ```js
 * const cache = createCache(db, { ttl: "5m", stale: "1h" });
 * const user = await cache.wrap(`user:${id}`, () => fetchUser(id), { tags: ["users"] });
 * ```
 */
export function createCache(db: Cachelet | AsyncClient, options: CacheOptions = {}): Cache {
  checkOptions("createCache", options, CACHE_OPTIONS);
  return new Cache(db, options);
}
