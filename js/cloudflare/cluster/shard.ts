// The state machine of one shard. It routes by its own copy of the slot table, exports slots to other shards and
// imports slots from them. map.ts lists the steps of a move.
import type { Revocation } from "../../http/scoped/revocation.js";
import { doublingDelay } from "../../timing/backoff.js";
import type { SettingRow } from "../object/settings-table.js";
import { ExportProgress } from "./export-progress.js";
import type { Wake } from "./map.js";
import type { Report } from "./map-recovery.js";
import { moveFailure } from "./move-failure.js";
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
  /** The keys are incomplete, and the map cannot commit them. */
  readonly isPartial?: true;
  /** The attempt that the keys completed. */
  readonly attempt?: number;
}

/** The stored state of a shard. */
export interface ShardState {
  readonly index: number;
  readonly table: SlotTable;
  readonly provisional?: Provisional;
  readonly taking?: Taking;
  /**
   * Set while commands on a move's slots are paused until their owner is known. It names the attempt that the map may
   * commit.
   */
  readonly held?: Hold;
  /** The lowest number for the next attempt. */
  readonly attempt: number;
  /** Set if the shard stores only keys that it owns or is importing. */
  readonly isClean?: true;
  /** New tables with a lower epoch come from a deleted map, and are refused. See map-recovery.ts. */
  readonly sealedBelow?: number;
}

/** One part of an export. */
export interface Batch {
  /** The ID of the export. A new export starts again with all keys. */
  readonly source: string;
  readonly number: number;
  readonly bytes: Uint8Array;
  /** The export has caught up or stalled, so the next pull should request a hold. */
  readonly isNearEnd: boolean;
  /** Whether the source holds the slots. */
  readonly isHeld: boolean;
  /** Set if the slots are held and this batch completes the export. It is the attempt that the map may commit. */
  readonly attempt?: number;
  /** The function libraries, as returned by FUNCTION DUMP. They accompany `attempt`. */
  readonly functions?: Uint8Array;
  /** The revocations of scoped tokens. They also accompany `attempt`. */
  readonly revocations?: readonly Revocation[];
  /** The session of HOTKEYS, which is empty if there is none. It also accompanies `attempt`. */
  readonly hotKeys?: Uint8Array | undefined;
  /** The stored parameters and users. They accompany the first batch and `attempt`. Release 0.4.0 omits them. */
  readonly settings?: readonly SettingRow[];
}

/** A request for the next batch. The target has stored `batches` batches of the export `source`. */
export interface Pull {
  readonly move: number;
  readonly source: string;
  readonly batches: number;
  /** Requests a hold. The source grants it only after a batch with `isNearEnd`. */
  readonly isLast: boolean;
}

/**
 * The slot operations of the engine. Their changes are committed together with the state from {@link ShardHost.save}.
 */
export interface Slots {
  /** Serves this shard's slots, and replies with MOVED for all others. */
  serve(table: SlotTable, index: number): void;
  /** Starts an export of these ranges: first all keys, then those that change. */
  export(ranges: readonly Range[]): void;
  /**
   * The next commands of the export, an estimate of what remains, and the number of batches that were sent in vain so
   * far. The export is complete when `left` is 0.
   */
  pull(): { bytes: Uint8Array; left: number; wasted: number };
  /** Pauses commands on these ranges, so that their keys cannot change. */
  hold(ranges: readonly Range[]): void;
  /** Resumes commands on the held ranges. The export continues. */
  release(): void;
  /** Ends the export. */
  end(): void;
  /** Runs a batch of an export of these ranges. It is not idempotent, and may throw after running some commands. */
  take(ranges: readonly Range[], bytes: Uint8Array): void;
  /** Resolves when all imported batches are stored, and rejects if the storage refuses them. */
  durable(): Promise<void>;
  /** Starts deleting the keys outside these ranges, without keyspace notifications. */
  drop(kept: readonly Range[]): void;
  /** Deletes some of those keys. Returns whether any remain. */
  dropSome(): boolean;
}

/** The engine, storage, clock and RPC that a shard runs on. */
export interface ShardHost {
  readonly slots: Slots;
  load(): ShardState | undefined;
  /**
   * The state is written at the end of the current turn of the event loop, with the engine's changes, before any
   * message leaves the object.
   */
  save(state: ShardState): void;
  map: {
    /** Withdraws the shard's attempts from before its wake, and returns the table. */
    table(wake: Wake, isRetry: boolean): Promise<SlotTable>;
    /** Withdraws an attempt, and returns the table. */
    fence(move: number, attempt: number): Promise<SlotTable>;
  };
  /**
   * Requests a batch from another shard. Returns undefined if that shard is not exporting the move, or cannot start a
   * new export yet.
   */
  pull(shard: number, table: SlotTable, pull: Pull): Promise<Batch | undefined>;
  /** Waits, which lets other requests run. */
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

/** An export in progress. */
interface ActiveExport {
  readonly move: number;
  readonly source: string;
  readonly progress: ExportProgress;
  /** The latest batch, in case its reply is lost. */
  last?: Batch;
}

export class Shard {
  readonly #host: ShardHost;
  #state: ShardState;
  readonly #wake: Wake;
  #export: ActiveExport | undefined;
  /** Counts exported batches. A hold lasts as long as this number rises. */
  #batchesExported = 0;
  /** The `take` call in progress, which concurrent calls share. */
  #taking: { move: number; attempt: Promise<number | undefined> } | undefined;
  /** Callbacks that wait for the hold to end. */
  #waiting: (() => void)[] = [];
  /** Callbacks that wait for a table, with its epoch. */
  readonly #callersAhead = new Map<() => void, number>();
  #cleaning: Promise<void> | undefined;
  /** Increases whenever more keys need deleting, so that a cleanup in progress runs again. */
  #cleanupRequests = 0;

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
    this.#wake = { shard: this.index, firstAttempt: this.#nextAttempt() };
    if (!known) host.save(this.#state);
    this.#serve();
    const { held } = this.#state;
    if (!held) return;
    // The move may have been committed, so its slots stay held until the map has answered.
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

  /** Whether the shard may store keys that it does not own: imported keys, or those of slots that it has lost. */
  get hasOthers(): boolean {
    return this.#state.taking !== undefined || !this.#state.isClean;
  }

  /** Resolves when the current hold ends. Undefined if no slots are held. */
  get settled(): Promise<void> | undefined {
    return this.#state.held && new Promise((resolve) => this.#waiting.push(resolve));
  }

  /**
   * Catches up with a caller whose table has this epoch. Returns false if this shard is then still behind the caller, but
   * ahead of the map. The map has lost its state in that case, and the caller's table is the best one.
   */
  async meet(epoch: number): Promise<boolean> {
    if (epoch <= this.table.epoch) return true;
    // The table can also arrive by another call. This caller must then continue before the ones that came after it.
    const { promise, resolve, reject } = Promise.withResolvers<SlotTable>();
    const caughtUp = () => resolve(this.table);
    this.#callersAhead.set(caughtUp, epoch);
    this.checkTable().then(resolve, reject);
    const table = await promise.finally(() => this.#callersAhead.delete(caughtUp));
    return epoch <= this.table.epoch || table.epoch >= this.table.epoch;
  }

  /** Fetches the map's table, follows it if possible, and returns it. */
  async checkTable(isRetry = false): Promise<SlotTable> {
    const before = this.table;
    const table = await this.#host.map.table({ ...this.#wake, confirmedEpoch: this.#confirmedEpoch }, isRetry);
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

  get #confirmedEpoch(): number {
    return (this.#state.provisional ?? this.table).epoch;
  }

  /** Answers the map. With `sealBelow`, the shard refuses new tables with a lower epoch from now on. */
  report(sealBelow?: number): Report {
    if (sealBelow !== undefined && sealBelow > this.table.epoch) this.#save({ sealedBelow: sealBelow });
    const { table, index, provisional } = this.#state;
    return {
      table,
      confirmedEpoch: this.#confirmedEpoch,
      confirmedRanges: provisional?.ranges ?? rangesOf(table, index),
    };
  }

  /** Attempt numbers must never be reused. A restore turns the stored counter back, so they also follow the clock. */
  #nextAttempt(): number {
    return Math.max(this.#state.attempt, this.#host.now());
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
    for (const [caughtUp, epoch] of this.#callersAhead) if (epoch <= state.table.epoch) caughtUp();
  }

  #serve(): void {
    this.#host.slots.serve(this.table, this.index);
  }

  /** The slots whose keys must not be deleted: the shard's own, and those that it is importing. */
  get #retainedRanges(): Range[] {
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
    const { taking, held, sealedBelow = 0 } = this.#state;
    if (table.epoch > this.table.epoch && table.epoch < sealedBelow)
      throw new Error(`shard ${this.index} refuses a slot table from a map object that was deleted`);
    const isOpen = (move: number) => table.moves.some(({ id }) => id === move);
    const kept = this.#retainedRanges;
    if (table.epoch > this.table.epoch) this.#dropLeftoversGainedBy(table);
    // Releasing runs the waiting commands at once, so the engine must already know the new owner.
    this.#host.slots.serve(table, this.index);
    if (held && !isOpen(held.move)) this.#host.slots.release();
    if (this.#export && !isOpen(this.#export.move)) this.#endExport();
    this.#save({
      table,
      provisional,
      ...(table.epoch >= sealedBelow ? { sealedBelow: undefined } : {}),
      ...(taking && !isOpen(taking.move) ? { taking: undefined } : {}),
      ...(held && !isOpen(held.move) ? { held: undefined } : {}),
    });
    if (!isWithin(kept, this.#retainedRanges)) this.#markUnclean();
  }

  /**
   * A restored shard can gain slots without having imported them. It may still have keys in them, from a partial import or
   * an unfinished deletion. Those can be outdated or truncated, so they are deleted before the slots are served.
   */
  #dropLeftoversGainedBy(table: SlotTable): void {
    if (!this.hasOthers) return;
    const { taking, index } = this.#state;
    const isAbandoned = taking?.isPartial && !table.moves.some(({ id }) => id === taking.move);
    const valid = isAbandoned ? rangesOf(this.table, index) : this.#retainedRanges;
    if (isWithin(rangesOf(table, index), valid)) return;
    this.#host.slots.drop(valid);
    while (this.#host.slots.dropSome());
  }

  /** Records that the shard stores keys that must be deleted. */
  #markUnclean(): void {
    this.#cleanupRequests++;
    if (this.#state.isClean) this.#save({ isClean: undefined });
  }

  #endExport(): void {
    this.#export = undefined;
    this.#host.slots.end();
  }

  /** Adopts and confirms a table, and deletes the keys of other shards. Returns whether none remain. */
  async learn(table: SlotTable): Promise<boolean> {
    this.#adopt(table);
    await this.#cleanUp();
    return this.#state.isClean ?? false;
  }

  #cleanUp(): Promise<void> {
    return (this.#cleaning ??= this.#clean().finally(() => (this.#cleaning = undefined)));
  }

  /** Deletes the keys that the shard neither owns nor is importing. */
  async #clean(): Promise<void> {
    for (let remains = -1; remains !== this.#cleanupRequests;) {
      if (this.#state.isClean || this.hasProvisionalSlots) return;
      remains = this.#cleanupRequests;
      this.#host.slots.drop(this.#retainedRanges);
      while (this.#host.slots.dropSome()) await this.#host.pause(0);
    }
    this.#save({ isClean: true });
  }

  /** Returns the next batch of a move's keys to its target. */
  give(table: SlotTable, { move: id, source, batches, isLast }: Pull): Batch | undefined {
    this.#adopt(table);
    const move = this.#move(id);
    if (move?.from !== this.index) return undefined;
    const last = this.#export?.move === id && this.#export.source === source ? this.#export.last : undefined;
    // The reply with the previous batch was lost.
    if (last && batches === last.number - 1) return last;
    const continues = last !== undefined && last.number === batches;
    // A new export has to wait until the attempt of the previous one is settled.
    if (!continues && this.#state.held) return undefined;
    if (continues && isLast && last.isNearEnd && !this.#state.held) this.#hold(move);
    try {
      return this.#nextBatch(continues ? this.#export! : this.#beginExport(move));
    } catch (error) {
      // An export that has thrown is never continued, so a key that it skipped cannot be missing from a commit.
      if (this.#export) this.#endExport();
      throw moveFailure(this.index, "export", error);
    }
  }

  #beginExport(move: Move): ActiveExport {
    if (this.#export) this.#endExport();
    this.#host.slots.export(move.ranges);
    const active = (this.#export = { move: move.id, source: this.#host.random(), progress: new ExportProgress() });
    // An object with a pending timer does not hibernate.
    void this.#targetIdle(() => this.#export === active, EXPORT_IDLE_CHECKS, EXPORT_CHECK_MS);
    return active;
  }

  #nextBatch(active: ActiveExport): Batch {
    const { bytes, left, wasted } = this.#host.slots.pull();
    const { held } = this.#state;
    // A target that pulls again after a complete export shows that the map has not committed it, so the hold must expire.
    if (!held || active.last?.attempt !== held.attempt) this.#batchesExported++;
    active.progress.record(left, wasted);
    return (active.last = {
      source: active.source,
      number: (active.last?.number ?? 0) + 1,
      bytes,
      isNearEnd: left === 0 || active.progress.isStalled,
      isHeld: held !== undefined,
      ...(held && left === 0 ? { attempt: held.attempt } : {}),
    });
  }

  #hold(move: Move): void {
    const held = { move: move.id, attempt: this.#nextAttempt() };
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
      const before = this.#batchesExported;
      await this.#host.pause(intervalMs);
      idle = this.#batchesExported === before ? idle + 1 : 0;
    }
  }

  /** Asks the map to withdraw a hold's attempt. Its table shows whether the move was committed first. */
  async #settle(held: Hold): Promise<void> {
    for (let retries = 0; this.#isCurrent(held); retries++) {
      try {
        this.#adoptProvisionally(await this.#host.map.fence(held.move, held.attempt));
        if (!this.#isCurrent(held)) return;
        // The slots still belong to this shard, and the attempt can no longer be committed.
        this.#host.slots.release();
        this.#save({ held: undefined });
      } catch {
        await this.#host.pause(doublingDelay(retries, MIN_FENCE_RETRY_MS, MAX_FENCE_RETRY_MS));
      }
    }
  }

  /**
   * Imports a move's slots. Returns the attempt number once all keys are stored, or undefined if another call is
   * needed.
   */
  take(table: SlotTable, id: number): Promise<number | undefined> {
    this.#adopt(table);
    const move = this.#move(id);
    if (move?.to !== this.index) return Promise.resolve(undefined);
    if (this.#taking?.move !== id) {
      const taking = {
        move: id,
        attempt: this.#pullBatches(move).finally(() => this.#taking === taking && (this.#taking = undefined)),
      };
      this.#taking = taking;
    }
    return this.#taking!.attempt;
  }

  /**
   * Makes the next pull start a new export. The imported keys stay until that export begins or the move is cancelled,
   * because the map may be about to commit an attempt that an earlier `take` reported.
   */
  #invalidateImport(move: Move, earlier: Taking | undefined): void {
    this.#save({ taking: { ...(earlier ?? { isPartial: true }), move: move.id, source: "", batches: 0 } });
  }

  async #discardImport(): Promise<void> {
    if (this.#state.taking) {
      this.#save({ taking: undefined, isClean: undefined });
      this.#markUnclean();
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
      // The move was cancelled, or a concurrent call has changed the import.
      if (!this.#move(move.id) || this.#state.taking !== taking) return undefined;
      if (!batch) return undefined;
      if (batch.source !== source) {
        // Keys from the previous export may have been deleted at the source since.
        await this.#discardImport();
        // The map may have started another move meanwhile. The state records only one import, so a second one's keys
        // could never be cleaned up.
        if (!this.#move(move.id) || this.#state.taking || !this.#state.isClean) return undefined;
      }
      if (!(await this.#apply(move, batch))) return undefined;
      if (batch.attempt !== undefined) return batch.attempt;
      // Calls between objects in one process never reach the event loop, so other requests and timers would starve.
      await this.#host.pause(0);
      isHeld = batch.isHeld;
      isLast = batch.isNearEnd;
    }
    return undefined;
  }

  /** Applies and stores a batch. Returns false if the import was cancelled meanwhile. */
  async #apply(move: Move, { source, number, bytes, attempt }: Batch): Promise<boolean> {
    // Until the whole batch is stored, any error or restart must lead to a new export instead of the same batch.
    // Any batch outside the attempt that completed the keys shows that the source has withdrawn that attempt.
    const earlier = this.#state.taking;
    this.#invalidateImport(move, attempt !== undefined && attempt === earlier?.attempt ? earlier : undefined);
    const { taking } = this.#state;
    try {
      this.#host.slots.take(move.ranges, bytes);
      await this.#host.slots.durable();
    } catch (error) {
      throw moveFailure(this.index, "import", error);
    }
    if (this.#state.taking !== taking) return false;
    const stored = { move: move.id, source, batches: number };
    this.#save({ taking: attempt === undefined ? { ...taking, ...stored } : { ...stored, attempt } });
    return true;
  }
}
