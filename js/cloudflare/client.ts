// The async client of a CacheletObject, for Workers and other objects.
import { newSession, SessionExecutor } from "../client/core/executor.js";
import { Pool } from "../client/core/pool.js";
import { AsyncClient } from "../client/portable.js";
import { checkOptions } from "../errors/options.js";
import type { ObjectNamespace } from "./cluster/member.js";
import { type CacheletStub, objectEndpoint } from "./endpoint.js";
import { CachingExecutor } from "./read-cache/executor.js";
import { readCacheLimits, type ReadCacheOptions } from "./read-cache/options.js";
import { stubOptions } from "./rpc.js";
import { SyncableExecutor } from "./synced-client.js";
import type { Duration } from "../errors/duration.js";

export type { CacheletStub } from "./endpoint.js";

/** Options of {@link cacheletClient}. */
export interface ObjectClientOptions {
  /** How long the object may be silent while a reply is due. Default: `"30s"`. 0 disables the timeout. */
  commandTimeout?: Duration;
  /** Where the object is created when it is first used, such as `weur`. */
  locationHint?: string;
  /** Caches reads in the isolate, for all of its requests. Default: no cache. */
  readCache?: ReadCacheOptions;
}

/**
 * Creates a client for the object with this name or ID. It has the methods of `db.asyncClient()`, and reconnects when the
 * object restarts, as it does on every deploy.
 *
 * @example
 * const cache = cacheletClient(env.CACHE, "main");
 * await cache.incr("visits");
 */
export function cacheletClient(namespace: unknown, name: string | object, options?: ObjectClientOptions): AsyncClient;
/** Creates a client for one stub. It stops working when the object restarts, because it cannot create another stub. */
export function cacheletClient(stub: unknown): AsyncClient;
export function cacheletClient(target: unknown, name?: unknown, options?: ObjectClientOptions): AsyncClient {
  // `stubs.map(cacheletClient)` passes an index and an array.
  const renews = typeof name === "string" || (typeof name === "object" && name !== null);
  if (renews) checkOptions<ObjectClientOptions>("cacheletClient", options, { commandTimeout: 1, locationHint: 1, readCache: 1 });
  const { commandTimeout, locationHint, readCache } = (renews && options) || {};
  const id = renews ? idOf(target as ObjectNamespace, name) : (target as { id?: unknown } | undefined)?.id;
  const stub = (isRetry?: boolean) => (renews ? (target as ObjectNamespace).get(id, stubOptions(locationHint, isRetry)) : target) as CacheletStub;
  const access = { stub, renews, commandTimeout };
  const limits = readCacheLimits(readCache);
  let identity: string | undefined;
  const identify = () => (identity ??= `object ${id}`);
  return new AsyncClient(
    new SyncableExecutor((sync) => (role, like, isForRest) => {
      const endpoint = objectEndpoint(access, isForRest);
      // Stubs without an ID must not share an identity.
      const pool = new Pool(id ? endpoint : { ...endpoint, traits: {} });
      return new CachingExecutor(new SessionExecutor(pool, newSession(pool, role, like?.database, like?.auth)), identify, limits, sync);
    }),
  );
}

function idOf(namespace: ObjectNamespace, name: unknown): unknown {
  if (typeof namespace?.idFromName !== "function")
    throw new TypeError("cacheletClient(namespace, name) requires a Durable Object namespace binding, such as env.CACHE");
  return typeof name === "string" ? namespace.idFromName(name) : name;
}
