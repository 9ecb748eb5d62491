// The client of a cluster of Durable Objects. It finds the shard of a key by itself: with the table that the cluster was born with, or
// the newest one that any answer brought. A command costs one request to one object; a pipeline one to each shard that it touches.
import { checkOptions } from "../../errors/options.js";
import type { Connection, Transport } from "../../database/connection.js";
import { isForAll, Scatter, slotOf } from "../../client/scatter.js";
import { isMarked, word } from "../../client/marks.js";
import { type Executor, AsyncClient } from "../../client/portable.js";
import type { Reply } from "../../resp/codec.js";
import type { Arg } from "../../engine/types.js";
import { ClosedError, ReplyError } from "../../errors/index.js";
import { READS } from "../../generated/reads.js";
import type { RemoteExecutor } from "../client.js";
import { bodyOf } from "../../http/request.js";
import { Listening } from "./listening.js";
import { type ObjectNamespace, stubOf } from "./member.js";
import { type Region, regionOf } from "./regions.js";
import { answerRest } from "./rest.js";
import { upgrade } from "./socket.js";
import { checkShards, rangesOf, shardsOf } from "./table.js";
import { type ClusterCost, ShardStub, View } from "./view.js";

export type { ClusterCost } from "./view.js";

/** What a cluster is. */
export interface ClusterOptions {
  /** How many objects it is born with. Later `reshard` says how many there are. */
  shards: number;
  /** Its name; the names of its objects begin with it. `cache` by default. */
  name?: string;
  /** Where its objects are created, as `weur`: it counts when each is used for the first time. */
  locationHint?: string;
  /** Where its objects have to stay, as `eu`. A cluster in another jurisdiction is another cluster. */
  jurisdiction?: string;
  /** The token that requests to {@link Cluster.fetch} need; `null` asks for none. */
  token?: string | null;
  /** Reads from replicas in this region, as `apac`, or in the region of a request's visitor. In that of `locationHint` the shards answer. */
  readFrom?: Region | Request;
  /** How old the keys of a replica may be, in milliseconds; 1,000 by default. */
  maxStale?: number;
}

/** How a cluster is. */
export interface ClusterStatus {
  /** Rises with each change of who has which slots. */
  epoch: number;
  /** Whether slots are moving, or what was left behind by them is being deleted. */
  isBusy: boolean;
  shards: { shard: number; slots: number; keys: number; memory: number }[];
  /** Slots on their way from one shard to another, and what stands in the way. */
  moves: { from: number; to: number; slots: number; problem?: string }[];
  /** Present if the latest `reshard(shards)` could not succeed and is being, or has been, rolled back. */
  failure?: { shards: number; reason: string };
}

/** Most times that a command is sent after its slot. */
const TRIES = 16;

/** What any copy of the keys answers alike. */
const reads = new Set([...READS.split(" "), "mget", "exists"]);

/** Whether a command depends on which shards there are. */
const isForCluster = (args: readonly Arg[]) => isForAll(args) || word(args[0]) === "scan";

export class ClusterExecutor implements Executor {
  readonly #view: View;
  readonly #resp2: boolean;
  readonly #scatter: Scatter<number>;
  readonly #shards = new Map<number, RemoteExecutor>();
  readonly #replicas = new Map<number, RemoteExecutor>();
  /** It has state at shards, as watched keys: what it reads has to be theirs. */
  #hasState = false;
  /** Resolves when the commands for the whole cluster that are on their way will be repeated no more. */
  #barrier: Promise<unknown> | undefined;
  /** The subscription that was opened last. */
  #listening: Listening | undefined;
  #isClosed = false;
  readonly database = 0;
  /** A script could forge NOSCRIPT to run twice. Shards also lose their script cache whenever they hibernate. */
  readonly sendsSource = true;

  constructor(view: View, resp2 = false) {
    this.#view = view;
    this.#resp2 = resp2;
    this.#scatter = new Scatter({
      owner: (slot) => view.known.owners[slot]!,
      all: () => view.known.shards,
      send: (...sending) => this.#send(...sending),
      moved: (error, shard, slot) => view.isRedirect(error, shard, slot),
    });
  }

  #send(
    shard: number,
    commands: readonly (readonly Arg[])[],
    atomic: boolean,
    binary: boolean,
  ): Promise<Reply[] | null> {
    const view = this.#view;
    this.#hasState ||= commands.some((args) => isMarked(args, "state"));
    const isRead = commands.every((args) => reads.has(word(args[0])));
    const replicas = isRead && !atomic && !this.#hasState && !view.isAhead(shard) ? view.replicas : undefined;
    const executors = replicas ? this.#replicas : this.#shards;
    const there = executors.get(shard) ?? new ShardStub(view, shard, this.#resp2, replicas).executor(false);
    executors.set(shard, there);
    const request = there.batch(commands, atomic, binary);
    return isRead ? request : view.writing(shard, request);
  }

  async run(args: readonly Arg[], binary: boolean): Promise<Reply> {
    const [reply] = (await this.batch([args], false, binary))!;
    if (reply instanceof ReplyError) throw reply;
    return reply!;
  }

  async batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    if (this.#isClosed) throw new ClosedError("this client");
    const isBarrier = !atomic && commands.some(isForCluster);
    const run = () =>
      atomic
        ? this.#scatter.transaction(commands, binary)
        : isBarrier
          ? this.#inParts(commands, binary)
          : this.#scatter.run(commands, binary);
    const replies = this.#barrier ? this.#barrier.then(run) : run();
    if (isBarrier) {
      const barrier = (this.#barrier = replies.catch(() => {}));
      void barrier.then(() => this.#barrier === barrier && (this.#barrier = undefined));
    }
    return replies;
  }

  /** A command for the whole cluster may be repeated, so those behind it wait: a second FLUSHDB would delete what they wrote. */
  async #inParts(commands: readonly (readonly Arg[])[], binary: boolean): Promise<Reply[]> {
    const { known } = this.#view;
    const parts: Reply[][] = [];
    let from = 0;
    for (const [at, args] of commands.entries()) {
      if (!isForCluster(args)) continue;
      // An object that is no shard any more has other libraries, and a shard that was asked before refuses the repetition.
      const isOfLibraries = word(args[0]) === "function";
      if (isOfLibraries) await this.#view.refresh();
      let { changes } = known;
      const replies = await this.#scatter.run(commands.slice(from, at + 1), binary);
      // Who asked all shards by an old table has not asked those that came since.
      while (changes !== known.changes) {
        ({ changes } = known);
        const [renewed] = await this.#scatter.run([args], binary);
        if (!isOfLibraries) replies[at - from] = renewed!;
      }
      parts.push(replies);
      from = at + 1;
    }
    return [...parts, await this.#scatter.run(commands.slice(from), binary)].flat();
  }

  /** A wait has a session of its own at the shard of its keys. */
  async wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply> {
    const slot = slotOf(args);
    if (slot === undefined) return this.run(args, binary);
    for (let tries = 1; ; tries++) {
      const shard = this.#view.known.owners[slot]!;
      const session = new ShardStub(this.#view, shard, false).executor(true);
      let abort = () => {};
      const aborted = new Promise<never>((_, reject) => {
        abort = () => reject(signal!.reason);
        signal?.addEventListener("abort", abort);
      });
      try {
        return await this.#view.writing(shard, Promise.race([session.run(args, binary), aborted]));
      } catch (error) {
        if (
          !(error instanceof ReplyError && error.code === "MOVED") ||
          tries === TRIES ||
          !(await this.#view.isRedirect(error, shard, slot))
        )
          throw error;
      } finally {
        signal?.removeEventListener("abort", abort);
        void session.close();
      }
    }
  }

  connect(transport: Transport): Connection {
    return (this.#listening = new Listening(this.#view, transport));
  }

  async arrived(): Promise<void> {
    await this.#listening?.arrived();
  }

  whyEnded(): unknown {
    return new ClosedError("this session");
  }

  attend(): () => void {
    return () => {};
  }

  async durable(): Promise<void> {
    await Promise.all([...this.#shards.values()].map((shard) => shard.durable()));
  }

  client(): Executor {
    return new ClusterExecutor(this.#view, this.#resp2);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#shards.values()].map((shard) => shard.close()));
  }
}

/** The client of a cluster: the methods of `db.portable()`, and what a cluster has beside them. */
export class Cluster extends AsyncClient {
  readonly #view: View;
  readonly #token: string | null | undefined;

  /** @internal */
  constructor(view: View, token: string | null | undefined) {
    super(new ClusterExecutor(view));
    this.#view = view;
    this.#token = token;
  }

  /** Answers a request for the whole cluster: Upstash's REST protocol, and RESP over WebSocket. */
  async fetch(request: Request): Promise<Response> {
    const token = this.#token;
    if (token === undefined || token === "")
      return new Response('{"error":"ERR no token is configured. Pass the token option to cluster()"}', {
        status: 503,
        headers: { "content-type": "application/json" },
      });
    const url = new URL(request.url);
    const header = (name: string) => request.headers.get(name);
    const executors = (resp2: boolean) => new ClusterExecutor(this.#view, resp2);
    if (header("upgrade")?.toLowerCase() === "websocket") return upgrade(header, url, token, executors);
    const call = {
      method: request.method,
      target: url.pathname + url.search,
      host: url.host,
      header,
      body: (most: number) => bodyOf(request, most),
    };
    const { status, headers, body } = await answerRest(call, token, executors(true));
    return new Response(body, { status, headers });
  }

  /**
   * Resizes the cluster while it serves traffic, and resolves once the migration is scheduled. {@link status} reports
   * its progress, or why it was rolled back. Another call changes the goal.
   */
  async reshard(shards: number): Promise<void> {
    this.#view.known.learn(await this.#view.ask("reshard", checkShards(shards)));
  }

  /** Asks all objects how they are. */
  async status(): Promise<ClusterStatus> {
    const { cluster, namespace, cost } = this.#view;
    const [table, { isBusy, problems, failure }] = await Promise.all([
      this.#view.ask("table"),
      this.#view.ask("progress"),
    ]);
    this.#view.known.learn(table);
    const count = (ranges: readonly (readonly [number, number])[]) =>
      ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    const shards = await Promise.all(
      shardsOf(table).map(async (shard) => {
        cost.requests++;
        return {
          shard,
          slots: count(rangesOf(table, shard)),
          ...(await stubOf(namespace, cluster, shard).cacheletCluster(cluster, "figures", shard)),
        };
      }),
    );
    const moves = table.moves.map(({ from, to, ranges }) => {
      const problem = problems.find(([shard]) => shard === to || shard === from)?.[1];
      return { from, to, slots: count(ranges), ...(problem === undefined ? {} : { problem }) };
    });
    return { epoch: table.epoch, isBusy, shards, moves, ...(failure ? { failure } : {}) };
  }

  /** What this client has cost so far. */
  cost(): ClusterCost {
    return { ...this.#view.cost };
  }
}

/**
 * A client of a cache over several Durable Objects of one class, `env.CACHE`. All clients of a cluster give the same name.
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
  });
  const { shards, name = "cache", locationHint, jurisdiction, token, readFrom, maxStale = 1_000 } = options;
  checkShards(shards);
  if (typeof name !== "string" || name === "" || /[\s:,]/.test(name))
    throw new TypeError(
      `invalid cluster name ${JSON.stringify(name)}: it must be a non-empty string without whitespace, colons or commas`,
    );
  if (typeof (namespace as ObjectNamespace | undefined)?.idFromName !== "function")
    throw new TypeError("cluster() requires a Durable Object namespace binding, such as env.CACHE");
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
      },
      replicas,
    ),
    token,
  );
}
