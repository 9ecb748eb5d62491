// The map object's part: it owns the table, drives moves, and its write is what gives slots to another shard.
//
// A move of ranges R from shard A to shard B, where every step may be repeated and none needs the one before it to be remembered by
// anybody but the storage:
//
//   1. The map writes the table with the planned moves. Its alarm rings until nothing is left to do.
//   2. The map asks B to take R. B pulls from A what is in R, and then what was changed meanwhile, batch by batch. Each is stored
//      together with its number.
//   3. When little is left, A writes down that it holds R under attempt t, and serves R no more. B pulls and stores the rest, and
//      answers the map: ready under attempt t.
//   4. The map writes the table in which R is B's: the one point of no return. It refuses where A has taken attempt t back.
//   5. A and B learn the table. A deletes what is in R.
//
// A that holds R for long, or finds after a restart that it did, asks the map to take the attempt back. The answer is a table: either R
// is B's by now, or no message that is still on its way can give away what A accepts from then on.
import { ReplyError } from "../../errors/index.js";
import { checkShards, committed, type Move, planned, shardsOf, type SlotTable, tableAtBirth } from "./table.js";

/** What the map keeps. */
export interface MapState {
  readonly table: SlotTable;
  readonly nextMove: number;
  /** For moves whose attempts were taken back: the first attempt that may still be committed. */
  readonly floors: Readonly<Record<number, number>>;
  /** Shards that have to learn the table of this epoch, and to delete what is not theirs. */
  readonly behind: Readonly<Record<number, number>>;
}

/** What the map asks of a shard. */
export interface ShardCalls {
  /** Takes a move's slots. Answers the attempt under which all of it is stored; undefined where it needs another call. */
  take(table: SlotTable, move: number): Promise<number | undefined>;
  /** Takes over a table. Answers whether nothing is left of what is not the shard's. */
  learn(table: SlotTable): Promise<boolean>;
}

/** Where the map lives. */
export interface MapHost {
  load(): MapState | undefined;
  /** Written when the current turn ends, before anybody hears of it. */
  save(state: MapState): void;
  shard(index: number): ShardCalls;
  /** Has {@link ClusterMap.round} called. */
  wake(): void;
}

export class ClusterMap {
  readonly #host: MapHost;
  #state: MapState | undefined;
  /** Why a move does not get on, by the shard that says so. */
  readonly problems = new Map<number, string>();

  constructor(host: MapHost) {
    this.#host = host;
    this.#state = host.load();
  }

  #save(state: MapState): void {
    this.#host.save(state);
    this.#state = state;
  }

  /** The table; a cluster that is not there yet is born with so many shards. */
  table(shards: number): SlotTable {
    if (!this.#state) this.#save({ table: tableAtBirth(checkShards(shards)), nextMove: 1, floors: {}, behind: {} });
    return this.#state!.table;
  }

  /** Whether there is something to do. */
  get isBusy(): boolean {
    return (
      this.#state !== undefined && (this.#state.table.moves.length > 0 || Object.keys(this.#state.behind).length > 0)
    );
  }

  /** Plans the way to so many shards, from wherever the last plan has got to. */
  reshard(shards: number): SlotTable {
    checkShards(shards);
    const state = this.#state;
    if (!state) throw new ReplyError("ERR this cluster does not exist yet. Send a command to create it");
    const { table } = state;
    if (table.shards !== shards) {
      const next = planned(table, shards, state.nextMove);
      // What was on its way has to be deleted where it arrived, before anything else comes there.
      const behind = { ...state.behind };
      for (const { from, to } of table.moves) behind[from] = behind[to] = next.epoch;
      this.#save({ table: next, nextMove: state.nextMove + next.moves.length, floors: {}, behind });
    }
    this.#host.wake();
    return this.#state!.table;
  }

  /** Takes an attempt back: it can be committed no more. Answers the table, which tells whether it was before. */
  fence(move: number, attempt: number): SlotTable {
    const state = this.#state;
    if (!state) throw new ReplyError("ERR no such cluster");
    if (state.table.moves.some(({ id }) => id === move) && (state.floors[move] ?? 0) <= attempt) {
      this.#save({ ...state, floors: { ...state.floors, [move]: attempt + 1 } });
    }
    return state.table;
  }

  /** Gives a move's slots to their new owner, unless that was called off meanwhile. */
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

  /** Does what can be done now. Answers whether something is left. */
  async round(): Promise<boolean> {
    if (!this.#state) return false;
    await Promise.all(Object.keys(this.#state.behind).map((shard) => this.#tell(Number(shard))));
    // A shard does one thing at a time; others go on meanwhile.
    const busy = new Set(Object.keys(this.#state.behind).map(Number));
    const moves = this.#state.table.moves.filter(({ from, to }) => {
      if (busy.has(from) || busy.has(to)) return false;
      busy.add(from).add(to);
      return true;
    });
    await Promise.all(moves.map((move) => this.#advance(move)));
    return this.isBusy;
  }

  async #advance({ id, from, to }: Move): Promise<void> {
    const attempt = await this.#ask(to, (shard) => shard.take(this.#state!.table, id));
    if (attempt !== undefined && this.#commit(id, attempt)) await Promise.all([this.#tell(from), this.#tell(to)]);
  }

  async #tell(index: number): Promise<void> {
    const { table } = this.#state!;
    if (!(await this.#ask(index, (shard) => shard.learn(table)))) return;
    const state = this.#state!;
    // It may have to learn more by now.
    if (!(state.behind[index]! <= table.epoch)) return;
    const { [index]: _, ...behind } = state.behind;
    this.#save({ ...state, behind });
  }

  /** Asks a shard; undefined where it cannot answer, which the next round tries again. */
  async #ask<T>(index: number, call: (shard: ShardCalls) => Promise<T>): Promise<T | undefined> {
    try {
      const answer = await call(this.#host.shard(index));
      this.problems.delete(index);
      return answer;
    } catch (error) {
      this.problems.set(index, error instanceof Error ? error.message : String(error));
      return undefined;
    }
  }

  /** Every shard that is there, or will be. */
  get shards(): number[] {
    return this.#state ? shardsOf(this.#state.table) : [];
  }
}
