// Secondary storage for Better Auth, which holds its sessions, one-time tokens and rate limits.
//
// Every request for data involves one key and no script. It therefore works on clusters and the slim engine, and does not
// invalidate the rest of an isolate's read cache.
import { traitsOf } from "../client/backend.js";
import { requireClient } from "../client/require-client.js";
import { checkOptions, warnOnce } from "../errors/options.js";
import type { AsyncClient, Cachelet } from "../index.js";
import { asyncClientOf } from "./below.js";
import { expiryOf } from "./bulk.js";

/** Options of {@link betterAuthStorage}. */
export interface BetterAuthStorageOptions {
  /** Key prefix. Default: `better-auth:`. */
  prefix?: string;
}

/** Better Auth's `SecondaryStorage`. TTLs are in seconds, and may be fractional. */
export interface BetterAuthStorage {
  /** Returns the current value, never a cached or replicated copy. */
  get(key: string): Promise<string | null>;
  /** Deletes a key and returns its value. Only one of several concurrent callers gets it. */
  getAndDelete(key: string): Promise<string | null>;
  /** Stores a value. Without a TTL it never expires, and a TTL of 0 or less deletes the key. */
  set(key: string, value: string, ttl?: number): Promise<void>;
  /** Deletes a key, even if the database is full. */
  delete(key: string): Promise<void>;
  /** Adds 1 to a counter and returns the result. Only the call that creates the counter sets its TTL. */
  increment(key: string, ttl: number): Promise<number>;
}

/** Sends an idempotent request once more if its reply is lost. The client itself never resends a write command. */
function withRetry<T>(request: () => Promise<T>): Promise<T> {
  return request().catch((error: Error) => (error.name === "InterruptedError" ? request() : Promise.reject(error)));
}

/** A `binary()` client returns bytes, which Better Auth would misread without an error. */
const textOf = (value: string | Uint8Array | null): string | null =>
  value === null || typeof value === "string" ? value : new TextDecoder().decode(value);

function expiryAfter(seconds: number): ReturnType<typeof expiryOf> {
  if (!(seconds > 0)) throw new RangeError(`ttl must be a positive number of seconds, got ${seconds}`);
  return expiryOf(seconds * 1000);
}

/** The databases whose policy has been requested. Applications on Workers often create a storage for each request. */
const checkedClients = new WeakSet<object>();
const checkedNames = new Set<string>();
const MAX_CHECKED_NAMES = 1000;

/** Hosted servers often forbid CONFIG. A Durable Object must remove its expired keys for INFO, which is billed. */
async function policyOf(client: AsyncClient): Promise<string | undefined> {
  if (traitsOf(client).isServer)
    return textOf((await client.call("INFO", "memory")) as string)?.match(/^maxmemory_policy:(\S+)/m)?.[1];
  const reply = await client.call("CONFIG", "GET", "maxmemory-policy");
  return textOf(Object.values(reply as object).at(-1) ?? null) ?? undefined;
}

/** Warns if the database has an eviction policy. It never rejects. */
async function checkPolicy(client: AsyncClient): Promise<void> {
  const identity = traitsOf(client).identity ?? client;
  const checked = (typeof identity === "string" ? checkedNames : checkedClients) as Set<unknown>;
  if (checked.has(identity)) return;
  if (checkedNames.size >= MAX_CHECKED_NAMES) checkedNames.clear();
  checked.add(identity);
  try {
    const policy = await policyOf(client);
    if (policy && policy !== "noeviction")
      warnOnce(
        `betterAuthStorage() uses a database with maxmemory-policy ${policy}. Eviction can leave revoked sessions ` +
          "valid and reset rate limits. Use a separate database with noeviction",
      );
  } catch (error) {
    // An ACL may forbid the command for good. Any other failure is worth another attempt.
    if ((error as Error).name !== "ReplyError") checked.delete(identity);
  }
}

/**
 * Creates Better Auth's `secondaryStorage` for a database or any async client. Its reads bypass read caches, replicas
 * and `maxStale`, so a revoked session is refused at once. The database must not evict keys: the first `set()` warns
 * if it does.
 *
 * @example
 * const auth = betterAuth({ secondaryStorage: betterAuthStorage(cacheletClient(env.CACHE, "auth")) });
 */
export function betterAuthStorage(
  db: Cachelet | AsyncClient,
  options: BetterAuthStorageOptions = {},
): BetterAuthStorage {
  checkOptions("betterAuthStorage", options, { prefix: 1 });
  const client = asyncClientOf(requireClient("betterAuthStorage", db, "multi"));
  const { prefix = "better-auth:" } = options;
  const remove = async (key: string) => void (await withRetry(() => client.del(prefix + key)));

  // Better Auth calls `increment` without its object, so these methods must not use `this`.
  return {
    // GETEX is a write command, so no cache or replica answers it, but without options it changes and logs nothing.
    // GET in a transaction would still run on a replica.
    get: async (key) => textOf(await withRetry(() => client.getex(prefix + key))),
    getAndDelete: async (key) => textOf(await client.getdel(prefix + key)),
    delete: remove,
    async set(key, value, ttl) {
      const seconds = ttl ?? Infinity;
      // Better Auth rounds down, so it passes 0 for a session in its last second.
      if (seconds <= 0) return remove(key);
      // A Worker cannot make this request at module scope, where a storage may be created.
      void checkPolicy(client);
      // A retry could restore a session that was revoked after the first attempt.
      await client.set(prefix + key, value, expiryAfter(seconds));
    },
    async increment(key, ttl) {
      const name = prefix + key;
      // Redis 7 lacks INCREX. Outside a transaction, the counter could expire before INCR, and return without a TTL.
      const replies = await client
        .multi()
        .set(name, 0, { nx: true, ...expiryAfter(ttl) })
        .incr(name)
        .exec();
      if (!replies)
        throw new Error("increment() was aborted by a WATCH on the same client. Use transaction() instead of watch()");
      return Number(replies[1]);
    },
  };
}
