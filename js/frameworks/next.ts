// `cachelet/next`: cache handlers for Next.js, so that all instances of a site share what one has rendered, and its tags.
//
// Keys, below one prefix:
//   BUILD:KEY   a rendered page or route, which belongs to the build whose scripts it names
//   data:KEY    what outlives a build: fetched data, images, and results of "use cache", whose keys have the build in them
//   tag:TAG     a hash with when the tag was last revalidated: `dead` at once, `stale` with a last use until `until`
import { deserialize, serialize } from "node:v8";
import { checkOptions, type OptionNames } from "../errors/options.js";
import { portableOf } from "../cache/below.js";
import { type Duration, milliseconds } from "../cache/duration.js";
import type { Cachelet, AsyncClient } from "../index.js";

export type { Duration } from "../cache/duration.js";

/** A database, or what opens it when it is first needed: `next build` loads handlers, too. */
export type Database = Cachelet | AsyncClient | (() => Cachelet | AsyncClient | Promise<Cachelet | AsyncClient>);

/** How a site's cache is kept. */
export interface NextCacheOptions {
  /** What its keys begin with; `next:` by default. Sites that share a database have one each. */
  prefix?: string;
  /** After so long goes what says nothing shorter; 30 days by default. */
  ttl?: Duration;
  /** After so long without an answer the database is left alone, and the page is rendered; 2 seconds by default. */
  timeout?: Duration;
  /** Told of errors of the database, without which pages are rendered each time. */
  onError?: (error: unknown) => void;
}

const NEXT_OPTIONS: OptionNames<NextCacheOptions> = { prefix: 1, ttl: 1, timeout: 1, onError: 1 };

/** How long a response is good, in seconds. */
interface CacheControl {
  revalidate: number | false;
  expire?: number | undefined;
}

/** What of Next's values matters here. */
interface Value {
  kind: string;
  headers?: Record<string, unknown>;
  tags?: string[];
}

/** What Next says beside a value, or asks one by. */
interface About {
  kind?: string;
  fetchCache?: boolean;
  tags?: string[];
  softTags?: string[];
  cacheControl?: CacheControl;
}

/** A value as it is kept, and as Next is given it. */
interface Found {
  lastModified: number;
  value: Value | null;
  cacheControl?: CacheControl | undefined;
}

/** What Next makes an instance with, for each request. */
interface Site {
  fs?: { readFileSync(path: string, encoding: "utf8"): string };
  serverDistDir?: string;
}

/** An entry of "use cache"; times are in seconds, but for when it was made. */
interface Entry {
  value: ReadableStream<Uint8Array>;
  tags: string[];
  stale: number;
  timestamp: number;
  expire: number;
  revalidate: number;
}

/** What `revalidateTag` has a second argument for: values stay in use while they are made anew. */
interface Durations {
  expire?: number;
}

/** What Next asks for responses, fetched data and images. */
export interface ResponseHandler {
  get(key: string, about?: About): Promise<Found | null>;
  set(key: string, value: Value | null, about?: About): Promise<void>;
  revalidateTag(tags: string | string[], durations?: Durations): Promise<void>;
  resetRequestCache(): void;
}

/** The database with what is common to both handlers. */
class Store {
  readonly #database: Database;
  readonly #options: NextCacheOptions;
  readonly #prefix: string;
  readonly #ttl: number;
  readonly #timeout: number;
  #opened: Promise<AsyncClient> | undefined;

  constructor(database: Database, options: NextCacheOptions) {
    this.#database = database;
    this.#options = options;
    this.#prefix = options.prefix ?? "next:";
    this.#ttl = milliseconds(options.ttl ?? "30d", "ttl");
    this.#timeout = milliseconds(options.timeout ?? "2s", "timeout");
    if (this.#ttl === Infinity || this.#ttl === 0)
      throw new RangeError(`ttl must be finite and greater than 0 so that unused entries expire, got ${this.#ttl}`);
  }

  #open(): Promise<AsyncClient> {
    if (this.#opened) return this.#opened;
    const opening = (async () =>
      portableOf(await (typeof this.#database === "function" ? this.#database() : this.#database)))();
    this.#opened = opening;
    // The next one tries again.
    opening.catch(() => (this.#opened = undefined));
    return opening;
  }

  /** Does something with the database, if it answers in time. */
  async ask<T>(work: (db: AsyncClient) => Promise<T>): Promise<T> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, fail) => {
      timer = setTimeout(
        () => fail(new DOMException(`the database did not respond within ${this.#timeout} ms`, "TimeoutError")),
        Math.min(this.#timeout, 0x7fffffff),
      );
    });
    try {
      return await Promise.race([this.#open().then(work), late]);
    } finally {
      clearTimeout(timer);
    }
  }

  /** The same, where a site goes on without. */
  async try<T>(work: (db: AsyncClient) => Promise<T>): Promise<T | undefined> {
    try {
      return await this.ask(work);
    } catch (error) {
      this.#options.onError?.(error);
      return undefined;
    }
  }

  read<T>(key: string): Promise<T | undefined> {
    return this.try(async (db) => {
      const bytes = await db.binary().get(this.#prefix + key);
      return bytes ? (deserialize(bytes) as T) : undefined;
    });
  }

  async write(key: string, value: unknown, seconds = Infinity): Promise<void> {
    const px = Math.max(Math.min(seconds * 1000, this.#ttl), 1);
    await this.try((db) => db.set(this.#prefix + key, serialize(value), { px: Math.ceil(px) }));
  }

  /** Whether what was made at a time may be used, as far as its tags go; `stale`: while it is made anew. */
  async fitness(tags: readonly string[], at: number): Promise<"good" | "stale" | "dead"> {
    const names = [...new Set(tags)];
    // One by one, so that a client that keeps what it read need not ask.
    const found = await this.try((db) =>
      Promise.all(names.map((tag) => db.hmget(`${this.#prefix}tag:${tag}`, ["dead", "stale", "until"]))),
    );
    if (!found) return "dead";
    const isStale = found.filter(([, stale]) => Number(stale) > at);
    if (
      found.some(([dead]) => Number(dead) > at) ||
      isStale.some(([, , until]) => until !== null && Number(until) <= Date.now())
    )
      return "dead";
    return isStale.length > 0 ? "stale" : "good";
  }

  /** Notes for all instances that values with these tags are over. A failure is for who asked for it to see. */
  async revalidate(tags: readonly string[], durations?: Durations): Promise<void> {
    const now = Date.now();
    const fields: Record<string, number> = durations
      ? { stale: now, ...(durations.expire === undefined ? {} : { until: Math.ceil(now + durations.expire * 1000) }) }
      : { dead: now };
    await this.ask(async (db) => {
      const multi = db.multi();
      // A little longer than all that was made before.
      for (const tag of tags)
        multi.hset(`${this.#prefix}tag:${tag}`, fields).pexpire(`${this.#prefix}tag:${tag}`, this.#ttl + 60_000);
      if (tags.length > 0) await multi.exec();
    });
  }
}

const TAGS = "x-next-cache-tags";

/** Long ago, also for what is good for ever. */
const LONG_AGO = -1e15;

/**
 * What the file exports that `cacheHandler` in `next.config.js` names: it keeps pages, routes, fetched data and images.
 *
 * ```js
 * export default cacheHandler(() => connect(process.env.REDIS_URL));
 * ```
 */
export function cacheHandler(database: Database, options: NextCacheOptions = {}): new (site?: Site) => ResponseHandler {
  checkOptions("cacheHandler", options, NEXT_OPTIONS);
  const store = new Store(database, options);
  let build: string | undefined;

  return class CacheHandler implements ResponseHandler {
    readonly #site: Site;

    constructor(site: Site = {}) {
      this.#site = site;
    }

    /** Where a value stands. */
    #name(key: string, isPage: boolean): string {
      if (!isPage) return `data:${key}`;
      const { fs, serverDistDir } = this.#site;
      try {
        build ??= fs?.readFileSync(`${serverDistDir}/../BUILD_ID`, "utf8").trim();
      } catch {
        // The development server has none.
      }
      return `${build ?? "development"}:${key}`;
    }

    async get(key: string, about: About = {}): Promise<Found | null> {
      const isData = about.kind === "FETCH";
      const found = await store.read<Found>(this.#name(key, !isData && about.kind !== "IMAGE"));
      if (!found) return null;
      const { value, lastModified, cacheControl } = found;
      const named = value?.headers?.[TAGS];
      const tags = isData
        ? [...(value?.tags ?? []), ...(about.tags ?? []), ...(about.softTags ?? [])]
        : typeof named === "string"
          ? named.split(",")
          : [];
      const fitness = await store.fitness(tags, lastModified);
      if (fitness === "dead") return null;
      if (fitness === "good") return found;
      // Next has no word for what is stale by its tags: it is given an age at which it is made anew.
      if (isData) return { value, lastModified: LONG_AGO };
      return {
        value,
        lastModified: Math.min(lastModified, Date.now() - 2000),
        cacheControl: { ...cacheControl, revalidate: 1 },
      };
    }

    async set(key: string, value: Value | null, about: About = {}): Promise<void> {
      const isPage = !about.fetchCache && value?.kind !== "FETCH" && value?.kind !== "IMAGE";
      const kept = value?.kind === "FETCH" ? { ...value, tags: about.tags ?? value.tags ?? [] } : value;
      const { cacheControl } = about;
      await store.write(
        this.#name(key, isPage),
        { lastModified: Date.now(), value: kept, ...(cacheControl && { cacheControl }) } satisfies Found,
        cacheControl?.expire,
      );
    }

    async revalidateTag(tags: string | string[], durations?: Durations): Promise<void> {
      await store.revalidate([tags].flat(), durations);
    }

    /** Nothing is kept for a single request. */
    resetRequestCache(): void {}
  };
}

/**
 * What a file exports that `cacheHandlers` in `next.config.js` names, as `default` or `remote`: it keeps what `"use cache"` stands in.
 *
 * ```js
 * export default directiveHandler(() => connect(process.env.REDIS_URL));
 * ```
 */
export function directiveHandler(database: Database, options: NextCacheOptions = {}) {
  checkOptions("directiveHandler", options, NEXT_OPTIONS);
  const store = new Store(database, options);
  /** What is being written. */
  const pending = new Map<string, Promise<void>>();

  async function write(key: string, entry: Promise<Entry>): Promise<void> {
    try {
      const { value, ...rest } = await entry;
      const bytes = new Uint8Array(await new Response(value).arrayBuffer());
      if (rest.expire > 0) await store.write(`data:${key}`, { ...rest, value: bytes }, rest.expire);
    } catch (error) {
      // Half a value is none.
      options.onError?.(error);
    }
  }

  return {
    async get(key: string, softTags: string[] = []): Promise<Entry | undefined> {
      await pending.get(key);
      const found = await store.read<Omit<Entry, "value"> & { value: Uint8Array }>(`data:${key}`);
      if (!found) return undefined;
      const fitness = await store.fitness([...found.tags, ...softTags], found.timestamp);
      if (fitness === "dead") return undefined;
      const value = new ReadableStream<Uint8Array>({
        start(controller) {
          controller.enqueue(found.value);
          controller.close();
        },
      });
      return { ...found, value, ...(fitness === "stale" && { revalidate: -1 }) };
    },

    async set(key: string, entry: Promise<Entry>): Promise<void> {
      const writing = write(key, entry);
      pending.set(key, writing);
      await writing;
      if (pending.get(key) === writing) pending.delete(key);
    },

    /** Tags are looked up with what has them. */
    async refreshTags(): Promise<void> {},

    /** Has Next hand the tags of a path to `get`. */
    getExpiration: async (): Promise<number> => Infinity,

    updateTags: (tags: string[], durations?: Durations): Promise<void> => store.revalidate(tags, durations),
  };
}
