// `cachelet/keyv`: a store for Keyv, and so for all that is built on Keyv, as cache-manager and cacheable are.
import { checkOptions } from "../errors/options.js";
import type { Cachelet, AsyncClient } from "../index.js";
import { literally, matching, portableOf, remove } from "./below.js";

/** One of the values that `setMany` is given. */
interface Entry {
  key: string;
  value: string;
  ttl?: number;
}

/** What a store is made with. */
export interface KeyvStoreOptions {
  /** What its keys begin with, before Keyv's namespace; `keyv/` by default. */
  prefix?: string;
}

/** A store for Keyv in a database. */
export class KeyvStore {
  /** Keyv iterates over the stores whose dialect it knows. */
  readonly opts: Record<string, unknown> = { dialect: "redis", url: "" };
  /** Set by Keyv, whose keys begin with it. */
  namespace: string | undefined;
  readonly #db: AsyncClient;
  readonly #prefix: string;

  /** Stores are made by {@link keyvStore}. */
  constructor(db: Cachelet | AsyncClient, { prefix = "keyv/" }: KeyvStoreOptions) {
    this.#db = portableOf(db);
    this.#prefix = prefix;
  }

  /** The name of a key in the database. Without `useKeyPrefix` Keyv leaves the namespace to its store. */
  #name(key: string): string {
    const namespace = this.namespace ? `${this.namespace}:` : "";
    return this.#prefix + (key.startsWith(namespace) ? "" : namespace) + key;
  }

  async get(key: string): Promise<string | undefined> {
    return (await this.#db.get(this.#name(key))) ?? undefined;
  }

  async getMany(keys: string[]): Promise<(string | undefined)[]> {
    if (keys.length === 0) return [];
    return (await this.#db.mget(keys.map((key) => this.#name(key)))).map((value) => value ?? undefined);
  }

  async set(key: string, value: string, ttl?: number): Promise<boolean> {
    await this.setMany([{ key, value, ...(ttl === undefined ? {} : { ttl }) }]);
    return true;
  }

  async setMany(entries: Entry[]): Promise<boolean[]> {
    const pipeline = this.#db.pipeline();
    for (const { key, value, ttl } of entries)
      pipeline.set(this.#name(key), value, ttl ? { px: Math.max(Math.ceil(ttl), 1) } : {});
    if (entries.length > 0) await pipeline.exec();
    return entries.map(() => true);
  }

  async has(key: string): Promise<boolean> {
    return (await this.#db.exists(this.#name(key))) === 1;
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  async delete(key: string): Promise<boolean> {
    return this.deleteMany([key]);
  }

  /** Whether any of them was there. */
  async deleteMany(keys: string[]): Promise<boolean> {
    return keys.length > 0 && (await this.#db.unlink(keys.map((key) => this.#name(key)))) > 0;
  }

  /** Removes the values of the namespace; without one, all of this store. */
  async clear(): Promise<void> {
    await remove(this.#db, this.#match(this.namespace));
  }

  async *iterator(namespace?: string): AsyncGenerator<[key: string, value: string], void, undefined> {
    for await (const keys of matching(this.#db, this.#match(namespace))) {
      const values = await this.#db.mget(keys);
      for (const [at, value] of values.entries())
        if (value !== null) yield [keys[at]!.slice(this.#prefix.length), value];
    }
  }

  /** The database stays open: it was not opened here. */
  async disconnect(): Promise<void> {}

  /** Nothing is told: errors are thrown. */
  on(): this {
    return this;
  }

  #match(namespace: string | undefined): string {
    return `${literally(this.#prefix + (namespace ? `${namespace}:` : ""))}*`;
  }
}

/** A store for Keyv in a database that this program has open, or a client of one elsewhere: `new Keyv({ store: keyvStore(db) })`. */
export function keyvStore(db: Cachelet | AsyncClient, options: KeyvStoreOptions = {}): KeyvStore {
  checkOptions("keyvStore", options, { prefix: 1 });
  return new KeyvStore(db, options);
}
