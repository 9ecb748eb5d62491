// `cachelet/unstorage`: a driver for unstorage, and so for Nitro and Nuxt. Bytes are kept as they are.
import { checkOptions } from "../errors/options.js";
import type { Cachelet, AsyncClient } from "../index.js";
import { literally, matching, portableOf, remove } from "./below.js";

/** What a driver is made with. */
export interface UnstorageOptions {
  /** What its keys begin with; `storage:` by default. */
  base?: string;
  /** Seconds after which items end, where a call does not say; by default never. */
  ttl?: number;
}

/** Options of single calls, as far as they are used. */
interface CallOptions {
  ttl?: number;
}

/** A driver in a database that this program has open, or a client of one elsewhere: `createStorage({ driver: unstorageDriver(db) })`. */
export function unstorageDriver(db: Cachelet | AsyncClient, options: UnstorageOptions = {}) {
  checkOptions("unstorageDriver", options, { base: 1, ttl: 1 });
  const client = portableOf(db);
  const base = `${(options.base ?? "storage").replace(/:$/, "")}:`;
  const match = (below = "") => `${literally(base + below)}*`;
  const set = async (
    key: string,
    value: string | Uint8Array,
    { ttl = options.ttl }: CallOptions = {},
  ): Promise<void> => {
    await client.set(base + key, value, ttl ? { px: Math.max(Math.ceil(ttl * 1000), 1) } : {});
  };
  return {
    name: "cachelet",
    options,
    flags: { ttl: true },
    getInstance: () => client,
    hasItem: async (key: string): Promise<boolean> => (await client.exists(base + key)) === 1,
    getItem: (key: string): Promise<string | null> => client.get(base + key),
    getItems: async (items: { key: string }[]): Promise<{ key: string; value: string | null }[]> => {
      const values = items.length > 0 ? await client.mget(items.map(({ key }) => base + key)) : [];
      return items.map(({ key }, at) => ({ key, value: values[at] ?? null }));
    },
    getItemRaw: (key: string): Promise<Uint8Array | null> => client.binary().get(base + key),
    setItem: set,
    setItemRaw: (key: string, value: unknown, call?: CallOptions): Promise<void> =>
      set(key, value instanceof ArrayBuffer ? new Uint8Array(value) : (value as Uint8Array), call),
    removeItem: async (key: string): Promise<void> => void (await client.unlink(base + key)),
    getMeta: async (key: string): Promise<{ ttl?: number } | null> => {
      const left = await client.pttl(base + key);
      return left === -2 ? null : left < 0 ? {} : { ttl: Math.ceil(left / 1000) };
    },
    getKeys: async (below: string): Promise<string[]> => {
      const found: string[] = [];
      for await (const keys of matching(client, match(below))) found.push(...keys.map((key) => key.slice(base.length)));
      return found;
    },
    clear: (below: string): Promise<void> => remove(client, match(below)),
    /** The database stays open: it was not opened here. */
    dispose: (): void => {},
  };
}
