// Tracks a pipeline whose shards may postpone commands, and chooses what to ask for next.
//
// The first round asks every shard, which completes a pipeline of small commands. Each later round asks only the shards
// of the first command without a reply. The Worker thus holds at most one call's replies for each shard.
import { sizeOf } from "../../client/core/cacheable.js";
import type { Args } from "../../client/core/endpoint.js";
import { isRepeatable, isStateful } from "../../client/core/traits.js";
import type { Part } from "../../client/delivery.js";
import { type Plan, replyOf } from "../../client/scatter.js";
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { postponedBytes } from "./reply-window.js";

export interface Round {
  /** All pending parts of the shards that are asked, which keeps the commands of each key in order. */
  readonly parts: readonly Part<number>[];
  /** The number of those shards. */
  readonly shards: number;
  /** The number of shards that the rest of the pipeline needs. */
  readonly pendingShards: number;
  /** The size of the first reply, as far as it is known. */
  readonly expectedBytes: number;
}

const isPending = ({ reply }: Part<number>): boolean => reply === undefined;

const readsKeys = ({ args, slot }: Part<number>): boolean =>
  slot !== undefined && isRepeatable(args) && !isStateful(args);

export class PartialPipeline {
  /** The commands whose replies have not been taken, and their plans. */
  readonly #commands: Args[];
  readonly #plans: Plan<number>[];
  readonly #ownerOf: (slot: number) => number;
  #pending: Part<number>[];
  /** The sizes that the shards have reported for postponed replies. */
  readonly #expected = new Map<Part<number>, number>();
  #isFirstRound = true;

  constructor(commands: readonly Args[], plans: Plan<number>[], ownerOf: (slot: number) => number) {
    this.#commands = [...commands];
    this.#plans = plans;
    this.#ownerOf = ownerOf;
    this.#pending = plans.flatMap(({ parts }) => parts);
  }

  get isComplete(): boolean {
    return this.#pending.length === 0;
  }

  /** The memory of the replies that have arrived and have not been taken. */
  get heldBytes(): number {
    let bytes = 0;
    for (const { parts } of this.#plans) for (const { reply } of parts) if (reply !== undefined) bytes += sizeOf(reply);
    return bytes;
  }

  /** The answered commands must have been taken. */
  nextRound(): Round {
    const pending = this.#pending;
    const pendingShards = new Set(pending.map(this.#shardOf)).size;
    if (this.#isFirstRound) return { parts: pending, shards: pendingShards, pendingShards, expectedBytes: 0 };
    const missing = this.#plans[0]!.parts.filter(isPending);
    const shards = new Set(missing.map(this.#shardOf));
    return {
      parts: pending.filter((part) => shards.has(this.#shardOf(part))),
      shards: shards.size,
      pendingShards,
      expectedBytes: missing.reduce((max, part) => Math.max(max, this.#expected.get(part) ?? 0), 0),
    };
  }

  /** Finds the parts that the round has postponed with this `marker`. */
  endRound(marker: string): void {
    this.#isFirstRound = false;
    for (const part of this.#pending) {
      if (isPending(part)) continue;
      const bytes = postponedBytes(part.reply, marker);
      if (bytes === undefined) this.#expected.delete(part);
      else delete part.reply;
      if (bytes) this.#expected.set(part, bytes);
    }
    this.#pending = this.#pending.filter(isPending);
  }

  /** Answers the pending reads with an error, because nobody will receive their replies. */
  skipReads(): void {
    const skipped = new ReplyError("ERR the client has disconnected");
    for (const part of this.#pending) if (readsKeys(part)) part.reply = skipped;
    this.#pending = this.#pending.filter(isPending);
  }

  /** Removes the commands before the first one that lacks a reply. */
  takeAnswered(): { commands: Args[]; replies: Reply[] } {
    const count = this.isComplete ? Infinity : this.#plans.findIndex(({ parts }) => parts.some(isPending));
    return { commands: this.#commands.splice(0, count), replies: this.#plans.splice(0, count).map(replyOf) };
  }

  readonly #shardOf = (part: Part<number>): number => part.node ?? this.#ownerOf(part.slot!);
}
