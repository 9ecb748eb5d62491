// The client of a cluster of Durable Objects. It routes each key by the initial slot table, or by the newest one that a
// shard has returned. A command costs one request, and a pipeline one request per shard that it touches.
import { checkOptions } from "../../errors/options.js";
import { AsyncClient } from "../../client/portable.js";
import { bodyOf, NO_STORE } from "../../http/request.js";
import { offeredProtocols } from "../../http/subprotocol.js";
import { SYNC_HEADER } from "../../http/sync-header.js";
import { SCOPED_PROTOCOL } from "../../resp/scoped-protocol.js";
import { commandTimeoutOf } from "../endpoint.js";
import { CachingExecutor } from "../read-cache/executor.js";
import { type ReadCacheLimits, readCacheLimits, type ReadCacheOptions } from "../read-cache/options.js";
import { SyncState } from "../sync-token.js";
import { restSync, SyncableExecutor } from "../synced-client.js";
import { ClusterExecutor } from "./executor.js";
import { CLUSTER_VERSION, type ObjectNamespace, stubOf } from "./peers.js";
import { checkPrefix } from "./ratelimit-keys.js";
import { type Region, regionOf } from "./regions.js";
import { answerRest, RestExecutor } from "./rest.js";
import { upgradeScoped } from "./scoped.js";
import { type Executors, upgrade } from "./socket.js";
import { type PipelineClient, SocketExecutor } from "./socket-executor.js";
import { restoredWithoutMap } from "./restore-messages.js";
import { checkShards, rangesOf, shardsOf } from "./table.js";
import { type ClusterCost, View } from "./view.js";
import { type Duration, milliseconds } from "../../errors/duration.js";

export type { ClusterCost } from "./view.js";

/** The options of {@link cluster}. */
export interface ClusterOptions {
  /** The number of shards. It applies only when the cluster is created. Call `reshard()` to resize it. */
  shards: number;
  /** The cluster's name, which is the prefix of its objects' names. Default: `"cache"`. */
  name?: string;
  /** The region in which to create the objects, such as `"weur"`. It applies only to the first use of each object. */
  locationHint?: string;
  /**
   * The jurisdiction that the objects must stay in, such as `"eu"`. The same name in another jurisdiction is a separate
   * cluster.
   */
  jurisdiction?: string;
  /** The token that {@link Cluster.fetch} requires. `null` disables authentication. */
  token?: string | null;
  /**
   * Reads from replicas in this region, such as `"apac"`, or in the region of a request's visitor. In the
   * `locationHint` region, reads go to the shards.
   */
  readFrom?: Region | Request;
  /** Maximum age of a replica's data. Default: `"1s"`. */
  maxStale?: Duration;
  /** How long a shard may be silent while a reply is due. Default: `"30s"`. 0 disables the timeout. */
  commandTimeout?: Duration;
  /**
   * The `prefix` of `@upstash/ratelimit`, which defaults to `"@upstash/ratelimit"`. Keys below it get a hash tag for each
   * identifier. It is fixed when the cluster is created, and every client must pass the same value.
   */
  ratelimitPrefix?: string;
  /** Caches reads in the isolate, for all of its requests. Default: no cache. */
  readCache?: ReadCacheOptions;
}

/** The result of {@link Cluster.status}. */
export interface ClusterStatus {
  /** The version of the slot table. It increases whenever moves are planned or committed. */
  epoch: number;
  /** Whether slots are moving, or shards are still deleting the keys that have moved away. */
  isBusy: boolean;
  shards: {
    shard: number;
    slots: number;
    keys: number;
    /** The size of the shard's WebAssembly memory in bytes. It includes free space, and omits keys that are not loaded. */
    memory: number;
    /** The bytes in use, like `used_memory` in `INFO`. */
    usedMemory: number;
  }[];
  /** The pending slot migrations. `problem` is the latest error that keeps one from progressing. */
  moves: { from: number; to: number; slots: number; problem?: string }[];
  /** Present if the latest `reshard(shards)` could not succeed and is being, or has been, rolled back. */
  failure?: { shards: number; reason: string };
  /** Present while point-in-time recovery has restored only some objects to another layout. */
  problem?: string;
}

function withReadCache(
  executor: ClusterExecutor,
  view: View,
  limits?: ReadCacheLimits,
  sync?: SyncState,
): CachingExecutor {
  const { name, jurisdiction } = view.cluster;
  let identity: string | undefined;
  // An object ID is the same through every binding of its class.
  const identify = () => (identity ??= `cluster ${view.namespace.idFromName(name)} ${jurisdiction ?? ""}`);
  return new CachingExecutor(executor, identify, limits, sync);
}

const restExecutorOf = (view: View, sync: SyncState): CachingExecutor =>
  withReadCache(new RestExecutor(view, sync), view, undefined, sync);

function socketExecutorOf(view: View, resp2: boolean, client: PipelineClient): CachingExecutor {
  const inner = new SocketExecutor(view, resp2, client, (commands) => executor.noteAnswered(commands));
  const executor = withReadCache(inner, view);
  return executor;
}

/**
 * The client of a cluster. It has the methods of `db.asyncClient()`, and methods to resize, inspect and serve the
 * cluster.
 */
export class Cluster extends AsyncClient {
  readonly #view: View;
  readonly #token: string | null | undefined;

  /** @internal */
  constructor(view: View, token: string | null | undefined, limits?: ReadCacheLimits) {
    super(
      new SyncableExecutor((sync, isDerived) => {
        const own = isDerived ? view.fork() : view;
        return (_role, _like, isForRest) =>
          isForRest ? restExecutorOf(own, sync) : withReadCache(new ClusterExecutor(own, {}, sync), own, limits, sync);
      }),
    );
    this.#view = view;
    this.#token = token;
  }

  /** Serves the Upstash REST API and RESP over WebSocket for the whole cluster. */
  async fetch(request: Request): Promise<Response> {
    const token = this.#token;
    if (token === undefined || token === "")
      return new Response('{"error":"ERR no token is configured. Pass the token option to cluster()"}', {
        status: 503,
        headers: { "content-type": "application/json", ...NO_STORE },
      });
    const url = new URL(request.url);
    const header = (name: string) => request.headers.get(name);
    const executors: Executors = (resp2, client) => socketExecutorOf(this.#view, resp2, client);
    if (header("upgrade")?.toLowerCase() === "websocket") {
      const offered = offeredProtocols(header);
      if (offered.includes(SCOPED_PROTOCOL)) return upgradeScoped(request, offered, this.#view);
      return upgrade(header, url, token, executors, this.#view);
    }
    const sync = new SyncState(header(SYNC_HEADER));
    const call = {
      method: request.method,
      target: url.pathname + url.search,
      host: url.host,
      header,
      body: (most: number) => bodyOf(request, most),
      sync: restSync(sync),
    };
    const executor = restExecutorOf(this.#view, sync);
    const { status, headers, body } = await answerRest(call, token, executor, this.#view);
    return new Response(body, { status, headers });
  }

  /**
   * Resizes the cluster while it serves traffic, and resolves once the migration is scheduled. {@link status} reports
   * its progress, or why it was rolled back. Another call changes the goal.
   */
  async reshard(shards: number): Promise<void> {
    const { known } = this.#view;
    const assumed = known.table;
    known.learn(await this.#view.ask("reshard", checkShards(shards)), assumed);
  }

  /** Returns each shard's slots, keys and memory, and the progress of a resharding. */
  async status(): Promise<ClusterStatus> {
    const { cluster, namespace, cost } = this.#view;
    const [table, { isBusy, problems, failure, problem: mapProblem }] = await Promise.all([
      this.#view.refresh(),
      this.#view.ask("progress"),
    ]);
    const count = (ranges: readonly (readonly [number, number])[]) =>
      ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    const restored: number[] = [];
    const shards = await Promise.all(
      shardsOf(table).map(async (shard) => {
        cost.requests++;
        const { keys, memory, usedMemory, isRestored } = await stubOf(namespace, cluster, shard)
          .cacheletCluster(cluster, "figures", shard)
          .catch((error: Error) => {
            throw Object.assign(error, { message: `${error.message} (status of shard ${shard})` });
          });
        // During a resharding, a shard can also learn of a move before the map delivers it.
        if (isRestored && !isBusy) restored.push(shard);
        return { shard, slots: count(rangesOf(table, shard)), keys, memory, usedMemory };
      }),
    );
    const problem = mapProblem ?? (restored.length > 0 ? restoredWithoutMap(restored) : undefined);
    const moves = table.moves.map(({ from, to, ranges }) => {
      const problem = problems.find(([shard]) => shard === to || shard === from)?.[1];
      return { from, to, slots: count(ranges), ...(problem === undefined ? {} : { problem }) };
    });
    return {
      epoch: table.epoch,
      isBusy,
      shards,
      moves,
      ...(failure ? { failure } : {}),
      ...(problem ? { problem } : {}),
    };
  }

  /** Returns the number of requests and commands that this client has sent. */
  cost(): ClusterCost {
    return { ...this.#view.cost };
  }
}

/**
 * Creates a client of a database that is sharded across Durable Objects of one class. All clients of a cluster must use
 * the same `name`.
 *
 *     const cache = cluster(env.CACHE, { shards: 16 });
 *     await cache.mget("a", "b");
 */
export function cluster(namespace: unknown, options: ClusterOptions): Cluster {
  checkOptions("cluster", options, {
    shards: 1,
    name: 1,
    locationHint: 1,
    jurisdiction: 1,
    token: 1,
    readFrom: 1,
    maxStale: 1,
    commandTimeout: 1,
    ratelimitPrefix: 1,
    readCache: 1,
  });
  const { shards, name = "cache", locationHint, jurisdiction, token, readFrom, ratelimitPrefix } = { ...options };
  checkShards(shards);
  if (ratelimitPrefix !== undefined) checkPrefix(ratelimitPrefix);
  if (typeof name !== "string" || name === "" || /[\s:,]/.test(name))
    throw new TypeError(
      `invalid cluster name ${JSON.stringify(name)}: it must be a non-empty string without whitespace, colons or commas`,
    );
  if (typeof (namespace as ObjectNamespace | undefined)?.idFromName !== "function")
    throw new TypeError(
      "cluster() requires a Durable Object namespace binding, such as env.CACHE or ctx.exports.Cache",
    );
  const maxStale = milliseconds(options.maxStale ?? "1s", "maxStale");
  if (!(Number.isFinite(maxStale) && maxStale > 0))
    throw new RangeError(`maxStale must be a positive number of milliseconds, got ${maxStale}`);
  const region = readFrom && regionOf(readFrom);
  const replicas = region && region !== locationHint ? { region, maxStale } : undefined;
  return new Cluster(
    new View(
      namespace as ObjectNamespace,
      {
        name,
        shards,
        ...(locationHint === undefined ? {} : { locationHint }),
        ...(jurisdiction === undefined ? {} : { jurisdiction }),
        ...(ratelimitPrefix === undefined ? {} : { ratelimitPrefix }),
        version: CLUSTER_VERSION,
      },
      commandTimeoutOf(options.commandTimeout),
      replicas,
    ),
    token,
    readCacheLimits(options.readCache),
  );
}
