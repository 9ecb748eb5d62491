// Runs the pipelines of a WebSocket client in windows, so that the Worker never holds more than a few of their replies.
// No shard ever waits for a client: the next call is made once the client has taken the replies before it.
import type { Args } from "../../client/core/endpoint.js";
import { SessionExecutor } from "../../client/core/executor.js";
import { Pool } from "../../client/core/pool.js";
import { Delivery } from "../../client/delivery.js";
import { isMarked } from "../../client/marks.js";
import { ClosedError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { TypedDecoder } from "../../resp/typed-decoder.js";
import type { Backlog } from "./backlog.js";
import { ClusterExecutor } from "./executor.js";
import { PartialPipeline } from "./partial-pipeline.js";
import type { PipelineScripts } from "./pipeline-scripts.js";
import type { ReplyWindow } from "./reply-window.js";
import type { ShardOptions, View } from "./view.js";

/**
 * A session on a shard, such as that of WATCH, has no window. It takes so many commands at once, which spares the reads of
 * a typical transaction a billed call.
 */
const MAX_SESSION_COMMANDS = 8;

/** The connection that a pipeline's replies are for. */
export interface PipelineClient {
  readonly backlog: Backlog;
  readonly scripts: PipelineScripts;
  /** Whether the client has disconnected, so that only its writes matter. */
  isGone(): boolean;
  /** Called as replies arrive from the shards. */
  readonly onReplyBytes: (bytes: number) => void;
  /** Sends the next replies, and resolves when they have left. Replies of `heldBytes` are still waiting for their turn. */
  sendEarly(replies: readonly Reply[], heldBytes: number): Promise<void>;
}

const needsSession = (args: Args): boolean => isMarked(args, "state");

/** It runs one batch at a time. `batch()` resolves with the replies that were not sent early, which include the last. */
export class SocketExecutor extends ClusterExecutor {
  readonly #view: View;
  readonly #options: ShardOptions;
  readonly #client: PipelineClient;
  readonly #onAnswered: (commands: readonly Args[]) => void;
  readonly #marker = crypto.randomUUID().slice(-12);
  /** The window of each call, while a round is in flight. */
  #window: ReplyWindow | undefined;
  /** For the shards on which this client has a session. */
  readonly #sessionless = new Map<number, SessionExecutor>();

  /** `onAnswered` receives the commands whose replies are about to be sent early. */
  constructor(view: View, resp2: boolean, client: PipelineClient, onAnswered: (commands: readonly Args[]) => void) {
    const options: ShardOptions = {
      resp2,
      newDecoder: () => new TypedDecoder(),
      onReplyBytes: client.onReplyBytes,
      window: () => this.#window,
    };
    super(view, options);
    this.#view = view;
    this.#options = options;
    this.#client = client;
    this.#onAnswered = onAnswered;
  }

  /** A waiting async function keeps its variables, so only the other methods refer to replies. */
  protected override async runPipeline(commands: readonly Args[], binary: boolean): Promise<Reply[]> {
    await this.#client.scripts.note(commands);
    const { known } = this.#view;
    const pipeline = new PartialPipeline(commands, this.scatter.plan(commands, binary), (slot) => known.owners[slot]!);
    if (this.#client.isGone()) pipeline.skipReads();
    while (!pipeline.isComplete) {
      // Postponing the only command would not make its reply smaller.
      await this.#runRound(pipeline, binary, commands.length > 1);
      if (this.#client.isGone()) pipeline.skipReads();
      if (pipeline.isComplete) break;
      await this.#sendAnswered(pipeline);
      const { expectedBytes, shards } = pipeline.nextRound();
      if (!(await this.#client.backlog.waitForRoom(expectedBytes * shards))) throw new ClosedError("this client");
    }
    return pipeline.takeAnswered().replies;
  }

  protected override async route(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    await this.#client.scripts.note(commands);
    return super.route(commands, atomic, binary);
  }

  /** Each call's window has the size of the reply that is expected first, and an equal share of the client's window. */
  async #runRound(pipeline: PartialPipeline, binary: boolean, hasWindow: boolean): Promise<void> {
    const { backlog, scripts } = this.#client;
    const { parts, expectedBytes, shards, pendingShards } = pipeline.nextRound();
    const maxBytes = scripts.replyBytes + expectedBytes + Math.ceil(backlog.window / pendingShards);
    this.#window = hasWindow ? { maxBytes, marker: this.#marker } : undefined;
    backlog.reserve(maxBytes * shards);
    try {
      await new Delivery(this.scatter, binary).run(parts, []);
    } finally {
      this.#window = undefined;
      backlog.reserve(0);
    }
    pipeline.endRound(this.#marker);
  }

  #sendAnswered(pipeline: PartialPipeline): Promise<void> {
    const { commands, replies } = pipeline.takeAnswered();
    this.#onAnswered(commands);
    return this.#client.sendEarly(replies, pipeline.heldBytes);
  }

  /** A long run of commands that do not need the shard's session bypasses it, in order to get a window. */
  protected override sendToShard(
    shard: number,
    commands: readonly Args[],
    atomic: boolean,
    binary: boolean,
  ): Promise<Reply[] | null> {
    const send = (some: readonly Args[]) =>
      this.#withScripts(some, (all) => super.sendToShard(shard, all, atomic, binary));
    if (atomic || commands.length <= MAX_SESSION_COMMANDS) return send(commands);
    const statefulAt = commands.findIndex(needsSession);
    const usesSession = statefulAt >= 0 || this.executors.get(shard)?.session.hasState;
    if (!usesSession) return send(commands);
    const stateless = statefulAt < 0 ? commands : commands.slice(0, statefulAt);
    const replies =
      stateless.length > MAX_SESSION_COMMANDS
        ? this.#withScripts(stateless, (all) => this.#sessionlessAt(shard).batch(all, false, binary))
        : send(commands.slice(0, MAX_SESSION_COMMANDS));
    return replies.then((some) => commands.map((_, at) => (at < some!.length ? some![at]! : this.#marker)));
  }

  /** Loads the scripts that `commands` need in the same call. */
  #withScripts(
    commands: readonly Args[],
    send: (all: readonly Args[]) => Promise<Reply[] | null>,
  ): Promise<Reply[] | null> {
    const loads = this.#client.scripts.loadsFor(commands);
    if (loads.length === 0) return send(commands);
    return send([...loads, ...commands]).then((replies) => replies && replies.slice(loads.length));
  }

  #sessionlessAt(shard: number): SessionExecutor {
    const executor =
      this.#sessionless.get(shard) ?? new SessionExecutor(new Pool(this.#view.endpoint(shard, this.#options)));
    this.#sessionless.set(shard, executor);
    return executor;
  }

  override async close(): Promise<void> {
    await super.close();
    await Promise.all(Array.from(this.#sessionless.values(), (executor) => executor.close()));
  }
}
