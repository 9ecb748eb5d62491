// The REST backend for a cluster of Durable Objects.
import { commandsOf } from "../../client/arguments.js";
import { word } from "../../client/marks.js";
import type { Backend } from "../../client/backend.js";
import { AsyncClient } from "../../client/portable.js";
import type { Listener } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import { WAITING } from "../../generated/commands.js";
import { type BackendRequest, discarded, type Step } from "../../http/backend.js";
import { type EventFeed, eventOf, type EventSink, eventStream } from "../../http/events.js";
import type { Answer, Call } from "../../http/request.js";
import { refuseSession, textOf } from "../../http/rest-protocol.js";
import { Router } from "../../http/router.js";
import { type Arg, concat, type Reply } from "../../resp/codec.js";
import { encodeReply } from "../../resp/encode-reply.js";
import { explained, runWithDynamicLimits } from "./ratelimit.js";
import { revokeOnShards } from "./scoped.js";
import type { View } from "./view.js";

/** Shards send messages without backpressure, so a subscriber that falls this far behind is disconnected. */
const MAX_QUEUED_BYTES = 8 << 20;

const blocking = new Set(commandsOf(WAITING).map(({ words }) => words[0]!.toLowerCase()));

/** Handles one request, and closes `executor` after using it. Its replies must have RESP2's shapes. A null `token` disables authentication. */
export function answerRest(call: Call, token: string | null, executor: Backend, view: View): Promise<Answer> {
  const backend = { open: () => new ClusterRequest(executor, view) };
  return new Router(backend, { token }, (revocation) => revokeOnShards(revocation, view)).answer(call);
}

const isCommand = (step: Step): step is readonly Arg[] => !(step instanceof ReplyError);

class ClusterRequest implements BackendRequest {
  readonly #executor: Backend;
  readonly #view: View;

  constructor(executor: Backend, view: View) {
    this.#executor = executor;
    this.#view = view;
  }

  refuse(args: readonly Arg[]): ReplyError | undefined {
    return refuseSession(args, blocking.has(word(args[0])));
  }

  async run(steps: readonly Step[], binary: boolean): Promise<Reply[]> {
    const replies = await this.#batch(steps.filter(isCommand), false, binary);
    let next = 0;
    return steps.map((step) => (isCommand(step) ? replies[next++]! : step));
  }

  async runRaw(steps: readonly Step[]): Promise<Uint8Array> {
    return concat((await this.run(steps, true)).flatMap((reply) => encodeReply(reply, true)));
  }

  async transact(steps: readonly Step[], binary: boolean): Promise<Reply[]> {
    const refused = steps.find((step) => step instanceof ReplyError);
    if (refused) throw discarded(refused);
    try {
      return await this.#batch(steps.filter(isCommand), true, binary);
    } catch (error) {
      // EXEC's own error does not say which command failed.
      throw error instanceof ReplyError && error.cause instanceof ReplyError ? discarded(error.cause) : error;
    }
  }

  subscribe(command: "subscribe" | "psubscribe", channels: readonly Arg[]): ReadableStream<Uint8Array> {
    return eventStream((sink) => feed(new AsyncClient<Uint8Array>(this.#executor, true), command, channels, sink), {
      highWaterMark: MAX_QUEUED_BYTES,
      size: (bytes) => bytes.length,
    });
  }

  async #batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    const { cluster, known } = this.#view;
    const prefix = cluster.ratelimitPrefix;
    // A new executor watches no keys, so a transaction never returns null.
    const send = async (commands: readonly (readonly Arg[])[]) =>
      commands.length === 0 ? [] : (await this.#executor.batch(commands, atomic, binary))!;
    try {
      const replies = await (prefix === undefined || atomic
        ? send(commands)
        : runWithDynamicLimits(prefix, commands, send));
      return replies.map((reply, at) => explained(prefix, known.shards.length > 1, commands[at]!, reply));
    } finally {
      // The commands have run, so a failure to close must not replace their replies.
      await this.#executor.close().catch(() => {});
    }
  }
}

/** Subscribes with `client`, and sends the events that a single engine would. */
function feed(
  client: AsyncClient<Uint8Array>,
  command: "subscribe" | "psubscribe",
  channels: readonly Arg[],
  sink: EventSink,
): EventFeed {
  const send = (...parts: Reply[]) => {
    if (sink.hasCapacity()) sink.send(eventOf(parts));
    else sink.end(`ERR the subscriber is too slow: more than ${MAX_QUEUED_BYTES} bytes are queued`);
  };
  const listener: Listener<Uint8Array> = ({ pattern, channel, message }) => {
    if (pattern === undefined) send("message", channel, textOf(message));
    else send("pmessage", pattern, channel, textOf(message));
  };
  const onSubscribe = () => {
    const confirmed = new Set<string>();
    for (const name of channels.map(textOf)) send(command, name, confirmed.add(name).size);
  };
  const end = (error?: unknown) =>
    sink.end(error instanceof ReplyError ? error.message : "ERR the cluster cannot be reached");
  // The listener never falls behind. The stream's queue has the limit, and it admits one message of any size.
  const subscribed = client[command]([...new Set(channels)], listener, { onSubscribe, limit: Number.MAX_SAFE_INTEGER });
  subscribed.then((subscription) => subscription.done).then(end, end);
  return {
    close() {
      subscribed.then((subscription) => subscription.unsubscribe()).catch(() => {});
      client.close().catch(() => {});
    },
  };
}
