// Runs an async client's commands on the shards and read replicas of a cluster of Durable Objects.
import type { ClientTraits } from "../../client/backend.js";
import type { Args } from "../../client/core/endpoint.js";
import { SessionExecutor } from "../../client/core/executor.js";
import { Pool } from "../../client/core/pool.js";
import { ShardedExecutor } from "../../client/core/sharded.js";
import { isRepeatable } from "../../client/core/traits.js";
import { isMarked, word } from "../../client/marks.js";
import { commandName } from "../../client/names.js";
import { isForAll, needsAllNodes } from "../../client/scatter.js";
import { ReplyError } from "../../errors/index.js";
import { READS } from "../../generated/reads.js";
import type { Reply } from "../../resp/codec.js";
import type { SyncState } from "../sync-token.js";
import { asksForHistory, historyPlan } from "./history.js";
import { taggedCommand } from "./ratelimit-keys.js";
import { changesSettings } from "./settings-changes.js";
import type { Replicas, ShardOptions, View } from "./view.js";

/** Commands that a replica can answer. */
const reads = new Set([...READS.split(" "), "mget", "exists"]);

/**
 * While a sync token requires a copy younger than this, reads go directly to the shard. The replica would probably
 * forward them, and it pulls twice per age that it is asked for, which a forged token must not be able to speed up.
 */
const MIN_SYNCED_AGE_MS = 1_000;

/** Lowers the age that replicas may serve to what a sync token allows at the time of each call. */
const limitedBy = (sync: SyncState, { region, maxStale }: Replicas): Replicas => ({
  region,
  get maxStale() {
    return Math.min(maxStale, sync.maxAge);
  },
});

/** After a partial restore, shards can teach a client an older and a newer table in turn, forever. */
const MAX_REWINDS = 3;

/** Whether a command depends on which shards there are. */
export const isForCluster = (args: Args): boolean => isForAll(args) || commandName(args) === "scan";

export class ClusterExecutor extends ShardedExecutor<number> {
  /** A script could forge NOSCRIPT to run twice. Shards also lose their script cache whenever they hibernate. */
  readonly sendsSource = true;
  readonly #view: View;
  readonly #options: ShardOptions;
  readonly #sync: SyncState | undefined;
  readonly #replicas = new Map<number, SessionExecutor>();
  /** With state on a shard, such as watched keys, reads must go to the shards. */
  #hasState = false;
  /** Resolves when the outstanding commands for the whole cluster will not be repeated any more, or are blocked. */
  #barrier: Promise<unknown> | undefined;

  constructor(view: View, options: ShardOptions, sync?: SyncState) {
    super({
      owner: (slot) => view.known.owners[slot]!,
      all: () => view.known.shards,
      layout: () => view.known.layout,
      plan: (args) => (asksForHistory(args) ? historyPlan(args, view.extent) : undefined),
      moved: (error, shard, slot) => view.isRedirect(error, shard, slot),
      pool: (shard) => new Pool(view.endpoint(shard, options)),
      subscription: (args) => view.subscription(args),
      pipelines: new Map(),
    });
    this.#view = view;
    this.#options = options;
    this.#sync = sync;
  }

  get traits(): ClientTraits {
    return { identity: this.#view.known, reads: this.#view.replicas && "nearby" };
  }

  protected override send(
    shard: number,
    commands: readonly Args[],
    atomic: boolean,
    binary: boolean,
  ): Promise<Reply[] | null> {
    const view = this.#view;
    const { replicas } = view;
    if (!replicas) return this.sendToShard(shard, commands, atomic, binary);
    this.#hasState ||= commands.some((args) => isMarked(args, "state"));
    if (!commands.every((args) => reads.has(word(args[0]))))
      return view.writing(shard, this.sendToShard(shard, commands, atomic, binary));
    const sync = this.#sync;
    const isTokenTooRecent = sync !== undefined && sync.maxAge < Math.min(replicas.maxStale, MIN_SYNCED_AGE_MS);
    if (atomic || this.#hasState || isTokenTooRecent || view.isAhead(shard) || view.isUnreplicated(shard))
      return this.sendToShard(shard, commands, atomic, binary);
    const replica =
      this.#replicas.get(shard) ??
      new SessionExecutor(
        new Pool(view.endpoint(shard, { ...this.#options, replicas: sync ? limitedBy(sync, replicas) : replicas })),
      );
    this.#replicas.set(shard, replica);
    return replica.batch(commands, false, binary);
  }

  /** The session that WATCH opens would keep its shard awake, so it is closed when the transaction ends. */
  protected sendToShard(
    shard: number,
    commands: readonly Args[],
    atomic: boolean,
    binary: boolean,
  ): Promise<Reply[] | null> {
    const replies = super.send(shard, commands, atomic, binary);
    const session = this.executors.get(shard)?.session;
    const mayUnwatch = session?.state.isInTransaction || commands.some((args) => commandName(args) === "unwatch");
    return mayUnwatch ? replies.finally(() => session?.disconnectIfIdle()) : replies;
  }

  protected override waitAt(shard: number, ...wait: [Args, boolean, AbortSignal | undefined]): Promise<Reply> {
    return this.#view.writing(shard, super.waitAt(shard, ...wait));
  }

  override wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    const prefix = this.#view.cluster.ratelimitPrefix;
    return super.wait(prefix === undefined ? args : taggedCommand(prefix, args), binary, signal);
  }

  override batch(given: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    if (this.isClosed) return super.batch(given, atomic, binary);
    const prefix = this.#view.cluster.ratelimitPrefix;
    const commands = prefix === undefined ? given : given.map((args) => taggedCommand(prefix, args));
    const isClusterWide = commands.some(atomic ? needsAllNodes : isForCluster);
    let liftBarrier: (() => void) | undefined;
    // A blocked command may be waiting for one of the later commands.
    const onBlocked = () => liftBarrier?.();
    const send = () => {
      if (!isClusterWide)
        return atomic ? this.route(commands, true, binary) : this.runPipeline(commands, binary, [], onBlocked);
      return atomic ? this.#onOnlyShard(commands, binary) : this.#inParts(commands, binary, onBlocked);
    };
    const replies = this.#barrier ? this.#barrier.then(send) : send();
    if (isClusterWide) {
      const { promise: barrier, resolve } = Promise.withResolvers<void>();
      this.#barrier = barrier;
      liftBarrier = () => resolve();
      void replies.then(liftBarrier, liftBarrier);
      void barrier.then(() => this.#barrier === barrier && (this.#barrier = undefined));
    }
    return this.track(commands, replies);
  }

  /** A cluster-wide command is allowed in a transaction only with a single shard, so the number of shards must be current. */
  async #onOnlyShard(commands: readonly Args[], binary: boolean): Promise<Reply[] | null> {
    const { moves } = await this.#view.refresh();
    // A transaction is never repeated on a shard that has joined meanwhile.
    if (moves.length > 0 && commands.some(changesSettings))
      throw new ReplyError("CROSSSLOT settings apply to all shards. Change them outside a transaction");
    return this.route(commands, true, binary);
  }

  /** Runs consecutive commands of a pipeline, of which only the last may be for the whole cluster. */
  protected runPipeline(
    commands: readonly Args[],
    binary: boolean,
    earlier: readonly Args[],
    onBlocked: () => void,
  ): Promise<Reply[]> {
    return this.scatter.run(commands, binary, earlier, onBlocked);
  }

  /**
   * A cluster-wide command may be repeated, so later commands wait for it. Otherwise a repeated FLUSHDB would delete
   * their writes.
   */
  async #inParts(commands: readonly Args[], binary: boolean, onBlocked: () => void): Promise<Reply[]> {
    const { known } = this.#view;
    const parts: Reply[][] = [];
    let from = 0;
    for (const [at, args] of commands.entries()) {
      if (!isForCluster(args)) continue;
      // FUNCTION and HOTKEYS need the current table first. A removed shard has outdated libraries and sessions, and a
      // shard that has already run the command rejects a repetition.
      const isOfShardState = /^(?:function|hotkeys)$/.test(word(args[0]));
      if (isOfShardState) await this.#view.refresh();
      if (asksForHistory(args)) await this.#view.refreshExtent();
      let { changes } = known;
      const { rewinds } = known;
      const replies = await this.runPipeline(commands.slice(from, at + 1), binary, commands.slice(0, from), onBlocked);
      // If the table has changed, the command may have missed new shards.
      while (changes !== known.changes) {
        if (known.rewinds - rewinds > MAX_REWINDS)
          throw new ReplyError("ERR the shards disagree about their slots. Restore all objects to the same time");
        ({ changes } = known);
        const [renewed] = await this.scatter.run([args], binary, commands.slice(0, at + 1), onBlocked);
        // A second ACL DELUSER counts no users.
        const keepsFirst = changesSettings(args)
          ? ![replies.at(-1), renewed].some((reply) => reply instanceof ReplyError)
          : isOfShardState && !isRepeatable(args);
        if (!keepsFirst) replies[replies.length - 1] = renewed!;
      }
      parts.push(replies);
      from = at + 1;
    }
    return [...parts, await this.runPipeline(commands.slice(from), binary, commands.slice(0, from), onBlocked)].flat();
  }

  async durable(): Promise<void> {
    await Promise.all(Array.from(this.executors.values(), (shard) => shard.durable()));
  }

  client(): ClusterExecutor {
    return new ClusterExecutor(this.#view, this.#options, this.#sync);
  }
}
