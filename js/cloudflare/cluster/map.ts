// The map object of a cluster. It owns the slot table and coordinates slot migrations, which are called moves.
//
// These are the steps to move slot ranges R from shard A to shard B. Each step can be repeated, and relies only on
// stored state:
//
//   1. The map stores the table with the planned moves. Its alarm keeps firing until they are done.
//   2. The map asks B to take R. B pulls the keys in R from A in batches, followed by the keys that have changed meanwhile.
//      It stores each batch together with its number.
//   3. When little is left, A stores that it holds R under attempt number t, and pauses commands on R. B pulls and stores
//      the rest, and reports attempt t to the map.
//   4. The map stores the table in which B owns R. This is the commit point. The map refuses if A has withdrawn attempt t.
//   5. The map sends the table to A and B. A deletes its keys in R.
//
// If a hold lasts too long, or A restarts during one, A asks the map to withdraw the attempt, which is called fencing.
// The map replies with its table. Either B already owns R, or no delayed message can commit that attempt, so A can
// safely accept writes again. Point-in-time recovery can make A forget a hold, so A also withdraws all earlier attempts
// whenever it wakes.
//
// If an engine refuses a move several times, the map plans moves back to the layout from before the resharding. If one
// of those fails too, the slots stay where they are. Any other error is transient, and is retried with exponential
// backoff.
import { ReplyError } from "../../errors/index.js";
import { MapCheck } from "./map-check.js";
import { rebuiltTable, removedShards, type Report, type ReportOf } from "./map-recovery.js";
import { moveFailureReason, moveProblem } from "./move-failure.js";
import {
  checkShards,
  committed,
  type Layout,
  type Move,
  planned,
  restored,
  shardsOf,
  type SlotTable,
  initialTable,
} from "./table.js";

/** A move is abandoned when engines have refused it this many times. Memory can be short only briefly. */
const MAX_MOVE_FAILURES = 3;

/** The first and the longest delay after a round in which every call failed. */
const MIN_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 60_000;

const named = (shards: readonly number[]) => `shard${shards.length > 1 ? "s" : ""} ${shards.join(", ")}`;

const incompleteRestore = (shards: readonly number[]) =>
  `this cluster's map object was restored without ${named(shards)}. Restore the shards that existed at that time and empty those that were added later, or undo the restore`;

/** Why a resharding was abandoned. */
export interface ReshardFailure {
  /** The number of shards that was requested. */
  readonly shards: number;
  readonly reason: string;
}

/** Consecutive rounds in which every call failed. It is stored because the map hibernates during long delays. */
interface Backoff {
  readonly rounds: number;
  readonly until: number;
  readonly problems: readonly (readonly [shard: number, message: string])[];
}

/** The stored state of the map. */
export interface MapState {
  readonly table: SlotTable;
  readonly nextMove: number;
  /** By move ID, the lowest attempt that may still be committed. Earlier attempts have been withdrawn. */
  readonly floors: Readonly<Record<number, number>>;
  /**
   * By shard, the epoch of a table that it has yet to acknowledge. It does so after deleting the keys that it does not
   * own.
   */
  readonly behind: Readonly<Record<number, number>>;
  /** The layout to restore if the resharding fails. Absent during a rollback, and in plans of earlier releases. */
  readonly previous?: Layout | undefined;
  /** How often engines have refused each move. */
  readonly refusals?: Readonly<Record<number, number>> | undefined;
  readonly failure?: ReshardFailure | undefined;
  readonly backoff?: Backoff | undefined;
  /** At epoch 0: the shards knew no later table when this one was created. */
  readonly hasAskedShards?: true;
}

/** Identifies a shard that has woken. */
export interface Wake {
  readonly shard: number;
  /** The lowest attempt number that it may use from now on. */
  readonly firstAttempt: number;
  /** The epoch of its last confirmed table, if it has one. */
  readonly confirmedEpoch?: number;
}

/** The calls that the map makes to a shard. */
export interface ShardCalls {
  /**
   * Imports a move's slots. Returns the attempt number once all keys are stored, or undefined if another call is
   * needed.
   */
  take(table: SlotTable, move: number): Promise<number | undefined>;
  /** Delivers a table. Returns whether the shard has deleted all keys that it does not own. */
  learn(table: SlotTable): Promise<boolean>;
}

/** The storage, clock and RPC that the map runs on. */
export interface MapHost {
  load(): MapState | undefined;
  /** The state is written at the end of the current turn of the event loop, before any message leaves the object. */
  save(state: MapState): void;
  shard(index: number): ShardCalls;
  readonly reportOf: ReportOf;
  /** Rejects if a report takes longer than waking shards should wait. A shard of an earlier release has none. */
  promptly(report: Promise<Report | undefined>): Promise<Report | undefined>;
  pause(milliseconds: number): Promise<void>;
  /** Schedules a call of {@link ClusterMap.round}. */
  wake(): void;
  now(): number;
}

const newState = (table: SlotTable): MapState => ({ table, nextMove: 1, floors: {}, behind: {} });

export class ClusterMap {
  readonly #host: MapHost;
  #state: MapState | undefined;
  #recovering: Promise<void> | undefined;
  readonly #check: MapCheck;
  /** An audit since the wake has found all shards in order. */
  #isAudited = false;
  /** By shard, the error of the latest call, if it failed. */
  readonly problems: Map<number, string>;
  /** The calls of the current round that have succeeded and failed. */
  #calls = { succeeded: 0, failed: 0 };

  constructor(host: MapHost) {
    this.#host = host;
    this.#state = host.load();
    this.#check = new MapCheck({
      table: () => this.#state!.table,
      reportOf: (shard) => host.promptly(host.reportOf(shard)),
      pause: host.pause,
      now: host.now,
    });
    this.problems = new Map(this.#state?.backoff?.problems);
  }

  #save(state: MapState): void {
    this.#host.save(state);
    this.#state = state;
  }

  /** Returns the table. If the cluster does not exist yet, creates it with these options. */
  table(shards: number, ratelimitPrefix?: string): SlotTable {
    if (!this.#state) this.#save(newState(initialTable(checkShards(shards), ratelimitPrefix)));
    return this.#state!.table;
  }

  /**
   * Like {@link table}, but first asks the shards if the map has no state. Its storage may have been deleted, and a
   * shard that trusted the initial table would then serve slots that have moved.
   */
  async open(shards: number, ratelimitPrefix?: string): Promise<SlotTable> {
    if (!this.#state) await this.recover(initialTable(checkShards(shards), ratelimitPrefix));
    return this.table(shards, ratelimitPrefix);
  }

  /** Takes the newest table of the shards, if they have been resized. `initial` is the oldest that is known. */
  recover(initial: SlotTable): Promise<void> {
    return (this.#recovering ??= this.#rebuild(initial).finally(() => (this.#recovering = undefined)));
  }

  async #rebuild(initial: SlotTable): Promise<void> {
    const reportOf: ReportOf = (shard, sealBelow) =>
      this.#host.reportOf(shard, sealBelow).catch((error: unknown) => {
        throw new ReplyError(
          `ERR shard ${shard} did not report its slots to the cluster's map (${String(error)}). No data was moved. Try again when it is available`,
        );
      });
    // A move's ID must never be used again, and the deleted map cannot have counted up to the current time.
    const firstMove = this.#host.now();
    const table = await rebuiltTable(initial, reportOf, firstMove);
    // The deleted map may have had yet to make removed shards delete their keys.
    const shards = table ? [...shardsOf(table), ...(await removedShards(table.shards, reportOf))] : [];
    this.#check.skip();
    if (!table) return void (this.#state ?? this.#save({ ...newState(initial), hasAskedShards: true }));
    const behind = Object.fromEntries(shards.map((shard) => [shard, table.epoch]));
    this.#save({ table, nextMove: firstMove + table.moves.length, floors: {}, behind });
    this.#host.wake();
  }

  /**
   * Returns the table that the cluster routes by. It is the map's own, except during a restore: see map-check.ts. The map
   * must be open.
   */
  async currentTable(wake?: Wake): Promise<SlotTable> {
    if (wake) this.#fenceBefore(wake);
    let later = await this.#check.laterTable();
    const confirmed = wake?.confirmedEpoch ?? -1;
    if (confirmed > (later ?? this.#state!.table).epoch) later = await this.#check.refresh();
    const own = this.#state!.table;
    // A plan of a deleted map has arrived after the rebuild. No slot has moved, so this map can take the plan over.
    if (later && later.moves.length > 0 && own.moves.length === 0 && String(later.runs) === String(own.runs)) {
      await this.recover(own);
      return this.#state!.table;
    }
    // If the map and its shards agree on a layout, they already serve this shard's slots.
    if (!later && confirmed > own.epoch) throw new ReplyError(`ERR ${incompleteRestore([wake!.shard])}`);
    return later ?? own;
  }

  /** Describes a restore that is incomplete, or may be. The map must be open. */
  async restoreProblem(): Promise<string | undefined> {
    await this.currentTable();
    if (this.#isAudited && !(await this.#check.laterTable())) return undefined;
    const { ahead, silent } = await this.#check.audit();
    this.#isAudited = ahead.length + silent.length === 0;
    if (ahead.length > 0) return incompleteRestore(ahead);
    if (silent.length > 0)
      return `${named(silent)} did not answer the map, which cannot rule out an incomplete restore`;
    // The restore may have been completed a moment ago.
    if (await this.#check.laterTable()) await this.#check.refresh();
    return undefined;
  }

  /** Whether an earlier release may have created the map anew after its storage was deleted, without asking the shards. */
  get mayBeRecreated(): boolean {
    return !this.#state?.hasAskedShards;
  }

  /** Whether moves are pending, or a shard has yet to acknowledge the table. */
  get isBusy(): boolean {
    const state = this.#state;
    return state !== undefined && state.table.moves.length + Object.keys(state.behind).length > 0;
  }

  /** Why the latest resharding was abandoned, if it was. */
  get failure(): ReshardFailure | undefined {
    return this.#state?.failure;
  }

  /** The earliest time for the next round. */
  get nextRoundAt(): number {
    return this.#state?.backoff?.until ?? 0;
  }

  /** Throws if the map is behind a shard, because its moves would then discard keys. */
  async checkBeforeResharding(shards: number): Promise<void> {
    await this.currentTable();
    const { ahead } = await this.#check.audit(checkShards(shards));
    if (ahead.length > 0) throw new ReplyError(`ERR cannot reshard: ${incompleteRestore(ahead)}`);
  }

  /** Plans the moves from the current layout to this number of shards. They replace any pending moves. */
  reshard(shards: number): SlotTable {
    checkShards(shards);
    const state = this.#state;
    if (!state) throw new ReplyError("ERR this cluster does not exist yet. Send a command to create it");
    const { table } = state;
    // After a failure, the slots can be uneven even if the number of shards is right.
    if (table.shards !== shards || state.failure) {
      const previous = table.moves.length > 0 ? state.previous : { shards: table.shards, runs: table.runs };
      this.#replan(planned(table, shards, state.nextMove), { previous });
    }
    this.#host.wake();
    return this.#state!.table;
  }

  /** Replaces the pending moves with those of a new table. */
  #replan(table: SlotTable, rest: Pick<MapState, "previous" | "failure">): void {
    const state = this.#state!;
    // Partial imports must be deleted, and holds released, before these shards take part in another move.
    const behind = { ...state.behind };
    for (const { from, to } of state.table.moves) behind[from] = behind[to] = table.epoch;
    this.#save({ table, nextMove: state.nextMove + table.moves.length, floors: {}, behind, ...rest });
  }

  /** Counts an engine's refusal of a move, and abandons the plan after too many. */
  #refused(id: number, reason: string): void {
    const state = this.#state!;
    const { table, previous, failure } = state;
    if (!table.moves.some((move) => move.id === id)) return;
    const count = (state.refusals?.[id] ?? 0) + 1;
    if (count < MAX_MOVE_FAILURES) return this.#save({ ...state, refusals: { ...state.refusals, [id]: count } });
    const layout = previous ?? { shards: Math.max(...table.runs.map(([shard]) => shard)) + 1, runs: table.runs };
    this.#replan(restored(table, layout, state.nextMove), {
      failure: failure
        ? { ...failure, reason: `${failure.reason} (the rollback also failed: ${reason})` }
        : { shards: table.shards, reason },
    });
  }

  /** Withdraws an attempt, so that it can no longer be committed. The returned table shows whether it already was. */
  fence(move: number, attempt: number): SlotTable {
    const state = this.#state;
    if (!state) throw new ReplyError("ERR no such cluster");
    if (state.table.moves.some(({ id }) => id === move) && (state.floors[move] ?? 0) <= attempt) {
      this.#save({ ...state, floors: { ...state.floors, [move]: attempt + 1 } });
    }
    return state.table;
  }

  /** Withdraws every attempt that a shard made before it woke. */
  #fenceBefore({ shard, firstAttempt }: Wake): void {
    const state = this.#state;
    const open = state?.table.moves.filter(({ id, from }) => from === shard && (state.floors[id] ?? 0) < firstAttempt);
    if (!state || !open?.length) return;
    const raised = Object.fromEntries(open.map(({ id }) => [id, firstAttempt]));
    this.#save({ ...state, floors: { ...state.floors, ...raised } });
  }

  /** Assigns a move's slots to their new owner, unless the move was cancelled or the attempt withdrawn. */
  #commit(id: number, attempt: number): boolean {
    const state = this.#state!;
    const move = state.table.moves.find((move) => move.id === id);
    if (!move || attempt < (state.floors[id] ?? 0)) return false;
    const table = committed(state.table, move);
    const { [id]: _, ...floors } = state.floors;
    this.#save({
      ...state,
      table,
      floors,
      behind: { ...state.behind, [move.from]: table.epoch, [move.to]: table.epoch },
    });
    return true;
  }

  /** Delivers the table to shards that are behind, and advances the moves. Returns whether work remains. */
  async round(): Promise<boolean> {
    if (!this.#state) return false;
    if (await this.#check.laterTableForMoves()) {
      this.#calls = { succeeded: 0, failed: 1 };
      this.#updateBackoff();
      return this.isBusy;
    }
    this.#calls = { succeeded: 0, failed: 0 };
    await Promise.all(Object.keys(this.#state.behind).map((shard) => this.#deliverTable(Number(shard))));
    // Each shard takes part in one move at a time. Moves between other shards run concurrently.
    const busy = new Set(Object.keys(this.#state.behind).map(Number));
    const moves = this.#state.table.moves.filter(({ from, to }) => {
      if (busy.has(from) || busy.has(to)) return false;
      busy.add(from).add(to);
      return true;
    });
    await Promise.all(moves.map((move) => this.#advance(move)));
    this.#updateBackoff();
    return this.isBusy;
  }

  #updateBackoff(): void {
    const state = this.#state!;
    if (this.#calls.failed > 0 && this.#calls.succeeded === 0) {
      const rounds = state.backoff?.rounds ?? 0;
      const until = this.#host.now() + Math.min(MIN_BACKOFF_MS * 2 ** rounds, MAX_BACKOFF_MS);
      this.#save({ ...state, backoff: { rounds: rounds + 1, until, problems: [...this.problems] } });
    } else if (state.backoff) {
      this.#save({ ...state, backoff: undefined });
    }
  }

  async #advance({ id, from, to }: Move): Promise<void> {
    const attempt = await this.#callShard(
      to,
      (shard) => shard.take(this.#state!.table, id),
      (reason) => this.#refused(id, reason),
    );
    if (attempt !== undefined && this.#commit(id, attempt))
      await Promise.all([this.#deliverTable(from), this.#deliverTable(to)]);
  }

  async #deliverTable(index: number): Promise<void> {
    const { table } = this.#state!;
    if (!(await this.#callShard(index, (shard) => shard.learn(table)))) return;
    const state = this.#state!;
    // A newer table may have become due during the call.
    if (!(state.behind[index]! <= table.epoch)) return;
    const { [index]: _, ...behind } = state.behind;
    this.#save({ ...state, behind });
  }

  /** Calls a shard. Returns undefined if the call fails, and the next round tries again. */
  async #callShard<T>(
    index: number,
    call: (shard: ShardCalls) => Promise<T>,
    onRefusal?: (reason: string) => void,
  ): Promise<T | undefined> {
    try {
      const answer = await call(this.#host.shard(index));
      this.problems.delete(index);
      this.#calls.succeeded++;
      return answer;
    } catch (error) {
      const reason = moveFailureReason(error);
      this.problems.set(index, reason ?? moveProblem(index, error));
      this.#calls.failed++;
      if (reason !== undefined) onRefusal?.(reason);
      return undefined;
    }
  }

  /** The shards that own slots or will receive some. */
  get shards(): number[] {
    return this.#state ? shardsOf(this.#state.table) : [];
  }
}
