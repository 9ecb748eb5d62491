// Sends the commands of one pipeline to the nodes of a cluster, and follows redirects.
//
// A blocked command may be waiting for a later request, so no request may wait for it. A pipeline therefore keeps its place
// in the client's SendOrder only up to a command that blocks. The commands behind that one take a new place afterwards.
import { ClosedError, InterruptedError, ReplyError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import { asReplies, blocks, isCancellation, outlastsClose } from "./blocking.js";
import type { Args } from "./core/endpoint.js";
import { isRepeatable } from "./core/traits.js";
import { word } from "./marks.js";
import type { SendOrder } from "./send-order.js";

/** The most attempts for a command that is redirected, as in other cluster clients. */
export const MAX_REDIRECTS = 16;

/** A command for one node. */
export interface Part<N> {
  readonly args: Args;
  /** The slot of its keys, which determines the node unless `node` is set. */
  readonly slot?: number | undefined;
  readonly node?: N;
  /** Called when a node has replied with anything but a redirect. */
  readonly onReply?: (reply: Reply, node: N) => void;
  reply?: Reply;
}

/** The calls that reach the nodes of a cluster. */
export interface Transport<N> {
  /** The node that owns a slot. */
  owner(slot: number): N;
  /**
   * Runs commands on a node. The arguments and the result are those of `Executor.batch`. If slots can move, it must not
   * block: its replies end before the first command that would, and {@link wait} runs that one.
   */
  send(node: N, commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
  wait?(node: N, args: Args, binary: boolean): Promise<Reply>;
}

/** The state that the pipelines of one session share. */
export interface Router<N> {
  readonly nodes: Transport<N>;
  readonly order: SendOrder;
  isRedirect(reply: Reply, node: N, slot: number | undefined): Promise<boolean>;
}

/** The parts that remain after a round of requests. */
interface Remainder<N> {
  readonly redirected: Part<N>[];
  /** The first part of each entry must block on its node. */
  readonly blocked: [node: N, parts: Part<N>[]][];
}

export class Delivery<N> {
  readonly #router: Router<N>;
  readonly #binary: boolean;
  readonly #onBlocked: (() => void) | undefined;
  /** The number of requests that are in flight or have failed. */
  #unanswered = 0;
  /** The error with which close() has ended a request before it changed anything. */
  #cancellation: unknown;

  constructor(router: Router<N>, binary: boolean, onBlocked?: () => void) {
    this.#router = router;
    this.#binary = binary;
    this.#onBlocked = onBlocked;
  }

  /** Stores a reply in each part. `earlier` are the commands of the same pipeline that have already run. */
  async run(parts: readonly Part<N>[], earlier: readonly Args[]): Promise<void> {
    const commandsOf = (some: readonly Part<N>[]) => [...earlier, ...some.map(({ args }) => args)];
    const ran = () => commandsOf(parts.filter(({ reply }) => reply !== undefined));
    try {
      await this.#advance(parts, 1);
      if (this.#cancellation && outlastsClose(this.#cancellation, ran())) await this.#finishWithoutBlocking(parts);
      if (this.#cancellation) throw this.#cancellation;
    } catch (error) {
      const write = commandsOf(parts).find((args) => !isRepeatable(args));
      if (!(error instanceof ClosedError) || !write) throw error;
      // A ClosedError says that nothing has changed, but other nodes may still run their parts.
      const isOutcomeKnown = error === this.#cancellation || this.#unanswered === 1;
      if (isOutcomeKnown && ran().every(isRepeatable)) throw error;
      throw new InterruptedError(word(write[0]).toUpperCase(), error);
    }
  }

  /** Sends the cancelled parts again, except for the blocking ones. */
  #finishWithoutBlocking(parts: readonly Part<N>[]): Promise<void> {
    this.#cancellation = undefined;
    for (const part of parts) if (blocks(part.args)) part.reply ??= null;
    const cancelled = parts.filter(({ reply }) => reply === undefined);
    return this.#advance(cancelled, 1);
  }

  /** Runs parts until each has a reply or was cancelled. */
  async #advance(parts: readonly Part<N>[], firstTry: number): Promise<void> {
    const { order } = this.#router;
    const remainder: Remainder<N> = { redirected: [], blocked: [] };
    const ticket = order.begin();
    try {
      for (let tries = firstTry, left = parts; left.length > 0; tries++) {
        const turn = order.turn(ticket, tries > 1);
        if (turn) await turn;
        const sent: Promise<void>[] = [];
        this.#byNode(left).forEach((batch, node) => sent.push(this.#send(node, batch, tries, remainder)));
        await (sent.length === 1 ? sent[0] : Promise.all(sent));
        left = remainder.redirected.splice(0);
      }
    } finally {
      order.end();
    }
    if (remainder.blocked.length === 0) return;
    this.#onBlocked?.();
    await Promise.all(remainder.blocked.map(([node, batch]) => this.#block(node, batch, firstTry)));
  }

  #byNode(parts: readonly Part<N>[]): Map<N, Part<N>[]> {
    const batches = new Map<N, Part<N>[]>();
    for (const part of parts) {
      const node = part.node ?? this.#router.nodes.owner(part.slot!);
      const batch = batches.get(node);
      if (batch) batch.push(part);
      else batches.set(node, [part]);
    }
    return batches;
  }

  /** Sends parts to one node. Those that it does not run are added to `remainder`. */
  async #send(node: N, parts: readonly Part<N>[], tries: number, remainder: Remainder<N>): Promise<void> {
    const commands = parts.map(({ args }) => args);
    const request = () => this.#router.nodes.send(node, commands, false, this.#binary);
    const replies = await this.#exchange(node, parts, tries, request);
    if (!replies) return;
    const left = parts.filter(({ reply }) => reply === undefined);
    const hasRedirect = left.length > parts.length - replies.length;
    // The parts behind a blocking command may share a slot with a redirected one, so they are routed again with it.
    if (hasRedirect) for (const part of left) remainder.redirected.push(part);
    else if (left.length > 0) remainder.blocked.push([node, left]);
  }

  /** Waits for the first part on its node, and then runs the others. */
  async #block(node: N, parts: readonly Part<N>[], tries: number): Promise<void> {
    const first = parts[0]!;
    const request = () => this.#router.nodes.wait!(node, first.args, this.#binary).then((one) => [one], asReplies);
    if (!(await this.#exchange(node, parts, tries, request))) return;
    const isRedirected = first.reply === undefined;
    await (isRedirected ? this.#advance(parts, tries + 1) : this.#advance(parts.slice(1), 1));
  }

  /** Makes a request, and stores the replies that are not redirects. Returns all replies, or null if it was cancelled. */
  async #exchange(
    node: N,
    parts: readonly Part<N>[],
    tries: number,
    request: () => Promise<Reply[] | null>,
  ): Promise<Reply[] | null> {
    let replies: Reply[];
    this.#unanswered++;
    try {
      replies = (await request())!;
    } catch (error) {
      if (!isCancellation(error)) throw error;
      this.#cancellation = error;
      return null;
    }
    for (let at = 0; at < replies.length; at++) {
      const part = parts[at]!;
      const reply = replies[at]!;
      const mayRedirect = reply instanceof ReplyError && tries < MAX_REDIRECTS;
      if (mayRedirect && (await this.#router.isRedirect(reply, node, part.slot))) continue;
      part.reply = reply;
      part.onReply?.(reply, node);
    }
    this.#unanswered--;
    return replies;
  }
}
