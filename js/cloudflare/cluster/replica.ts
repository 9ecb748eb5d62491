// Read replicas: copies of a shard's keys in objects of other regions. A replica pulls an export, as the target of a
// move does: first all keys, then those written since. It pulls only while it is being read, and stores nothing. If
// either side restarts, the copy starts again.
//
// A replica serves reads only after a batch that left nothing to send. Its keys are then a consistent snapshot of the
// shard, with no partial transaction. The snapshot is no older than the start of that pull by the replica's own clock,
// so clocks are never compared.
//
// The same rule hides a large key that has only partly arrived: until it is complete, reads go to the shard.
//
// A shard with `maxstorage` can hold more than a replica's memory, so it refuses to be copied. The replica then tells its
// clients to read from the shard directly.
import type { Instance } from "../../database/instance.js";
import { type SlotExport, Slots } from "../../database/slots.js";
import type { Arg } from "../../engine/types.js";
import { ReplyError } from "../../errors/index.js";
import { warnOnce } from "../../errors/options.js";
import { MAX_BUFFERED_BYTES } from "../../http/isolate-memory.js";
import { doublingDelay } from "../../timing/backoff.js";
import { ExportProgress } from "./export-progress.js";
import type { Region } from "./regions.js";
import { EngineSlots } from "./slots.js";
import { rangesOf, type SlotTable } from "./table.js";

/** A replica's progress: the ID of an export, and the number of batches applied. */
export interface Position {
  readonly source: string;
  readonly batches: number;
}

const START: Position = { source: "", batches: 0 };

/** A batch, and the position after it. */
export interface Update extends Position {
  readonly bytes: Uint8Array;
  /** Nothing is left to send. */
  readonly isWhole: boolean;
  /** An estimate of what remains to be sent. */
  readonly left: number;
  readonly table: SlotTable;
}

/** A shard stops tracking writes for a replica that has not pulled for this long. */
const FEED_IDLE_MS = 60_000;

/** The first and the longest delay after a replica has failed to catch up. */
const MIN_RETRY_MS = 250;
const MAX_RETRY_MS = 60_000;

/** The maximum number of batches in one catch-up. They hold twice as much data as an isolate can. */
const MAX_BATCHES = 256;

/** The reason in a shard's refusal. */
const REFUSAL = "read replicas do not support maxstorage";

/** The shard's side of replication: one export per region. */
export class Feeds {
  readonly #instance: Instance;
  readonly #slots: Slots;
  readonly #feeds = new Map<
    Region,
    { source: string; batches: number; ranges: string; keys: SlotExport; pulledAt: number }
  >();

  constructor(instance: Instance) {
    this.#instance = instance;
    this.#slots = new Slots(instance);
  }

  /**
   * Returns the batch after a position. Starts a new export if the position is unknown or the shard's slots have
   * changed. Throws if the shard has `maxstorage`.
   */
  next(region: Region, { source, batches }: Position, table: SlotTable, index: number): Update {
    // CONFIG SET can turn it on while exports are running.
    if (Number(this.#instance.door.rarely((engine) => engine.parameter("maxstorage"))) > 0) {
      for (const { keys } of this.#feeds.values()) keys.end();
      this.#feeds.clear();
      throw new ReplyError(`ERR ${REFUSAL}`);
    }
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

  /** Ends the exports that have not been pulled recently. */
  prune(): void {
    for (const [region, { keys, pulledAt }] of this.#feeds) {
      if (Date.now() - pulledAt < FEED_IDLE_MS) continue;
      keys.end();
      this.#feeds.delete(region);
    }
  }
}

/** The replica's side of replication. */
export class ReadReplica {
  readonly #instance: Instance;
  readonly #slots: EngineSlots;
  readonly #index: number;
  readonly #pull: (position: Position) => Promise<Update>;
  #position = START;
  /** Set while the keys are a consistent snapshot. It was taken under `table`, at the time `at` or later. */
  #snapshot: { table: SlotTable; at: number } | undefined;
  #isPulling = false;
  #failures = 0;
  #retryAt = 0;
  #isRefused = false;

  /** @param instance an engine without storage, which evicts nothing */
  constructor(instance: Instance, cluster: string, index: number, pull: (position: Position) => Promise<Update>) {
    this.#instance = instance;
    this.#slots = new EngineSlots(instance, cluster, () => {});
    this.#index = index;
    this.#pull = pull;
  }

  /** Whether the shard has refused the latest pull, because it has `maxstorage`. */
  get isRefused(): boolean {
    return this.#isRefused;
  }

  /**
   * Runs reads for a caller whose table has this epoch. Returns undefined if the copy is too old or the replies are too
   * large to hold, so the shard must run them.
   */
  read(
    commands: readonly (readonly Arg[])[],
    epoch: number,
    resp2: boolean,
    maxStale: number,
  ): { replies: Uint8Array[]; table: SlotTable } | undefined {
    const snapshot = this.#snapshot;
    const age = snapshot && snapshot.table.epoch >= epoch ? Date.now() - snapshot.at : Infinity;
    // Refreshing early means that frequent reads never wait for the shard.
    if (age >= maxStale / 2) void this.#catchUp();
    if (!snapshot || age >= maxStale) return undefined;
    const replies = this.#run(commands, resp2);
    return replies && { replies, table: snapshot.table };
  }

  /** Returns undefined if it gave up because of the replies' size. */
  #run(commands: readonly (readonly Arg[])[], resp2 = false): Uint8Array[] | undefined {
    const { door } = this.#instance;
    const session = door.open(true);
    let size = 0;
    const skipIfTooLarge = (length: number) => ((size += length) > MAX_BUFFERED_BYTES ? new Uint8Array() : undefined);
    try {
      if (resp2) door.callRaw(session, ["HELLO", 2]);
      const replies: Uint8Array[] = [];
      for (const args of commands) {
        replies.push(door.callRaw(session, args, true, skipIfTooLarge));
        if (size > MAX_BUFFERED_BYTES) return undefined;
      }
      return replies;
    } finally {
      door.end(session);
    }
  }

  async #catchUp(): Promise<void> {
    if (this.#isPulling || Date.now() < this.#retryAt) return;
    this.#isPulling = true;
    // This runs in the background. If it fails, reads go to the shard, whose errors reach their callers.
    const isWhole = await this.#pullAll().catch((error: unknown) => {
      const reason = String(error);
      if (reason.includes(REFUSAL)) this.#discard();
      else warnOnce(`the read replica of shard ${this.#index} cannot catch up, so reads go to the shard: ${reason}`);
      return false;
    });
    this.#isPulling = false;
    if (isWhole) this.#failures = 0;
    else if (this.#isRefused) this.#retryAt = Date.now() + MAX_RETRY_MS;
    else this.#retryAt = Date.now() + doublingDelay(this.#failures++, MIN_RETRY_MS, MAX_RETRY_MS);
  }

  /** Frees the copy after the shard has refused a pull. */
  #discard(): void {
    warnOnce(`${REFUSAL}, so reads go to the shards. Remove the readFrom option from cluster()`);
    this.#isRefused = true;
    this.#snapshot = undefined;
    this.#position = START;
    this.#run([["FLUSHALL", "SYNC"]]);
  }

  async #pullAll(): Promise<boolean> {
    // A replica cannot hold slots, so it backs off if the shard's writes outpace it.
    const progress = new ExportProgress();
    for (let round = 0; round < MAX_BATCHES && !progress.isStalled; round++) {
      const at = Date.now();
      const { bytes, isWhole, left, table, source, batches } = await this.#pull(this.#position);
      this.#isRefused = false;
      const isOtherTable = this.#snapshot?.table.epoch !== table.epoch;
      this.#snapshot = undefined;
      // If this batch fails partway, the copy starts again.
      this.#position = START;
      // This also removes the keys of slots that the shard has lost.
      if (batches === 1) this.#run([["FLUSHALL", "SYNC"]]);
      if (isOtherTable) this.#slots.serve(table, this.#index);
      this.#slots.take(rangesOf(table, this.#index), bytes);
      // This engine has no timers, so replaced values are freed here.
      this.#instance.tick();
      this.#position = { source, batches };
      progress.record(left);
      if (!isWhole) continue;
      this.#snapshot = { table, at };
      return true;
    }
    return false;
  }
}
