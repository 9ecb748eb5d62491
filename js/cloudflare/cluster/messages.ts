// Carries pub/sub messages between shards. Clients subscribe to a channel on the shard that owns its slot, but a script
// or a transaction publishes on the shard of its keys.
//
// The messages of one turn form a round, which costs one call for each shard that it addresses. The output gate holds
// those calls until the turn's writes are durable. In an asynchronous storage transaction, a round lasts until that ends.
// As in Redis, a message is delivered at most once and never stored.
import { keySlot } from "../../client/scatter.js";
import type { Instance } from "../../database/instance.js";
import { type Delivery, Slots } from "../../database/slots.js";
import { ReplyError } from "../../errors/index.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import { concat, encodeCommand } from "../../resp/codec.js";
import { RequestReader } from "../../resp/requests.js";
import type { OpenTransaction } from "../../storage/internal/open-transaction.js";
import { realSleep } from "../../timing/timers.js";
import type { ClusterName, MemberStub } from "./peers.js";
import type { Shard } from "./shard.js";
import { ownerOf } from "./table.js";

type Message = readonly [channel: Uint8Array, message: Uint8Array];

/** The memory that a queued message takes besides its channel and text. */
const MESSAGE_OVERHEAD_BYTES = 160;

const queuedBytes = ([channel, text]: Message): number => channel.length + text.length + MESSAGE_OVERHEAD_BYTES;

/** The copies for subscribers that one turn makes, rounded up to a whole copy. */
const MAX_COPIES_BYTES = 1 << 20;

const BACKLOG_FULL = `too many messages for channels on other shards: at most ${MAX_BUFFERED_BYTES >> 20} MB can wait for delivery`;

/** The messages of one round for one shard, each as a RESP array, with the transaction in which it was published. */
interface Outbox {
  readonly entries: [frame: Uint8Array, transaction: OpenTransaction | undefined][];
  bytes: number;
}

/** Calls on one stub arrive in order, so a stub is reused for as long as any of its calls is outstanding. */
interface Route {
  readonly stub: MemberStub;
  calls: number;
}

export class MessageRouter {
  readonly #instance: Instance;
  readonly #slots: Slots;
  readonly #shard: Shard;
  readonly #cluster: ClusterName;
  readonly #stubOf: (shard: number) => MemberStub;
  readonly #routes = new Map<number, Route>();
  /** The unsent messages, by shard. */
  #outboxes = new Map<number, Outbox>();
  /** The rounds that are not delivered yet. */
  readonly #rounds = new Map<number, Promise<void>>();
  #round = 0;
  /** The memory of their messages. */
  #backlogBytes = 0;
  /** Received messages are delivered in order, even if that takes several turns. */
  #delivering: Promise<void> = Promise.resolve();

  constructor(instance: Instance, shard: Shard, cluster: ClusterName, stubOf: (shard: number) => MemberStub) {
    this.#instance = instance;
    this.#slots = new Slots(instance);
    this.#shard = shard;
    this.#cluster = cluster;
    this.#stubOf = stubOf;
    this.#slots.forwardMessages((...message) => this.#admit(message));
  }

  /** The round that the next message joins. */
  get round(): number {
    return this.#round;
  }

  /** Resolves when this round and the later ones have been delivered or have failed. Undefined if none is pending. */
  deliveredSince(first: number): Promise<unknown> | undefined {
    if (this.#rounds.size === 0) return undefined;
    const pending = [...this.#rounds].filter(([round]) => round >= first);
    return pending.length > 0 ? Promise.all(pending.map(([, delivered]) => delivered)) : undefined;
  }

  /**
   * Delivers the messages of a shard whose table has this epoch. If a channel has moved since, its messages are passed
   * on. Each such step needs a newer table, so shards that disagree cannot send a message in a circle.
   */
  async receive(epoch: number, frames: Uint8Array): Promise<void> {
    const { table, index } = this.#shard;
    const { round } = this;
    const own: Delivery[] = [];
    for (const [channel, text] of new RequestReader(frames.length).take(frames)) {
      const hasMoved = table.epoch > epoch && ownerOf(table, keySlot(channel!)) !== index;
      // These need no limit here, because they count toward their sender's backlog until this call ends.
      if (hasMoved) this.#enqueue([channel!, text!]);
      else own.push({ channel: channel!, message: text!, nextReceiver: 0 });
    }
    const passedOn = this.deliveredSince(round);
    const delivered = this.#delivering.then(() => this.#deliver(own.reverse()));
    this.#delivering = delivered.catch(() => {});
    await Promise.all([delivered, passedOn]);
  }

  /** Each subscriber gets a copy, so the copies may fit in memory only if the runtime sends some before more are made. */
  async #deliver(pending: Delivery[]): Promise<void> {
    let refusal: ReplyError | undefined;
    for (;;) {
      try {
        this.#slots.deliver(pending, MAX_COPIES_BYTES);
      } catch (error) {
        if (!(error instanceof ReplyError)) throw error;
        refusal = error;
      }
      if (pending.length === 0) break;
      await realSleep(0);
    }
    if (refusal) throw refusal;
  }

  /** Queues a message that was published on this shard, or returns the reason why PUBLISH must fail. */
  #admit(message: Message): string | undefined {
    if (this.#backlogBytes + queuedBytes(message) > MAX_BUFFERED_BYTES) return BACKLOG_FULL;
    this.#enqueue(message);
    return undefined;
  }

  #enqueue(message: Message): void {
    const [channel] = message;
    const bytes = queuedBytes(message);
    this.#backlogBytes += bytes;
    const transaction = this.#instance.persistence?.store.openTransaction;
    if (this.#outboxes.size === 0) this.#beginRound(transaction?.ended ?? Promise.resolve());
    const owner = ownerOf(this.#shard.table, keySlot(channel));
    const outbox = this.#outboxes.get(owner) ?? { entries: [], bytes: 0 };
    this.#outboxes.set(owner, outbox);
    outbox.entries.push([encodeCommand(message), transaction]);
    outbox.bytes += bytes;
  }

  /**
   * A round does not wait for the previous one. A call continues the depth of the object's latest request, so two shards
   * that sent in response to each other's calls would exceed Cloudflare's limit on nested calls.
   */
  #beginRound(due: Promise<void>): void {
    const round = this.#round;
    const { epoch } = this.#shard.table;
    const send = async () => {
      const outboxes = this.#outboxes;
      this.#outboxes = new Map();
      this.#round++;
      await Promise.all(Array.from(outboxes, ([owner, outbox]) => this.#send(owner, epoch, outbox)));
      this.#rounds.delete(round);
    };
    this.#rounds.set(round, due.then(send));
  }

  /** Never rejects, because the publisher's writes have succeeded. A failed call may have arrived, so it is not repeated. */
  async #send(owner: number, epoch: number, { entries, bytes }: Outbox): Promise<void> {
    const frames = entries.splice(0).flatMap(([frame, transaction]) => (transaction?.isRolledBack ? [] : [frame]));
    const count = frames.length;
    let route = this.#routes.get(owner);
    try {
      if (count === 0) return;
      route ??= { stub: this.#stubOf(owner), calls: 0 };
      this.#routes.set(owner, route);
      route.calls++;
      await route.stub.cacheletCluster(this.#cluster, "publish", owner, epoch, concat(frames.splice(0)));
      if (--route.calls > 0) return;
    } catch (error) {
      console.error(
        `cachelet: ${count} pub/sub messages may not have reached shard ${this.#cluster.name}:${owner}: ${(error as Error).message}`,
      );
    } finally {
      this.#backlogBytes -= bytes;
    }
    // The stub is idle, or it has failed and stays broken.
    if (this.#routes.get(owner) === route) this.#routes.delete(owner);
  }
}
