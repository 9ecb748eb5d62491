// The parts of a REST backend whose commands run through an async client: a cluster's, and that of upstashRequester().
import { blockingCommands } from "../client/blocking.js";
import { word } from "../client/marks.js";
import type { AsyncClient } from "../client/portable.js";
import type { Listener, SubscribeOptions, Subscription } from "../client/subscription.js";
import { ReplyError } from "../errors/index.js";
import { type Arg, concat, type Reply } from "../resp/codec.js";
import { encodeReply } from "../resp/encode-reply.js";
import { type BackendRequest, discarded, type Step } from "./backend.js";
import { refuseSession, textOf } from "./rest-protocol.js";

export type Commands = readonly (readonly Arg[])[];

/** Runs the commands of one request. Its replies have RESP2's shapes, and include errors. */
export type RunBatch = (commands: Commands, atomic: boolean, binary: boolean) => Promise<Reply[]>;

const isCommand = (step: Step): step is readonly Arg[] => !(step instanceof ReplyError);

let blocking: Set<string> | undefined;

export class RunnerRequest implements BackendRequest {
  readonly subscribe: BackendRequest["subscribe"];
  readonly #batch: RunBatch;

  constructor(batch: RunBatch, subscribe: BackendRequest["subscribe"]) {
    this.#batch = batch;
    this.subscribe = subscribe;
  }

  refuse(args: readonly Arg[]): ReplyError | undefined {
    blocking ??= new Set(blockingCommands.map(({ words }) => word(words[0])));
    return refuseSession(args, blocking.has(word(args[0])));
  }

  async run(steps: readonly Step[], binary: boolean): Promise<Reply[]> {
    const commands = steps.filter(isCommand);
    const replies = commands.length === 0 ? [] : await this.#batch(commands, false, binary);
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
}

/** Subscribes with `client`, and passes `send` the confirmations and messages that a single engine would send. */
export function subscribeForEvents<B>(
  client: AsyncClient<B>,
  command: "subscribe" | "psubscribe",
  channels: readonly Arg[],
  send: (parts: Reply[]) => void,
  options: Pick<SubscribeOptions, "limit" | "signal">,
): Promise<Subscription<B>> {
  const listener: Listener<B> = ({ pattern, channel, message }) => {
    const text = textOf(message as Arg);
    send(pattern === undefined ? ["message", channel, text] : ["pmessage", pattern, channel, text]);
  };
  const onSubscribe = () => {
    const confirmed = new Set<string>();
    for (const name of channels.map(textOf)) send([command, name, confirmed.add(name).size]);
  };
  return client[command]([...new Set(channels)], listener, { ...options, onSubscribe });
}
