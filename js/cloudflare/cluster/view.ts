// A client's cached slot table, and its connections to the objects of a cluster.
import type { Args, Endpoint } from "../../client/core/endpoint.js";
import { FanOut, type Routes } from "../../client/core/sharded.js";
import { word } from "../../client/marks.js";
import { keySlot } from "../../client/scatter.js";
import type { Arg } from "../../engine/types.js";
import type { ReplyError } from "../../errors/index.js";
import type { Decoder } from "../../resp/codec.js";
import { fnv1a } from "../../resp/fnv.js";
import { type CacheletStub, objectEndpoint } from "../endpoint.js";
import type { RpcReplies } from "../rpc.js";
import {
  type ClusterName,
  type MemberCalls,
  type MemberStub,
  type ObjectNamespace,
  type Ran,
  stubOf,
} from "./peers.js";
import type { Region } from "./regions.js";
import type { ReplyWindow } from "./reply-window.js";
import { ownerOf, ownersOf, type SlotTable, initialTable } from "./table.js";

/** A client's usage, counted as Cloudflare bills it. */
export interface ClusterCost {
  /**
   * Requests to objects. A session for a subscription or blocking command counts as one, and a read that a replica
   * forwards as two.
   */
  requests: number;
  /** The commands in those requests. */
  commands: number;
}

/** The region of the replicas that a client reads from, and the maximum age of their data in milliseconds. */
export interface Replicas {
  readonly region: Region;
  readonly maxStale: number;
}

/** How long an isolate bypasses the replica of a shard that refuses to be copied. */
const BYPASS_MS = 60_000;

/** The slot table that this isolate has cached for a cluster. */
class Known {
  table!: SlotTable;
  owners!: Uint16Array;
  /** The shards that own slots. */
  shards!: readonly number[];
  /** Increases whenever a new table assigns the slots differently. */
  changes = 0;
  /** A hash of the slots' owners, the same in every isolate. It is 0 while they are as they were at creation. */
  layout = 0;
  /** Rises when the table is replaced by one that is not newer. */
  rewinds = 0;
  /** By shard, the time until which reads bypass its replicas. */
  readonly bypassUntil = new Map<number, number>();
  readonly #initialRuns: string;

  /** @param shards the assumed initial number of shards. The first reply brings the real table */
  constructor(shards: number) {
    const table = initialTable(shards);
    this.#initialRuns = String(table.runs);
    this.#take({ ...table, epoch: -1 });
  }

  #take(table: SlotTable): void {
    this.table = table;
    this.owners = ownersOf(table);
    const runs = String(table.runs);
    this.layout = runs === this.#initialRuns ? 0 : fnv1a(runs);
    this.shards = [...new Set(table.runs.map(([shard]) => shard))].sort((a, b) => a - b);
  }

  /**
   * Adopts a newer table. `assumed` is the table at the time of the request. An object never replies with an older one
   * unless the cluster's storage was restored or deleted, so in that case its table is adopted too.
   */
  learn(table: SlotTable | undefined, assumed?: SlotTable): void {
    if (!table) return;
    if (table.epoch <= this.table.epoch) {
      if (assumed !== this.table || JSON.stringify(table) === JSON.stringify(assumed)) return;
      this.rewinds++;
    }
    if (String(table.runs) !== String(this.table.runs)) this.changes++;
    this.#take(table);
  }
}

/** Plain data, so requests may share it. */
const knownClusters = new WeakMap<ObjectNamespace, Map<string, Known>>();

/** Each call of `namespace.jurisdiction()` returns a new object, so those namespaces are identified by one of their IDs. */
const restrictedClusters = new Map<string, Map<string, Known>>();

function clustersOf(namespace: ObjectNamespace): Map<string, Known> {
  let clusters = knownClusters.get(namespace);
  if (clusters) return clusters;
  const id = namespace.idFromName("cachelet");
  clusters = restrictedClusters.get(String(id)) ?? new Map<string, Known>();
  if (id.jurisdiction) restrictedClusters.set(String(id), clusters);
  knownClusters.set(namespace, clusters);
  return clusters;
}

function knownOf(namespace: ObjectNamespace, { name, jurisdiction, shards }: ClusterName): Known {
  const clusters = clustersOf(namespace);
  const key = `${jurisdiction ?? ""} ${name}`;
  const there = clusters.get(key) ?? new Known(shards);
  clusters.set(key, there);
  return there;
}

/** For each error reply, the table that the shard had when it ran the command. */
const tableOfError = new WeakMap<ReplyError, SlotTable>();

/** A cluster as one client sees it. */
export class View {
  readonly known: Known;
  /**
   * By shard, the number of this client's outstanding writes, and the time until which a replica may lack its finished
   * ones.
   */
  readonly #writes = new Map<number, { open: number; until: number }>();
  #witnessedExtent = 0;

  constructor(
    readonly namespace: ObjectNamespace,
    readonly cluster: ClusterName,
    readonly commandTimeout: number,
    readonly replicas?: Replicas,
    readonly cost: ClusterCost = { requests: 0, commands: 0 },
  ) {
    this.known = knownOf(namespace, cluster);
  }

  /** A view that adds to the same cost, but whose writes do not keep this one's reads from the replicas. */
  fork(): View {
    return new View(this.namespace, this.cluster, this.commandTimeout, this.replicas, this.cost);
  }

  /** Tracks a request that may write. */
  writing<T>(shard: number, request: Promise<T>): Promise<T> {
    const { replicas } = this;
    if (!replicas) return request;
    const writes = this.#writes.get(shard) ?? { open: 0, until: 0 };
    this.#writes.set(shard, writes);
    writes.open++;
    return request.finally(() => {
      writes.open--;
      writes.until = Date.now() + replicas.maxStale;
    });
  }

  /** Whether a shard's replica may lack a write of this client. */
  isAhead(shard: number): boolean {
    const writes = this.#writes.get(shard);
    return writes !== undefined && (writes.open > 0 || Date.now() <= writes.until);
  }

  /** Whether a shard has recently refused to be copied, so that its replica would only forward reads. */
  isUnreplicated(shard: number): boolean {
    return Date.now() < (this.known.bypassUntil.get(shard) ?? 0);
  }

  /** Calls the map. */
  ask<M extends "table" | "reshard" | "progress">(
    call: M,
    ...args: Parameters<MemberCalls[M]>
  ): ReturnType<MemberCalls[M]> {
    this.cost.requests++;
    return stubOf(this.namespace, this.cluster, "map").cacheletCluster(this.cluster, call, ...args);
  }

  /** Fetches the map's table, and returns it. */
  async refresh(): Promise<SlotTable> {
    const assumed = this.known.table;
    const table = await this.ask("table");
    this.known.learn(table, assumed);
    return table;
  }

  /** The number of shards that have ever been used, as far as this client knows. */
  get extent(): number {
    return Math.max(this.#witnessedExtent, this.known.shards.at(-1)! + 1);
  }

  /** Asks the witness for the shards that the table no longer names. */
  async refreshExtent(): Promise<void> {
    this.cost.requests++;
    const record = await stubOf(this.namespace, this.cluster, "witness").cacheletCluster(this.cluster, "witness");
    this.#witnessedExtent = record?.extent ?? 0;
  }

  /**
   * Whether a MOVED error means that `shard` refused a command on `slot`. A script can return the same text after it
   * has written, so the shard's table decides.
   */
  isRedirect(error: ReplyError, shard: number, slot: number): boolean {
    return ownerOf(tableOfError.get(error) ?? this.known.table, slot) !== shard;
  }

  /** The endpoint of a shard or its replica. {@link isRedirect} can classify its errors. */
  endpoint(shard: number, options: ShardOptions): Endpoint {
    return objectEndpoint({
      stub: (isRetry) => new ShardStub(this, shard, options, isRetry),
      renews: true,
      commandTimeout: this.commandTimeout,
      resp2: options.resp2 ?? false,
      onReplyBytes: options.onReplyBytes,
      newDecoder: options.newDecoder,
      onError(error, stub, commands) {
        const table = stub.tableOf(commands);
        if (table) tableOfError.set(error, table);
      },
    });
  }

  /** Opens a session whose output is not decoded. The shard ends it when any of its slots move. */
  attach(shard: number, write: (bytes: Uint8Array) => void, ended: () => void): unknown {
    return new ShardStub(this, shard, { slots: "all" }).attach(write, ended);
  }

  /** The endpoint of a subscription: the shards that own its channels, or all of them for patterns. */
  subscription(args: Args): Endpoint {
    const { commandTimeout } = this;
    let attempts = 0;
    return {
      name: "the cluster",
      commandTimeout,
      connectTimeout: commandTimeout,
      // A shard ends a subscription when its slots move.
      open: (events) =>
        new FanOut(events, () => this.#routes(args), attempts++ > 0 ? this.refresh().then(() => {}) : undefined),
    };
  }

  #routes([command, ...names]: Args): Routes {
    const { owners, shards, changes } = this.known;
    // Like a pattern, CLIENT TRACKING concerns every shard.
    const isPattern = /^(?:psubscribe|client)$/.test(word(command));
    const byShard = new Map<number, Arg[]>();
    // Without names, one shard is asked so that it reports the error.
    for (const shard of names.length === 0 ? [shards[0]!] : isPattern ? shards : []) byShard.set(shard, names);
    for (const name of isPattern ? [] : names) {
      const shard = owners[keySlot(name)]!;
      if (!byShard.get(shard)?.push(name)) byShard.set(shard, [name]);
    }
    return {
      parts: Array.from(byShard, ([shard, own]) => [
        this.endpoint(shard, { slots: isPattern ? "all" : own.map(keySlot) }),
        [command!, ...own],
      ]),
      isStale: () => this.known.changes !== changes,
    };
  }
}

const isRan = (result: Ran | RpcReplies): result is Ran => typeof result === "object" && "replies" in result;

export interface ShardOptions {
  readonly newDecoder?: (() => Decoder) | undefined;
  readonly onReplyBytes?: ((bytes: number) => void) | undefined;
  /** Returns the window for the next call, if it has one. */
  readonly window?: () => ReplyWindow | undefined;
  readonly resp2?: boolean;
  readonly replicas?: Replicas | undefined;
  /** The shard ends the session when one of these slots moves away. */
  readonly slots?: readonly number[] | "all";
}

/** Makes a shard, or its replica, look like a single object. */
class ShardStub implements CacheletStub {
  readonly #view: View;
  readonly #index: number;
  readonly #options: ShardOptions;
  readonly #stub: MemberStub;
  /** The shard's table for each `execute` call, and for the latest output of the session. */
  readonly #tables = new WeakMap<object, SlotTable>();
  #sessionTable: SlotTable | undefined;

  constructor(view: View, index: number, options: ShardOptions, isRetry?: boolean) {
    this.#view = view;
    this.#index = index;
    this.#options = options;
    this.#stub = stubOf(view.namespace, view.cluster, index, { region: options.replicas?.region, isRetry });
  }

  tableOf(commands: readonly Args[] | undefined): SlotTable | undefined {
    return commands ? this.#tables.get(commands) : this.#sessionTable;
  }

  async execute(commands: readonly Args[]): Promise<RpcReplies> {
    const { cluster, cost, known } = this.#view;
    const { replicas, resp2 = false, window } = this.#options;
    cost.requests++;
    cost.commands += commands.length;
    const assumed = known.table;
    const run = { commands, epoch: assumed.epoch, resp2, ...(window && { window: window() }) };
    const result = await (replicas
      ? this.#stub.cacheletCluster(cluster, "read", this.#index, run, replicas.region, replicas.maxStale)
      : this.#stub.cacheletCluster(cluster, "run", this.#index, run, true));
    const { replies, table, isPassedOn, isUnreplicated } = isRan(result) ? result : ({ replies: result } as Ran);
    if (isPassedOn) cost.requests++;
    if (isUnreplicated) known.bypassUntil.set(this.#index, Date.now() + BYPASS_MS);
    known.learn(table, assumed);
    this.#tables.set(commands, table ?? assumed);
    return replies;
  }

  attach(write: (bytes: Uint8Array) => void, ended: () => void): unknown {
    const { cluster, known, cost } = this.#view;
    const { slots = [] } = this.#options;
    cost.requests++;
    const assumed = known.table;
    const receive = (bytes: Uint8Array, table?: SlotTable) => {
      this.#sessionTable = table ?? this.#sessionTable;
      known.learn(table, assumed);
      write(bytes);
    };
    const watched = slots === "all" ? undefined : slots;
    return this.#stub.cacheletAttach(cluster, this.#index, known.table.epoch, watched, receive, ended);
  }

  async durable(): Promise<void> {
    this.#view.cost.requests++;
    await this.#stub.durable();
  }
}
