// What a client knows of a cluster of Durable Objects, and how it reaches one of them.
import type { Arg } from "../../engine/types.js";
import type { ReplyError } from "../../errors/index.js";
import { type CacheletStub, RemoteExecutor } from "../client.js";
import { type ClusterName, type MemberCalls, type MemberStub, type ObjectNamespace, stubOf } from "./member.js";
import type { Region } from "./regions.js";
import { ownerOf, ownersOf, type SlotTable, tableAtBirth } from "./table.js";

/** What a client has cost, as Cloudflare counts. */
export interface ClusterCost {
  /** Requests to objects. A session that stays, for a subscription or a wait, is one; a read that a replica passes on is two. */
  requests: number;
  /** Commands in them. */
  commands: number;
}

/** The replicas that a client reads from, and how many milliseconds old their keys may be. */
export interface Replicas {
  readonly region: Region;
  readonly maxStale: number;
}

/** What is known of a cluster in this isolate. */
class Known {
  table!: SlotTable;
  owners!: Uint16Array;
  /** All that have slots. */
  shards!: readonly number[];
  /** Rises when slots turn out to be elsewhere. */
  changes = 0;

  /** @param shards how many it may have been born with: the first answer says what is so */
  constructor(shards: number) {
    this.#take({ ...tableAtBirth(shards), epoch: -1 });
  }

  #take(table: SlotTable): void {
    this.table = table;
    this.owners = ownersOf(table);
    this.shards = [...new Set(table.runs.map(([shard]) => shard))].sort((a, b) => a - b);
  }

  learn(table: SlotTable | undefined): void {
    if (!table || table.epoch <= this.table.epoch) return;
    if (String(table.runs) !== String(this.table.runs)) this.changes++;
    this.#take(table);
  }
}

/** Plain data, so requests may share it. */
const known = new WeakMap<ObjectNamespace, Map<string, Known>>();

function knownOf(namespace: ObjectNamespace, { name, jurisdiction, shards }: ClusterName): Known {
  const clusters = known.get(namespace) ?? new Map<string, Known>();
  known.set(namespace, clusters);
  const key = `${jurisdiction ?? ""} ${name}`;
  const there = clusters.get(key) ?? new Known(shards);
  clusters.set(key, there);
  return there;
}

/** For each error reply, the table that the shard had when it ran the command. */
const tableOfError = new WeakMap<ReplyError, SlotTable>();

/** A cluster as one client sees it. */
export class View {
  readonly cost: ClusterCost = { requests: 0, commands: 0 };
  readonly known: Known;
  /** By shard: how many writes of this client are on their way, and until when a replica may lack the others. */
  readonly #writes = new Map<number, { open: number; until: number }>();

  constructor(
    readonly namespace: ObjectNamespace,
    readonly cluster: ClusterName,
    readonly replicas?: Replicas,
  ) {
    this.known = knownOf(namespace, cluster);
  }

  /** Notes a request that may write. */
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

  /** Asks the map. */
  ask<M extends "table" | "reshard" | "progress">(
    call: M,
    ...args: Parameters<MemberCalls[M]>
  ): ReturnType<MemberCalls[M]> {
    this.cost.requests++;
    return stubOf(this.namespace, this.cluster, "map").cacheletCluster(this.cluster, call, ...args);
  }

  async refresh(): Promise<void> {
    this.known.learn(await this.ask("table"));
  }

  /**
   * Whether a MOVED error means that `shard` refused a command on `slot`. A script can return the same text after it
   * has written, so the shard's table decides.
   */
  async isRedirect(error: ReplyError, shard: number, slot: number): Promise<boolean> {
    const table = tableOfError.get(error);
    if (table) return ownerOf(table, slot) !== shard;
    // Shards of earlier releases send no table in sessions. The map's table is the closest substitute.
    if (this.known.owners[slot] === shard) await this.refresh();
    return this.known.owners[slot] !== shard;
  }
}

/** A shard, or its replica, as a client of one object sees it. */
export class ShardStub implements CacheletStub {
  /**
   * What is asked of one stub arrives in order, and one whose object has ended is of no use any more: so it is kept while it has something to
   * answer.
   */
  #stub: MemberStub | undefined;
  #open = 0;
  /** The shard's table for each `execute` call, and for the latest output of the session. */
  readonly #tables = new WeakMap<object, SlotTable>();
  #sessionTable: SlotTable | undefined;

  constructor(
    readonly view: View,
    readonly index: number,
    readonly resp2: boolean,
    readonly replicas?: Replicas,
  ) {}

  /** Creates the executor for this stub. {@link View.isRedirect} can classify its errors. */
  executor(isSession: boolean): RemoteExecutor {
    return new RemoteExecutor(this, isSession, this.resp2, (error, commands) => {
      const table = commands ? this.#tables.get(commands) : this.#sessionTable;
      if (table) tableOfError.set(error, table);
    });
  }

  async execute(commands: readonly (readonly Arg[])[]): Promise<Uint8Array | ReadableStream<Uint8Array>> {
    const { view, index, replicas } = this;
    view.cost.requests++;
    view.cost.commands += commands.length;
    this.#stub ??= stubOf(view.namespace, view.cluster, index, replicas?.region);
    this.#open++;
    try {
      const assumed = view.known.table;
      const run = { commands, epoch: assumed.epoch, resp2: this.resp2 };
      const { replies, table, isPassedOn } = await (replicas
        ? this.#stub.cacheletCluster(view.cluster, "read", index, run, replicas.region, replicas.maxStale)
        : this.#stub.cacheletCluster(view.cluster, "run", index, run));
      if (isPassedOn) view.cost.requests++;
      view.known.learn(table);
      this.#tables.set(commands, table ?? assumed);
      return replies;
    } finally {
      if (--this.#open === 0) this.#stub = undefined;
    }
  }

  attach(write: (bytes: Uint8Array) => void, ended: () => void): unknown {
    return this.listen([], write, ended);
  }

  /** The same, to be ended when one of these slots goes elsewhere; without any when one that the shard has does. */
  listen(slots: readonly number[] | undefined, write: (bytes: Uint8Array) => void, ended: () => void): unknown {
    const { namespace, cluster, known, cost } = this.view;
    cost.requests++;
    this.#sessionTable = undefined;
    return stubOf(namespace, cluster, this.index).cacheletAttach(
      cluster,
      this.index,
      known.table.epoch,
      slots,
      (bytes, table) => {
        this.#sessionTable = table ?? this.#sessionTable;
        known.learn(table);
        write(bytes);
      },
      ended,
    );
  }

  async durable(): Promise<void> {
    this.view.cost.requests++;
    await stubOf(this.view.namespace, this.view.cluster, this.index).durable();
  }
}
