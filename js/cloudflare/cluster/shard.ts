// A shard's part: it judges by its own table what is here, gives slots away and takes some over. map.ts has the steps of a move.
import { ExportProgress } from "./export-progress.js";
import { moveFailure, moveFailureReason } from "./move-failure.js";
import { changesSlots, CONFIRM_AFTER_MS, mayReturnTo, type Provisional } from "./provisional.js";
import { isWithin, type Move, type Range, rangesOf, type SlotTable } from "./table.js";

interface Hold {
  readonly move: number;
  readonly attempt: number;
}

/** An import in progress. */
interface Taking {
  readonly move: number;
  /** Identifies the export. If it is empty, the import cannot be resumed. */
  readonly source: string;
  /** The number of stored batches. */
  readonly batches: number;
  /** The keys have never been complete, so the map cannot have committed them. Earlier releases omit it. */
  readonly isPartial?: true;
}

/** What a shard keeps. */
export interface ShardState {
  readonly index: number;
  readonly table: SlotTable;
  readonly provisional?: Provisional;
  readonly taking?: Taking;
  /** The move whose slots are served no more until it is known whose they are, and the attempt that the map may commit. */
  readonly held?: Hold;
  /** The number of the next attempt: none is used twice. */
  readonly attempt: number;
  /** Nothing is here of what is neither the shard's nor on its way here. */
  readonly isClean?: true;
}

/** A part of what is in a move's slots. */
export interface Batch {
  /** Names the export: another one begins with all keys again. */
  readonly source: string;
  readonly number: number;
  readonly bytes: Uint8Array;
  /** The export has caught up or stalled, so the next pull should request a hold. */
  readonly isNearEnd: boolean;
  /** Whether the source holds the slots. Earlier releases omit it, and do not detect a stalled export. */
  readonly isHeld?: boolean;
  /** Nothing is left behind this batch, and nothing is added: the attempt that may be committed. */
  readonly attempt?: number;
  /** With the attempt: the libraries of functions, as FUNCTION DUMP has them. */
  readonly functions?: Uint8Array;
}

/** What is asked for: the batch behind those that are stored. */
export interface Pull {
  readonly move: number;
  readonly source: string;
  readonly batches: number;
  /** Requests a hold. The source grants it only after a batch with `isNearEnd`. */
  readonly isLast: boolean;
}

/** The engine, as far as slots go. All of it is done when it returns, and stored with what {@link ShardHost.save} keeps. */
export interface Slots {
  /** Serves the slots of this shard, and answers MOVED for the others. */
  serve(table: SlotTable, index: number): void;
  /** Begins to export ranges: all that is in them, then what changes. */
  export(ranges: readonly Range[]): void;
  /**
   * The next commands of the export, an estimate of what remains, and the number of batches that were sent in vain so
   * far. The export is complete when `left` is 0.
   */
  pull(): { bytes: Uint8Array; left: number; wasted: number };
  /** Serves these ranges no more: nothing changes in them. */
  hold(ranges: readonly Range[]): void;
  /** Has what is held served again; the export goes on. */
  release(): void;
  /** Ends the export. */
  end(): void;
  /** Runs a batch of an export of these ranges. It is not idempotent, and may throw after running some commands. */
  take(ranges: readonly Range[], bytes: Uint8Array): void;
  /** Resolves when all imported batches are stored, and rejects if the storage refuses them. */
  durable(): Promise<void>;
  /** Begins to delete what is in slots outside of these ranges, without telling anybody. */
  drop(kept: readonly Range[]): void;
  /** Deletes some of it. Answers whether something is left. */
  dropSome(): boolean;
}

/** Where a shard lives, and whom it knows. */
export interface ShardHost {
  readonly slots: Slots;
  load(): ShardState | undefined;
  /** Written when the current turn ends, together with what the engine changed in it, before anybody hears of it. */
  save(state: ShardState): void;
  map: {
    /** The table. */
    table(): Promise<SlotTable>;
    /** Takes an attempt back, and answers the table. */
    fence(move: number, attempt: number): Promise<SlotTable>;
  };
  /** Asks another shard for a batch; undefined where it does not give that move away. */
  pull(shard: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
  /** Lets others have their turn. */
  pause(milliseconds: number): Promise<void>;
  random(): string;
  now(): number;
}

/** A hold is withdrawn when the target has pulled no batch during this many consecutive checks. */
const HOLD_IDLE_CHECKS = 5;
const HOLD_CHECK_MS = 200;

/** The same for the time that a source stays awake. It would lose its export by hibernating while the map waits for other moves. */
const EXPORT_IDLE_CHECKS = 12;
const EXPORT_CHECK_MS = 5_000;

/** The first and the longest delay between requests to a map that does not answer. Commands wait meanwhile. */
const MIN_FENCE_RETRY_MS = 200;
const MAX_FENCE_RETRY_MS = 3_200;

/** Batches that one `take` call pulls, unless the source holds the slots. */
const MAX_BATCHES = 64;

/** A source of an earlier release is asked to hold the slots after this many batches. */
const LEGACY_HOLD_AFTER_BATCHES = 32;

/** An export in progress. */
interface Giving {
  readonly move: number;
  readonly source: string;
  readonly progress: ExportProgress;
  /** The latest batch, in case its reply is lost. */
  last?: Batch;
}

export class Shard {
  readonly #host: ShardHost;
  #state: ShardState;
  #giving: Giving | undefined;
  /** Counts exported batches. A hold lasts as long as this number rises. */
  #batchesGiven = 0;
  /** The import that is under way. */
  #taking: { move: number; attempt: Promise<number | undefined> } | undefined;
  /** Who waits for what is held. */
  #waiting: (() => void)[] = [];
  #cleaning: Promise<void> | undefined;
  /** How often there was something new to delete. */
  #remains = 0;

  /** Loads a stored shard, or creates one with its `first` table. */
  constructor(host: ShardHost, first: { index: number; table: SlotTable } | undefined) {
    this.#host = host;
    const known = host.load();
    if (!known && !first) throw new TypeError("a new shard requires a slot table");
    this.#state = known ?? {
      ...first!,
      // The storage may be empty because it was restored to a time before this shard existed.
      ...(first!.table.epoch > 0 ? { provisional: { epoch: -1, ranges: [], since: host.now() } } : {}),
      attempt: 1,
      isClean: true,
    };
    if (!known) host.save(this.#state);
    this.#serve();
    const { held } = this.#state;
    if (!held) return;
    // It may be another's by now: nothing is served before that is known.
    host.slots.hold(this.#move(held.move)!.ranges);
    void this.#settle(held);
  }

  get index(): number {
    return this.#state.index;
  }

  get table(): SlotTable {
    return this.#state.table;
  }

  /** Whether the shard would follow the map back to an older table. See provisional.ts. */
  get isProvisional(): boolean {
    return this.#state.provisional !== undefined;
  }

  /** Whether a provisional table has changed this shard's own slots. */
  get hasProvisionalSlots(): boolean {
    const { provisional, table, index } = this.#state;
    return provisional !== undefined && changesSlots(provisional, table, index);
  }

  /** Whether there may be keys here that are on their way, or left behind. */
  get hasOthers(): boolean {
    return this.#state.taking !== undefined || !this.#state.isClean;
  }

  /** Resolves when what is held is served here or elsewhere; undefined where nothing is held. */
  get settled(): Promise<void> | undefined {
    return this.#state.held && new Promise((resolve) => this.#waiting.push(resolve));
  }

  /**
   * Catches up with a caller whose table has this epoch. Returns false if this shard is then still behind the caller, but
   * ahead of the map. The map has lost its state in that case, and the caller's table is the best one.
   */
  async meet(epoch: number): Promise<boolean> {
    if (epoch <= this.table.epoch) return true;
    const table = await this.checkTable();
    return epoch <= this.table.epoch || table.epoch >= this.table.epoch;
  }

  /** Fetches the map's table, follows it if possible, and returns it. */
  async checkTable(): Promise<SlotTable> {
    const before = this.table;
    const table = await this.#host.map.table();
    this.#adoptProvisionally(table);
    const { provisional, index } = this.#state;
    // If the shard's table has changed meanwhile, the reply may simply be out of date.
    if (!provisional || this.table !== before) return table;
    if (table.epoch < before.epoch) {
      if (mayReturnTo(provisional, table, index))
        this.#switchTo(table, table.epoch === provisional.epoch ? undefined : provisional);
    } else if (this.#host.now() - provisional.since >= CONFIRM_AFTER_MS) {
      // If this fails, the keys stay hidden, and the next resharding deletes them.
      this.learn(table).catch(() => {});
    }
    return table;
  }

  #move(id: number): Move | undefined {
    return this.#state.table.moves.find((move) => move.id === id);
  }

  #save(change: { [K in keyof ShardState]?: ShardState[K] | undefined }): void {
    const state = Object.fromEntries(
      Object.entries({ ...this.#state, ...change }).filter(([, value]) => value !== undefined),
    ) as unknown as ShardState;
    this.#host.save(state);
    const wasHeld = this.#state.held;
    this.#state = state;
    if (wasHeld && !state.held) for (const go of this.#waiting.splice(0)) go();
  }

  #serve(): void {
    this.#host.slots.serve(this.table, this.index);
  }

  /** What belongs here: the shard's own slots, and those on their way. */
  get #kept(): Range[] {
    const { taking, table, index } = this.#state;
    return [...rangesOf(table, index), ...(taking ? this.#move(taking.move)!.ranges : [])];
  }

  /** Adopts a table that a resharding has delivered, if it is newer, and confirms it. */
  #adopt(table: SlotTable): void {
    if (table.epoch > this.table.epoch) return this.#switchTo(table, undefined);
    const { provisional, index } = this.#state;
    if (!provisional || table.epoch <= provisional.epoch) return;
    const confirmed = { ...provisional, epoch: table.epoch, ranges: rangesOf(table, index) };
    this.#save({ provisional: table.epoch === this.table.epoch ? undefined : confirmed });
  }

  /** Adopts a table that this shard has fetched, if it is newer. */
  #adoptProvisionally(table: SlotTable): void {
    const { provisional, table: current, index } = this.#state;
    if (table.epoch <= current.epoch) return;
    const confirmed = provisional ?? { epoch: current.epoch, ranges: rangesOf(current, index) };
    this.#switchTo(table, { ...confirmed, since: this.#host.now() });
  }

  /** Routes by another table, and ends the holds, exports and imports of moves that it does not contain. */
  #switchTo(table: SlotTable, provisional: Provisional | undefined): void {
    const { taking, held } = this.#state;
    const isOpen = (move: number) => table.moves.some(({ id }) => id === move);
    const kept = this.#kept;
    if (table.epoch > this.table.epoch) this.#dropLeftoversGainedBy(table);
    // Releasing runs the waiting commands at once, so the engine must already know the new owner.
    this.#host.slots.serve(table, this.index);
    if (held && !isOpen(held.move)) this.#host.slots.release();
    if (this.#giving && !isOpen(this.#giving.move)) this.#end();
    this.#save({
      table,
      provisional,
      ...(taking && !isOpen(taking.move) ? { taking: undefined } : {}),
      ...(held && !isOpen(held.move) ? { held: undefined } : {}),
    });
    if (!isWithin(kept, this.#kept)) this.#remain();
  }

  /**
   * A restored shard can gain slots without having imported them. It may still have keys in them, from a partial import or
   * an unfinished deletion. Those can be outdated or truncated, so they are deleted before the slots are served.
   */
  #dropLeftoversGainedBy(table: SlotTable): void {
    if (!this.hasOthers) return;
    const { taking, index } = this.#state;
    const isAbandoned = taking?.isPartial && !table.moves.some(({ id }) => id === taking.move);
    const valid = isAbandoned ? rangesOf(this.table, index) : this.#kept;
    if (isWithin(rangesOf(table, index), valid)) return;
    this.#host.slots.drop(valid);
    while (this.#host.slots.dropSome());
  }

  /** There is something to delete. */
  #remain(): void {
    this.#remains++;
    if (this.#state.isClean) this.#save({ isClean: undefined });
  }

  #end(): void {
    this.#giving = undefined;
    this.#host.slots.end();
  }

  /** Takes a table over. Answers whether nothing is left here of what belongs elsewhere. */
  async learn(table: SlotTable): Promise<boolean> {
    this.#adopt(table);
    await this.#cleanUp();
    return this.#state.isClean ?? false;
  }

  #cleanUp(): Promise<void> {
    return (this.#cleaning ??= this.#clean().finally(() => (this.#cleaning = undefined)));
  }

  /** Deletes what is neither the shard's nor on its way here. */
  async #clean(): Promise<void> {
    for (let remains = -1; remains !== this.#remains;) {
      if (this.#state.isClean || this.hasProvisionalSlots) return;
      remains = this.#remains;
      this.#host.slots.drop(this.#kept);
      while (this.#host.slots.dropSome()) await this.#host.pause(0);
    }
    this.#save({ isClean: true });
  }

  /** Gives the next batch of a move's slots to their new owner. */
  give(table: SlotTable, { move: id, source, batches, isLast }: Pull): Batch | undefined {
    this.#adopt(table);
    const move = this.#move(id);
    if (move?.from !== this.index) return undefined;
    const last = this.#giving?.move === id && this.#giving.source === source ? this.#giving.last : undefined;
    // Its answer was lost.
    if (last && batches === last.number - 1) return last;
    const continues = last !== undefined && last.number === batches;
    // A new export has to wait until the attempt of the previous one is settled.
    if (!continues && this.#state.held) return undefined;
    if (continues && isLast && last.isNearEnd && !this.#state.held) this.#hold(move);
    try {
      return this.#nextBatch(continues ? this.#giving! : this.#beginExport(move));
    } catch (error) {
      // An export that has thrown is never continued, so a key that it skipped cannot be missing from a commit.
      if (this.#giving) this.#end();
      throw moveFailure(this.index, "export", error);
    }
  }

  #beginExport(move: Move): Giving {
    if (this.#giving) this.#end();
    this.#host.slots.export(move.ranges);
    const giving = (this.#giving = { move: move.id, source: this.#host.random(), progress: new ExportProgress() });
    // An object with a pending timer does not hibernate.
    void this.#targetIdle(() => this.#giving === giving, EXPORT_IDLE_CHECKS, EXPORT_CHECK_MS);
    return giving;
  }

  #nextBatch(giving: Giving): Batch {
    const { bytes, left, wasted } = this.#host.slots.pull();
    const { held } = this.#state;
    this.#batchesGiven++;
    giving.progress.record(left, wasted);
    return (giving.last = {
      source: giving.source,
      number: (giving.last?.number ?? 0) + 1,
      bytes,
      isNearEnd: left === 0 || giving.progress.isStalled,
      isHeld: held !== undefined,
      ...(held && left === 0 ? { attempt: held.attempt } : {}),
    });
  }

  #hold(move: Move): void {
    const held = { move: move.id, attempt: this.#state.attempt };
    this.#save({ held, attempt: held.attempt + 1 });
    this.#host.slots.hold(move.ranges);
    void this.#targetIdle(() => this.#isCurrent(held), HOLD_IDLE_CHECKS, HOLD_CHECK_MS).then(() => this.#settle(held));
  }

  #isCurrent({ attempt }: Hold): boolean {
    return this.#state.held?.attempt === attempt;
  }

  /** Resolves when the target has pulled no batch during so many consecutive `checks`, or `isActive` returns false. */
  async #targetIdle(isActive: () => boolean, checks: number, intervalMs: number): Promise<void> {
    for (let idle = 0; idle < checks && isActive();) {
      const before = this.#batchesGiven;
      await this.#host.pause(intervalMs);
      idle = this.#batchesGiven === before ? idle + 1 : 0;
    }
  }

  /** Asks the map to withdraw a hold's attempt. Its table shows whether the move was committed first. */
  async #settle(held: Hold): Promise<void> {
    for (let delay = MIN_FENCE_RETRY_MS; this.#isCurrent(held); delay = Math.min(2 * delay, MAX_FENCE_RETRY_MS)) {
      try {
        this.#adoptProvisionally(await this.#host.map.fence(held.move, held.attempt));
        if (!this.#isCurrent(held)) return;
        // The slots still belong to this shard, and the attempt can no longer be committed.
        this.#host.slots.release();
        this.#save({ held: undefined });
      } catch {
        await this.#host.pause(delay);
      }
    }
  }

  /** Takes a move's slots over. Answers the attempt under which all of it is here; undefined where it has to be asked again. */
  take(table: SlotTable, id: number): Promise<number | undefined> {
    this.#adopt(table);
    const move = this.#move(id);
    if (move?.to !== this.index) return Promise.resolve(undefined);
    if (this.#taking?.move !== id) {
      const taking = {
        move: id,
        attempt: this.#take(move).finally(() => this.#taking === taking && (this.#taking = undefined)),
      };
      this.#taking = taking;
    }
    return this.#taking!.attempt;
  }

  async #take(move: Move): Promise<number | undefined> {
    try {
      return await this.#pullBatches(move);
    } catch (error) {
      // A source of an earlier release would continue its export without the key that it failed to send.
      if (moveFailureReason(error) !== undefined && this.#state.taking?.move === move.id) this.#invalidateImport(move);
      throw error;
    }
  }

  /**
   * Makes the next pull start a new export. The imported keys stay until that export begins or the move is cancelled,
   * because the map may be about to commit an attempt that an earlier `take` reported.
   */
  #invalidateImport(move: Move): void {
    this.#save({ taking: { ...(this.#state.taking ?? { isPartial: true }), move: move.id, source: "", batches: 0 } });
  }

  async #discardImport(): Promise<void> {
    if (this.#state.taking) {
      this.#save({ taking: undefined, isClean: undefined });
      this.#remain();
    }
    await this.#cleanUp();
  }

  async #pullBatches(move: Move): Promise<number | undefined> {
    let isLast = false;
    // Returning to the map during a hold could let the hold expire, because the map also waits for other moves.
    for (let count = 0, isHeld = false; count < MAX_BATCHES || isHeld; count++) {
      await this.#cleaning;
      const { taking } = this.#state;
      const { source, batches } = taking?.move === move.id ? taking : { source: "", batches: 0 };
      const batch = await this.#host.pull(move.from, this.#state.table, { move: move.id, source, batches, isLast });
      // The move was called off, or another call was faster.
      if (!this.#move(move.id) || this.#state.taking !== taking) return undefined;
      if (!batch) return undefined;
      if (batch.source !== source) {
        // Keys from the previous export may have been deleted at the source since.
        await this.#discardImport();
        // Earlier releases can misnumber the first batch of a restarted export.
        if (batch.number !== 1) return undefined;
        // The map may have asked for another move meanwhile: what comes here of two at once would be nobody's to delete.
        if (!this.#move(move.id) || this.#state.taking || !this.#state.isClean) return undefined;
      }
      if (!(await this.#apply(move, batch))) return undefined;
      if (batch.attempt !== undefined) return batch.attempt;
      // Calls between objects in one process never reach the event loop, so other requests and timers would starve.
      await this.#host.pause(0);
      isHeld = batch.isHeld ?? false;
      isLast = batch.isNearEnd || (batch.isHeld === undefined && count >= LEGACY_HOLD_AFTER_BATCHES);
    }
    return undefined;
  }

  /** Applies and stores a batch. Returns false if the import was cancelled meanwhile. */
  async #apply(move: Move, { source, number, bytes, attempt }: Batch): Promise<boolean> {
    // Until the whole batch is stored, any error or restart must lead to a new export instead of the same batch.
    this.#invalidateImport(move);
    const { taking } = this.#state;
    try {
      this.#host.slots.take(move.ranges, bytes);
      await this.#host.slots.durable();
    } catch (error) {
      throw moveFailure(this.index, "import", error);
    }
    if (this.#state.taking !== taking) return false;
    const stored = { move: move.id, source, batches: number };
    this.#save({ taking: attempt === undefined ? { ...taking, ...stored } : stored });
    return true;
  }
}
