// `cachelet/unstorage`: a driver for unstorage, which Nitro and Nuxt use. Each item is one string key.
import { requireClient } from "../client/require-client.js";
import { checkOptions } from "../errors/options.js";
import type { Cachelet, AsyncClient } from "../index.js";
import { distinct, literally, asyncClientOf, remove } from "./below.js";
import { expiryOf, readMany, writeMany } from "./bulk.js";
import { type Duration, toMilliseconds } from "../errors/duration.js";

/** Options of {@link unstorageDriver}. */
export interface UnstorageOptions {
  /** Key prefix. Default: `storage:`. */
  base?: string;
  /** Time to live for calls that specify none: a number of **seconds**, or a string such as `"5m"`. Default: no expiry. */
  ttl?: Duration;
}

/** The options of a single call that this driver uses. */
interface CallOptions {
  ttl?: Duration;
}

const withColon = (base: string): string => (base.endsWith(":") ? base : `${base}:`);

/** Converts the argument of `setItemRaw`. Binary data is stored as it is, and plain data as JSON. */
function rawValueOf(value: unknown): string | Uint8Array | Promise<Uint8Array> {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (["string", "number", "bigint", "boolean"].includes(typeof value)) return String(value);
  // Unlike `instanceof`, this recognizes objects of other realms, such as Jest's sandbox.
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (type === "ArrayBuffer") return new Uint8Array(value as ArrayBuffer);
  if (type === "Blob" || type === "File" || type === "ReadableStream")
    return new Response(value as Blob).arrayBuffer().then((buffer) => new Uint8Array(buffer));
  const isPlain = type === "Object" && !(Symbol.asyncIterator in (value as object));
  if (isPlain || type === "Array" || type === "Date" || value === null) return JSON.stringify(value);
  throw new TypeError(
    `setItemRaw() expects bytes, a Blob, a ReadableStream or JSON data, got ${type === "Object" ? "an async iterable" : type}`,
  );
}

/**
 * Creates an unstorage driver for a database or any async client.
 *
 * @example
 * const storage = createStorage({ driver: unstorageDriver(db, { ttl: 3600 }) });
 */
export function unstorageDriver(db: Cachelet | AsyncClient, options: UnstorageOptions = {}) {
  checkOptions("unstorageDriver", options, { base: 1, ttl: 1 });
  const client = asyncClientOf(requireClient("unstorageDriver", db, "unlink"));
  const base = withColon(options.base ?? "storage");
  const patternOf = (folder?: string) => `${literally(base + (folder ? withColon(folder) : ""))}*`;
  const { ttl, ...others } = options;
  const defaults: { base?: string; ttl?: number } =
    ttl === undefined ? others : { ...others, ttl: toMilliseconds(ttl, "ttl", 1000) / 1000 };
  const ttlMsOf = (call?: CallOptions) => toMilliseconds(call?.ttl ?? ttl ?? 0, "ttl", 1000);
  const setItem = async (key: string, value: string | Uint8Array, call?: CallOptions): Promise<void> => {
    await client.set(base + key, value, expiryOf(ttlMsOf(call)));
  };
  return {
    name: "cachelet",
    options: defaults,
    flags: { ttl: true },
    getInstance: () => client,
    hasItem: async (key: string): Promise<boolean> => (await client.exists(base + key)) === 1,
    getItem: (key: string): Promise<string | null> => client.get(base + key),
    getItems: async (items: { key: string }[]): Promise<{ key: string; value: string | null }[]> => {
      const keys = items.map(({ key }) => base + key);
      const values = await readMany(client, keys);
      return items.map(({ key }, index) => ({ key, value: values[index] ?? null }));
    },
    getItemRaw: (key: string): Promise<Uint8Array | null> => client.binary().get(base + key),
    setItem,
    setItems: (items: { key: string; value: string; options?: CallOptions }[], common?: CallOptions): Promise<void> =>
      writeMany(
        client,
        items.map((item) => ({ key: base + item.key, value: item.value, ttlMs: ttlMsOf(item.options ?? common) })),
      ),
    setItemRaw: async (key: string, value: unknown, call?: CallOptions): Promise<void> => {
      const raw = rawValueOf(value);
      // Awaiting only when necessary keeps this write ahead of later calls.
      await setItem(key, raw instanceof Promise ? await raw : raw, call);
    },
    removeItem: async (key: string): Promise<void> => void (await client.unlink(base + key)),
    getMeta: async (key: string): Promise<{ ttl?: number } | null> => {
      const remainingMs = await client.pttl(base + key);
      return remainingMs === -2 ? null : remainingMs < 0 ? {} : { ttl: Math.ceil(remainingMs / 1000) };
    },
    getKeys: async (folder?: string): Promise<string[]> => {
      const found: string[] = [];
      for await (const keys of distinct(client, patternOf(folder)))
        for (const key of keys) found.push(key.slice(base.length));
      return found;
    },
    clear: (folder?: string): Promise<void> => remove(client, patternOf(folder)),
    /** Leaves the database open, because the caller owns it. */
    dispose: (): void => {},
  };
}
