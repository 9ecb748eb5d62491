// The REST backend for a cluster of Durable Objects.
import type { Backend } from "../../client/backend.js";
import { AsyncClient } from "../../client/portable.js";
import { ReplyError } from "../../errors/index.js";
import type { BackendRequest } from "../../http/backend.js";
import { type EventFeed, eventOf, type EventSink, eventStream } from "../../http/events.js";
import type { Answer, Call } from "../../http/request.js";
import { Router } from "../../http/router.js";
import { type Commands, type RunBatch, RunnerRequest, subscribeForEvents } from "../../http/runner-request.js";
import type { Arg, Reply } from "../../resp/codec.js";
import type { SyncState } from "../sync-token.js";
import { Backlog } from "./backlog.js";
import { ClusterExecutor } from "./executor.js";
import { explained, runWithDynamicLimits } from "./ratelimit.js";
import { revokeOnShards } from "./scoped.js";
import type { View } from "./view.js";

const TOO_SLOW = "ERR the subscriber is too slow: too many messages are queued in this Worker";

const encoder = new TextEncoder();

/** Runs the commands of REST requests: in RESP2, and with the support for `@upstash/ratelimit`. */
export class RestExecutor extends ClusterExecutor {
  readonly #view: View;

  constructor(view: View, sync: SyncState) {
    super(view, { resp2: true }, sync);
    this.#view = view;
  }

  override async batch(commands: Commands, atomic: boolean, binary: boolean): Promise<Reply[]> {
    const { cluster, known } = this.#view;
    const prefix = cluster.ratelimitPrefix;
    // REST requests watch no keys, so a transaction never returns null.
    const send = async (commands: Commands) =>
      commands.length === 0 ? [] : (await super.batch(commands, atomic, binary))!;
    const replies = await (prefix === undefined || atomic
      ? send(commands)
      : runWithDynamicLimits(prefix, commands, send));
    return replies.map((reply, at) => explained(prefix, known.shards.length > 1, commands[at]!, reply));
  }
}

/** Handles one request, and closes `executor`, which wraps a {@link RestExecutor}. A null `token` disables authentication. */
export function answerRest(call: Call, token: string | null, executor: Backend, view: View): Promise<Answer> {
  const batch: RunBatch = async (commands, atomic, binary) => {
    try {
      return (await executor.batch(commands, atomic, binary))!;
    } finally {
      // The commands have run, so a failure to close must not replace their replies.
      await executor.close().catch(() => {});
    }
  };
  const subscribe: BackendRequest["subscribe"] = (command, channels) =>
    eventStream((sink) => feed(new AsyncClient<Uint8Array>(executor, true), command, channels, sink));
  const backend = { open: () => new RunnerRequest(batch, subscribe) };
  return new Router(backend, { token }, (revocation) => revokeOnShards(revocation, view)).answer(call);
}

/** Subscribes with `client`, and closes it when the stream ends. */
function feed(
  client: AsyncClient<Uint8Array>,
  command: "subscribe" | "psubscribe",
  channels: readonly Arg[],
  sink: EventSink,
): EventFeed {
  const write = (bytes: Uint8Array) => {
    sink.send(bytes);
    return sink.hasCapacity();
  };
  const backlog = new Backlog({ write, hasDrained: sink.hasCapacity }, () => sink.end(TOO_SLOW));
  const send = (parts: Reply[]) => backlog.write(encoder.encode(eventOf(parts)));
  const end = (error?: unknown) =>
    backlog
      .sent()
      .then(() => sink.end(error instanceof ReplyError ? error.message : "ERR the cluster cannot be reached"));
  // The listener never falls behind, because the backlog has the limit.
  const subscribed = subscribeForEvents(client, command, channels, send, { limit: Number.MAX_SAFE_INTEGER });
  subscribed.then((subscription) => subscription.done).then(end, end);
  return {
    resume: () => backlog.drained(),
    close() {
      backlog.discard();
      subscribed.then((subscription) => subscription.unsubscribe()).catch(() => {});
      client.close().catch(() => {});
    },
  };
}
