// Runs clients' batches on a shard whose slots may be moving.
//
// The caller gets the slot table before a stream's first byte, so the table must hold for the whole batch. A stream
// therefore never overlaps a hold: a large batch waits for the hold to end, and a hold begins only in its turn.
import { word } from "../../client/marks.js";
import { keySlot, keysOf } from "../../client/scatter.js";
import { andThen } from "../../http/backend.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import type { Part } from "../../http/reply-streams.js";
import { encode } from "../../resp/text.js";
import type { CallQueue } from "../object/call-queue.js";
import { withOwnKeys } from "./own-keys.js";
import type { Run } from "./peers.js";
import { type ReplyWindow, WindowFiller } from "./reply-window.js";
import { changesSettings } from "./settings-changes.js";
import type { Shard } from "./shard.js";
import type { EngineSlots } from "./slots.js";
import type { SlotTable } from "./table.js";

type Commands = Run["commands"];

export interface BatchHost {
  readonly queue: CallQueue;
  /** Runs a first part synchronously in a new session. If `stopsAt` accepts a reply, the remaining commands are not run. */
  run(commands: Commands, resp2: boolean, stopsAt?: (reply: Uint8Array) => boolean): Promise<Part>;
}

/** `resumesAfter` is present if the commands without a reply must wait for a hold. */
interface Attempt extends Part {
  readonly table: SlotTable;
  readonly resumesAfter?: Promise<void>;
}

const TRY_AGAIN = encode("-TRYAGAIN ");

export const startsWith = (reply: Uint8Array, prefix: Uint8Array): boolean =>
  prefix.every((byte, at) => reply[at] === byte);

const slotsOf = (commands: Commands): number[] =>
  commands.flatMap((args) => keysOf(args).map((at) => keySlot(args[at]!)));

export class ShardBatches {
  readonly #host: BatchHost;
  readonly #shard: Shard;
  readonly #slots: EngineSlots;
  /** The size of the replies of the batches that are waiting for the hold. */
  #heldBytes = 0;
  /** The slots of their remaining commands, which later batches must not overtake. */
  readonly #waitingSlots = new Set<number>();

  constructor(host: BatchHost, shard: Shard, slots: EngineSlots) {
    this.#host = host;
    this.#shard = shard;
    this.#slots = slots;
  }

  /** Runs commands in order until `window` is full, waiting whenever the engine refuses one because slots are held. */
  async run(commands: Commands, resp2: boolean, window?: ReplyWindow): Promise<{ part: Part; table: SlotTable }> {
    const { queue } = this.#host;
    const ticket = queue.ticket();
    let done: Uint8Array[] = [];
    const filler = window && new WindowFiller(window);
    const attempt = () => this.#attempt(commands.slice(done.length), resp2, filler);
    for (;;) {
      const { replies, rest, table, resumesAfter } = await queue.inTurn(attempt, ticket);
      done = done.concat(replies);
      if (resumesAfter) {
        await resumesAfter;
        continue;
      }
      if (filler) done = filler.complete(commands, done);
      return { part: this.#withOwnKeys({ replies: done, rest }, commands, 0), table };
    }
  }

  /**
   * A script can return any error, so TRYAGAIN counts only if slots were held when the command ran. During a hold, the
   * engine starts no script that may write, so a command that is repeated has had no effect.
   */
  async #attempt(commands: Commands, resp2: boolean, filler: WindowFiller | undefined): Promise<Attempt> {
    // Read in the same synchronous step that runs the commands.
    const { table, settled } = this.#shard;
    if (!settled || commands.length === 0)
      return { ...(await this.#host.run(commands, resp2, filler?.stopsAt)), table };
    // This also keeps later batches behind one that was stopped for its size.
    const isBehindOthers =
      this.#heldBytes > MAX_BUFFERED_BYTES || slotsOf(commands).some((slot) => this.#waitingSlots.has(slot));
    if (isBehindOthers || commands.some(changesSettings)) {
      this.#noteWaiting(settled, commands, 0);
      return { replies: [], table, resumesAfter: settled };
    }
    let size = 0;
    let count = 0;
    let isRefused = false;
    let isStopped = false;
    const { replies } = await this.#host.run(commands, resp2, (reply) => {
      size += reply.length;
      count++;
      isRefused = startsWith(reply, TRY_AGAIN);
      if (!isRefused && filler?.stopsAt(reply)) return true;
      isStopped = isRefused || (size > MAX_BUFFERED_BYTES && count < commands.length);
      if (isStopped) this.#noteWaiting(settled, commands.slice(count - 1), size);
      return isStopped;
    });
    if (!isStopped) return { replies, table };
    if (isRefused) replies.pop();
    // A transaction was stopped before its EXEC ran, and starts again.
    const isTransaction = word(commands[0]![0]) === "multi";
    return { replies: isTransaction ? [] : replies, table, resumesAfter: settled };
  }

  #noteWaiting(settled: Promise<void>, commands: Commands, bytes: number): void {
    this.#heldBytes += bytes;
    for (const slot of slotsOf(commands)) this.#waitingSlots.add(slot);
    void settled.then(() => {
      this.#heldBytes -= bytes;
      this.#waitingSlots.clear();
    });
  }

  /** Hides the keys of other shards in a part that begins at the command `first`, and in the later parts. */
  #withOwnKeys({ replies, rest }: Part, commands: Commands, first: number): Part {
    if (this.#shard.hasOthers) {
      try {
        for (const [at, reply] of replies.entries())
          replies[at] = withOwnKeys(commands[first + at]!, reply, this.#shard, this.#slots);
      } catch (error) {
        rest?.drop();
        throw error;
      }
    }
    if (!rest) return { replies };
    const next = first + replies.length;
    const run = (maxBytes: number) => andThen(rest.run(maxBytes), (part) => this.#withOwnKeys(part, commands, next));
    return { replies, rest: { run, drop: rest.drop } };
  }
}
