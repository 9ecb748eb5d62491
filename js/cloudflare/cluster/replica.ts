// Read replicas: a shard's keys in an object of another region. A replica pulls them as the new owner of a move does: all keys, then
// those written since. It pulls only while it is read, and stores nothing. Whichever side ends, the copy begins anew.
//
// A replica answers only behind a batch that left nothing to send. Its keys are then the shard's of one instant, so no transaction shows
// by half. That instant is no older than the pull, by the replica's own clock: no two clocks are compared.
//
// The same rule hides a large key that has only partly arrived: until it is complete, reads go to the shard.
import type { Instance } from "../../database/instance.js";
import { type SlotExport, Slots } from "../../database/slots.js";
import type { Arg } from "../../engine/types.js";
import { warnOnce } from "../../errors/options.js";
import { ExportProgress } from "./export-progress.js";
import type { Region } from "./regions.js";
import { EngineSlots } from "./slots.js";
import { rangesOf, type SlotTable } from "./table.js";

/** How far a replica is: so many batches of this export. */
export interface Position {
  readonly source: string;
  readonly batches: number;
}

const START: Position = { source: "", batches: 0 };

/** A batch, and the position behind it. */
export interface Update extends Position {
  readonly bytes: Uint8Array;
  /** Nothing is left to send. */
  readonly isWhole: boolean;
  /** An estimate of what remains to be sent. Earlier releases omit it. */
  readonly left?: number;
  readonly table: SlotTable;
}

/** A shard notes written keys for a replica so long after its last pull, in milliseconds. */
const UNREAD = 60_000;

/** How long a replica that could not catch up leaves its shard alone, in milliseconds: at first, and at most. */
const RETRY = 250;
const LONGEST_RETRY = 60_000;

/** Most batches of one catching up: twice what an isolate holds. */
const BATCHES = 256;

/** The shard's side: an export for each region. */
export class Feeds {
  readonly #slots: Slots;
  readonly #feeds = new Map<
    Region,
    { source: string; batches: number; ranges: string; keys: SlotExport; pulledAt: number }
  >();

  constructor(instance: Instance) {
    this.#slots = new Slots(instance);
  }

  /** What follows a position; the first batch of a new export where that is unknown, or the shard has other slots now. */
  next(region: Region, { source, batches }: Position, table: SlotTable, index: number): Update {
    const ranges = rangesOf(table, index);
    let feed = this.#feeds.get(region);
    if (feed?.source !== source || feed.batches !== batches || feed.ranges !== String(ranges)) {
      feed?.keys.end();
      feed = {
        source: crypto.randomUUID(),
        batches: 0,
        ranges: String(ranges),
        keys: this.#slots.export(ranges),
        pulledAt: 0,
      };
      this.#feeds.set(region, feed);
    }
    feed.pulledAt = Date.now();
    try {
      const bytes = feed.keys.next(feed.batches++);
      const { left } = feed.keys;
      return { source: feed.source, batches: feed.batches, bytes, isWhole: left === 0, left, table };
    } catch (error) {
      this.#feeds.delete(region);
      feed.keys.end();
      throw error;
    }
  }

  /** Ends the exports that nobody pulls. */
  prune(): void {
    for (const [region, { keys, pulledAt }] of this.#feeds) {
      if (Date.now() - pulledAt < UNREAD) continue;
      keys.end();
      this.#feeds.delete(region);
    }
  }
}

/** The replica's side. */
export class ReadReplica {
  readonly #instance: Instance;
  readonly #slots: EngineSlots;
  readonly #index: number;
  readonly #pull: (position: Position) => Promise<Update>;
  #position = START;
  /** The keys are as the shard had them by this table, at this time or later. */
  #whole: { table: SlotTable; at: number } | undefined;
  #isPulling = false;
  #failures = 0;
  #retryAt = 0;

  /** @param instance an engine without storage, which evicts nothing */
  constructor(instance: Instance, cluster: string, index: number, pull: (position: Position) => Promise<Update>) {
    this.#instance = instance;
    this.#slots = new EngineSlots(instance, cluster, () => {});
    this.#index = index;
    this.#pull = pull;
  }

  /** Answers reads for a caller with a table of `epoch`. Undefined where the shard has to: the copy is too old. */
  read(
    commands: readonly (readonly Arg[])[],
    epoch: number,
    resp2: boolean,
    maxStale: number,
  ): { replies: Uint8Array[]; table: SlotTable } | undefined {
    const whole = this.#whole;
    const age = whole && whole.table.epoch >= epoch ? Date.now() - whole.at : Infinity;
    // Early enough that steady readers never wait for the shard.
    if (age >= maxStale / 2) void this.#catchUp();
    if (!whole || age >= maxStale) return undefined;
    return { replies: this.#run([["HELLO", resp2 ? 2 : 3], ...commands]).slice(1), table: whole.table };
  }

  #run(commands: readonly (readonly Arg[])[]): Uint8Array[] {
    const { door } = this.#instance;
    const session = door.open(true);
    try {
      return commands.map((args) => door.callRaw(session, args));
    } finally {
      door.end(session);
    }
  }

  async #catchUp(): Promise<void> {
    if (this.#isPulling || Date.now() < this.#retryAt) return;
    this.#isPulling = true;
    // Nobody waits for this. Where it fails, reads go to the shard, and its errors reach their callers.
    const isWhole = await this.#pullAll().catch((error: unknown) => {
      warnOnce(`the read replica of shard ${this.#index} cannot catch up, so reads go to the shard: ${String(error)}`);
      return false;
    });
    this.#isPulling = false;
    if (isWhole) this.#failures = 0;
    else this.#retryAt = Date.now() + Math.min(RETRY * 2 ** this.#failures++, LONGEST_RETRY);
  }

  async #pullAll(): Promise<boolean> {
    // A replica cannot hold slots, so it backs off if the shard's writes outpace it.
    const progress = new ExportProgress();
    for (let round = 0; round < BATCHES && !progress.isStalled; round++) {
      const at = Date.now();
      const { bytes, isWhole, left, table, source, batches } = await this.#pull(this.#position);
      const isOtherTable = this.#whole?.table.epoch !== table.epoch;
      this.#whole = undefined;
      // If this batch fails partway, the copy starts again.
      this.#position = START;
      // Keys of slots that the shard has given away go, too.
      if (batches === 1) this.#run([["FLUSHALL", "SYNC"]]);
      if (isOtherTable) this.#slots.serve(table, this.#index);
      this.#slots.take(rangesOf(table, this.#index), bytes);
      // No timer frees what was replaced.
      this.#instance.tick();
      this.#position = { source, batches };
      if (left !== undefined) progress.record(left);
      if (!isWhole) continue;
      this.#whole = { table, at };
      return true;
    }
    return false;
  }
}
