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
import { messageOf } from "../../database/store/errors.js";
import { ReplyError } from "../../errors/index.js";
import { doublingDelay } from "../../timing/backoff.js";
import { MapCheck, type MapCheckHost } from "./map-check.js";
import { rebuiltTable, removedShards, type ReportOf } from "./map-recovery.js";
import { moveFailureReason } from "./move-failure.js";
import { aheadOfMap, incompleteRestore } from "./restore-messages.js";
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
  /** Absent in state that was stored before the cluster had a witness object. */
  readonly hasWitness?: true;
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
export interface MapHost extends Pick<MapCheckHost, "reportOf" | "recheck" | "witness"> {
  load(): MapState | undefined;
  /** The state is written at the end of the current turn of the event loop, before any message leaves the object. */
  save(state: MapState): void;
  shard(index: number): ShardCalls;
  /** Rejects if a call takes longer than waking shards should wait. */
  promptly<T>(call: Promise<T>): Promise<T>;
  /** Schedules a call of {@link ClusterMap.round}. */
  wake(): void;
  now(): number;
}

const newState = (table: SlotTable): MapState => ({ table, nextMove: 1, floors: {}, behind: {} });

export class ClusterMap {
  readonly #host: MapHost;
  #state: MapState | undefined;
  #recovering: Promise<void> | undefined;
  /** A shard that has made a rebuild fail. The next one asks it first, which saves the requests to all others. */
  #silent: number | undefined;
  readonly #check: MapCheck;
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
      recheck: (shard) => host.promptly(host.recheck(shard)),
      witness: host.witness,
      predatesWitness: () => !this.#state!.hasWitness,
    });
    this.problems = new Map(this.#state?.backoff?.problems);
  }

  #save(changed: MapState): void {
    const state = this.#check.hasRecord || !this.#state ? ({ ...changed, hasWitness: true } as const) : changed;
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
        this.#silent = shard;
        throw new ReplyError(
          `ERR shard ${shard} did not report its slots to the cluster's map (${String(error)}). No data was moved. Try again when it is available`,
        );
      });
    if (this.#silent !== undefined) await reportOf(this.#silent);
    // A move's ID must never be used again, and the deleted map cannot have counted up to the current time.
    const firstMove = this.#host.now();
    const record = await this.#check.read();
    const table = await rebuiltTable(initial, record, reportOf, firstMove);
    if (table) {
      // The deleted map may have had yet to make removed shards delete their keys.
      const others = record ? Array(record.extent).keys() : await removedShards(table.shards, reportOf);
      const behind = Object.fromEntries([...shardsOf(table), ...others].map((shard) => [shard, table.epoch]));
      this.#save({ table, nextMove: firstMove + table.moves.length, floors: {}, behind });
      this.#host.wake();
    } else if (!this.#state) {
      this.#save({ ...newState(initial), hasAskedShards: true });
    }
    this.#check.rebuilt();
  }

  /**
   * Returns the table that the cluster routes by. It is the map's own, except during a restore: see map-check.ts. The map
   * must be open.
   */
  async currentTable(wake?: Wake): Promise<SlotTable> {
    if (wake) this.#fenceBefore(wake);
    const table = (await this.#check.tableDuringRestore()) ?? (await this.#check.publishedTable());
    if ((wake?.confirmedEpoch ?? -1) <= table.epoch) return table;
    // Other shards serve this shard's slots.
    const { unrestored } = this.#check;
    throw new ReplyError(`ERR ${unrestored.length > 0 ? incompleteRestore(unrestored) : aheadOfMap([wake!.shard])}`);
  }

  /** Describes an incomplete restore. The map must be open. */
  async restoreProblem(): Promise<string | undefined> {
    while (await this.#check.tableDuringRestore()) {
      const { mismatched } = await this.#check.audit();
      // Otherwise the last shard has just been restored.
      if (mismatched.length > 0) return incompleteRestore(mismatched);
    }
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
    const problem = await this.restoreProblem();
    if (problem) throw new ReplyError(`ERR cannot reshard: ${problem}`);
    const { mismatched } = await this.#check.audit(checkShards(shards));
    if (mismatched.length > 0) throw new ReplyError(`ERR cannot reshard: ${aheadOfMap(mismatched)}`);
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
  #replan(plan: SlotTable, rest: Pick<MapState, "previous" | "failure">): void {
    const table = this.#check.withUnusedEpoch(plan);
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
  fence(move: number, attempt: number): Promise<SlotTable> {
    const state = this.#state;
    if (!state) throw new ReplyError("ERR no such cluster");
    if (state.table.moves.some(({ id }) => id === move) && (state.floors[move] ?? 0) <= attempt) {
      this.#save({ ...state, floors: { ...state.floors, [move]: attempt + 1 } });
    }
    return this.currentTable();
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
    const table = this.#check.withUnusedEpoch(committed(state.table, move));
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
    // status() runs the same check, and reports its error.
    if (await this.#check.tableDuringRestore().catch(() => true)) {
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
      const until = this.#host.now() + doublingDelay(rounds, MIN_BACKOFF_MS, MAX_BACKOFF_MS);
      this.#save({ ...state, backoff: { rounds: rounds + 1, until, problems: [...this.problems] } });
    } else if (state.backoff) {
      this.#save({ ...state, backoff: undefined });
    }
  }

  async #advance({ id, from, to }: Move): Promise<void> {
    const attempt = await this.#callShard(
      to,
      (shard, table) => shard.take(table, id),
      (reason) => this.#refused(id, reason),
    );
    if (attempt !== undefined && this.#commit(id, attempt))
      await Promise.all([this.#deliverTable(from), this.#deliverTable(to)]);
  }

  async #deliverTable(index: number): Promise<void> {
    const { epoch } = this.#state!.table;
    if (!(await this.#callShard(index, (shard, table) => shard.learn(table)))) return;
    const state = this.#state!;
    // A newer table may have become due during the call.
    if (!(state.behind[index]! <= epoch)) return;
    const { [index]: _, ...behind } = state.behind;
    this.#save({ ...state, behind });
  }

  /** Calls a shard. Returns undefined if the call fails, and the next round tries again. */
  async #callShard<T>(
    index: number,
    call: (shard: ShardCalls, table: SlotTable) => Promise<T>,
    onRefusal?: (reason: string) => void,
  ): Promise<T | undefined> {
    try {
      const answer = await call(this.#host.shard(index), await this.#check.publishedTable());
      this.problems.delete(index);
      this.#calls.succeeded++;
      return answer;
    } catch (error) {
      const reason = moveFailureReason(error);
      this.problems.set(index, reason ?? messageOf(error));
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
