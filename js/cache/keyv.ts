// `cachelet/keyv`: a store for Keyv 5 and 6, and for the libraries built on them, such as cache-manager and cacheable.
//
// An entry is the string key `<prefix><namespace>:<key>`. The two versions reach that name differently:
//
//                          Keyv 5                               Keyv 6
//   Keys and iterator()    With the namespace, by default       Without the namespace
//   deleteMany()           One boolean                          One boolean per key
//   A failed get()         Ignored, unless the store emits it   Emitted by Keyv
import { requireClient } from "../client/require-client.js";
import { checkOptions, warnOnce } from "../errors/options.js";
import type { Cachelet, AsyncClient } from "../index.js";
import { isBytes } from "../resp/bytes.js";
import { serialize } from "../serializer/index.js";
import { fromMarked, isMarked, toMarked } from "../serializer/marked.js";
import { distinct, literally, asyncClientOf, remove } from "./below.js";
import { batchesOf, expiryOf, forEachKey, readMany, writeMany } from "./bulk.js";

/** An argument of `setMany`. */
interface Entry {
  key: string;
  value: unknown;
  ttl?: number;
}

/** Options of {@link keyvStore}. */
export interface KeyvStoreOptions {
  /** Key prefix, before Keyv's namespace. Default: `keyv/`. */
  prefix?: string;
  /** Set it to false if you pass `useKeyPrefix: false` to Keyv 5, which does not tell its store. */
  useKeyPrefix?: boolean;
}

/** Keyv never removes its listener, and an application may create a Keyv instance for each request. */
const MAX_LISTENERS = 10;

/** With serialization off, Keyv passes objects. */
function encode(value: unknown): string | Uint8Array {
  if (isBytes(value)) return value;
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  if (typeof value === "string" && !isMarked(value)) return value;
  return toMarked(serialize(value));
}

function decode<Value>(stored: string | null): Value | undefined {
  if (stored === null) return undefined;
  return (isMarked(stored) ? fromMarked(stored) : stored) as Value;
}

/** A Keyv store. Keyv sets the namespace on its store, so each namespace needs its own. */
export class KeyvStore {
  /** Keyv 5 offers `iterator()` only for dialects that it knows. */
  readonly opts: Record<string, unknown> = { dialect: "redis", url: "" };
  /** Set by Keyv. */
  namespace: string | undefined;
  readonly #db: AsyncClient;
  readonly #prefix: string;
  readonly #useKeyPrefix: boolean;
  #wasAskedForCapabilities = false;
  #isKeyv6 = false;
  /** Whether Keyv 5 has passed a key without its namespace, although `useKeyPrefix` says otherwise. */
  #hasSeenBareKey = false;
  #listeners: ((error: unknown) => void)[] = [];

  /** Use {@link keyvStore}. */
  constructor(db: Cachelet | AsyncClient, { prefix = "keyv/", useKeyPrefix = true }: KeyvStoreOptions) {
    this.#db = asyncClientOf(requireClient("keyvStore", db, "unlink"));
    this.#prefix = prefix;
    this.#useKeyPrefix = useKeyPrefix;
  }

  /**
   * Keyv 6 reads this property when it receives a store, and Keyv 5 never does. That is the only difference that a store
   * can observe. Because the store declares no capabilities, both versions pass it a TTL rather than a timestamp.
   */
  get capabilities(): undefined {
    this.#wasAskedForCapabilities = true;
    return undefined;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    try {
      return decode(await this.#db.get(this.#nameOf(key)));
    } catch (error) {
      if (!this.#isKeyv6) for (const listener of this.#listeners) listener(error);
      throw error;
    }
  }

  async getMany<Value = string>(keys: string[]): Promise<(Value | undefined)[]> {
    return (await readMany(this.#db, this.#namesOf(keys))).map(decode<Value>);
  }

  /** `ttl` is in milliseconds. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    await this.#db.set(this.#nameOf(key), encode(value), expiryOf(ttl));
    return true;
  }

  setMany(entries: Entry[]): Promise<boolean[]>;
  /** The types of Keyv 5 require this signature, although it returns the booleans to its caller. */
  setMany(entries: Entry[]): Promise<void>;
  // ReturnType<> uses the last signature.
  setMany(entries: Entry[]): Promise<boolean[]>;
  async setMany(entries: Entry[]): Promise<boolean[] | void> {
    const writes = entries.map(({ key, value, ttl }) => ({ key: this.#nameOf(key), value: encode(value), ttlMs: ttl }));
    await writeMany(this.#db, writes);
    return entries.map(() => true);
  }

  async has(key: string): Promise<boolean> {
    return (await this.#db.exists(this.#nameOf(key))) === 1;
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return forEachKey(this.#db, "exists", this.#namesOf(keys));
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#db.unlink(this.#nameOf(key))) === 1;
  }

  /** Returns whether any of the keys existed. Keyv 6 receives one result per key instead. */
  deleteMany(keys: string[]): Promise<boolean>;
  async deleteMany(keys: string[]): Promise<boolean | boolean[]> {
    const existed = await forEachKey(this.#db, "unlink", this.#namesOf(keys));
    return this.#isKeyv6 ? existed : existed.includes(true);
  }

  /** Deletes the entries of the namespace. Without a namespace, deletes all entries with the store's prefix. */
  async clear(): Promise<void> {
    await remove(this.#db, `${literally(this.#prefix + scopeOf(this.namespace))}*`);
  }

  async *iterator<Value = string>(
    namespace?: string,
  ): AsyncGenerator<[key: string, value: Awaited<Value>], void, undefined> {
    const start = this.#prefix + scopeOf(namespace);
    // Several listeners mean that several namespaces share the store, which also explains a bare key.
    const yieldsBareKeys = this.#expectsBareKeys || (this.#hasSeenBareKey && this.#listeners.length === 1);
    const cut = yieldsBareKeys ? start.length : this.#prefix.length;
    for await (const found of distinct(this.#db, `${literally(start)}*`)) {
      for (const names of batchesOf(found)) {
        for (const [index, stored] of (await this.#db.mget(names)).entries())
          if (stored !== null) yield [names[index]!.slice(cut), decode<Awaited<Value>>(stored)!];
      }
    }
  }

  /** Leaves the database open, because the caller owns it. */
  async disconnect(): Promise<void> {}

  /** Listens for the `error` event, which reports a failed `get()` to Keyv 5. Every method also rejects on failure. */
  on(event?: string, listener?: (error: unknown) => void): this {
    // Both versions call this when they receive the store. Later reads of `capabilities` must not rename its keys.
    this.#isKeyv6 = this.#wasAskedForCapabilities;
    if (event === "error" && listener) this.#listeners = [...this.#listeners, listener].slice(-MAX_LISTENERS);
    return this;
  }

  get #expectsBareKeys(): boolean {
    return this.#isKeyv6 || !this.#useKeyPrefix;
  }

  #nameOf(key: string): string {
    const scope = scopeOf(this.namespace);
    if (this.#expectsBareKeys) return this.#prefix + scope + key;
    if (key.startsWith(scope)) return this.#prefix + key;
    this.#hasSeenBareKey = true;
    warnOnce(
      "keyvStore() received a key without its namespace. Use one store per namespace, " +
        "and if Keyv has useKeyPrefix: false, pass that option to keyvStore() too",
    );
    return this.#prefix + scope + key;
  }

  #namesOf(keys: string[]): string[] {
    return keys.map((key) => this.#nameOf(key));
  }
}

const scopeOf = (namespace: string | undefined): string => (namespace ? `${namespace}:` : "");

/**
 * Creates a Keyv store for a database or any async client.
 *
 * @example
 * const users = new Keyv({ store: keyvStore(db), namespace: "users" });
 */
export function keyvStore(db: Cachelet | AsyncClient, options: KeyvStoreOptions = {}): KeyvStore {
  checkOptions("keyvStore", options, { prefix: 1, useKeyPrefix: 1 });
  return new KeyvStore(db, options);
}
