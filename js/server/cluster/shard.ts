// A shard's part: it judges by its own table what is here, gives slots away and takes some over. map.ts has the steps of a move.
import { ReplyError } from "../../errors/index.js";
import { isWithin, type Move, type Range, rangesOf, type SlotTable } from "./table.js";

/** What a shard keeps. */
export interface ShardState {
  readonly index: number;
  readonly table: SlotTable;
  /** The move whose slots come here: from which export, and how many of its batches are stored. */
  readonly taking?: { readonly move: number; readonly source: string; readonly batches: number };
  /** The move whose slots are served no more until it is known whose they are, and the attempt that the map may commit. */
  readonly held?: { readonly move: number; readonly attempt: number };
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
  /** There is little more: with the next batch the shard may hold the slots. */
  readonly isNearEnd: boolean;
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
  /** The slots are to be held, so that an end comes. */
  readonly isLast: boolean;
}

/** The engine, as far as slots go. All of it is done when it returns, and stored with what {@link ShardHost.save} keeps. */
export interface Slots {
  /** Serves the slots of this shard, and answers MOVED for the others. */
  serve(table: SlotTable, index: number): void;
  /** Begins to export ranges: all that is in them, then what changes. */
  export(ranges: readonly Range[]): void;
  /** The next commands of the export, and whether nothing is left behind them. */
  pull(): { bytes: Uint8Array; isEmpty: boolean };
  /** Serves these ranges no more: nothing changes in them. */
  hold(ranges: readonly Range[]): void;
  /** Has what is held served again; the export goes on. */
  release(): void;
  /** Ends the export. */
  end(): void;
  /** Runs the commands of an export of these ranges. */
  take(ranges: readonly Range[], bytes: Uint8Array): void;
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
}

/** How long slots are held before the map is asked whose they are, in milliseconds. */
const HOLD = 1_000;

/** Between two questions to a map that does not answer. */
const AGAIN = 200;

/** Batches that are pulled for one call of the map's. */
const BATCHES = 64;

/** After so many batches slots are held though much is written in them. */
const PATIENCE = 32;

export class Shard {
  readonly #host: ShardHost;
  #state: ShardState;
  /** The export that is under way, with the batch that was given last. */
  #giving: { move: number; source: string; last: Batch | undefined } | undefined;
  /** The import that is under way. */
  #taking: { move: number; attempt: Promise<number | undefined> } | undefined;
  /** Who waits for what is held. */
  #waiting: (() => void)[] = [];
  #isSettling = false;
  #cleaning: Promise<void> | undefined;
  /** How often there was something new to delete. */
  #remains = 0;

  /** A shard that was here before, or one that has the table of its birth. */
  constructor(host: ShardHost, first: { index: number; table: SlotTable } | undefined) {
    this.#host = host;
    const known = host.load();
    if (!known && !first) throw new TypeError("a new shard requires a slot table");
    this.#state = known ?? { ...first!, attempt: 1, isClean: true };
    if (!known) host.save(this.#state);
    this.#serve();
    const { held } = this.#state;
    if (!held) return;
    // It may be another's by now: nothing is served before that is known.
    host.slots.hold(this.#move(held.move)!.ranges);
    void this.#settle();
  }

  get index(): number {
    return this.#state.index;
  }

  get table(): SlotTable {
    return this.#state.table;
  }

  /** Whether there may be keys here that are on their way, or left behind. */
  get hasOthers(): boolean {
    return this.#state.taking !== undefined || !this.#state.isClean;
  }

  /** Resolves when what is held is served here or elsewhere; undefined where nothing is held. */
  get settled(): Promise<void> | undefined {
    return this.#state.held && new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Learns what a caller knows who has a table of this epoch. */
  async meet(epoch: number): Promise<void> {
    if (epoch > this.table.epoch) this.adopt(await this.#host.map.table());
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

  /** Takes a table over if it is newer. What it decides about is decided here, too. */
  adopt(table: SlotTable): void {
    if (table.epoch <= this.#state.table.epoch) return;
    const { taking, held } = this.#state;
    const isOpen = (move: number) => table.moves.some(({ id }) => id === move);
    const kept = this.#kept;
    // Releasing runs the waiting commands at once, so the engine must already know the new owner.
    this.#host.slots.serve(table, this.index);
    if (held && !isOpen(held.move)) this.#host.slots.release();
    if (this.#giving && !isOpen(this.#giving.move)) this.#end();
    this.#save({
      table,
      ...(taking && !isOpen(taking.move) ? { taking: undefined } : {}),
      ...(held && !isOpen(held.move) ? { held: undefined } : {}),
    });
    if (!isWithin(kept, this.#kept)) this.#remain();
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
    this.adopt(table);
    await (this.#cleaning ??= this.#clean().finally(() => (this.#cleaning = undefined)));
    return this.#state.isClean ?? false;
  }

  /** Deletes what is neither the shard's nor on its way here. */
  async #clean(): Promise<void> {
    for (let remains = -1; remains !== this.#remains;) {
      if (this.#state.isClean) return;
      remains = this.#remains;
      this.#host.slots.drop(this.#kept);
      while (this.#host.slots.dropSome()) await this.#host.pause(0);
    }
    this.#save({ isClean: true });
  }

  /** Gives the next batch of a move's slots to their new owner. */
  give(table: SlotTable, { move: id, source, batches, isLast }: Pull): Batch | undefined {
    this.adopt(table);
    const move = this.#move(id);
    if (move?.from !== this.index) return undefined;
    const last = this.#giving?.move === id && this.#giving.source === source ? this.#giving.last : undefined;
    // Its answer was lost.
    if (last && batches === last.number - 1) return last;
    if (last?.number !== batches) {
      // What it has is from an export that is gone.
      if (this.#state.held) return undefined;
      if (this.#giving) this.#end();
      this.#giving = { move: id, source: this.#host.random(), last: undefined };
      this.#host.slots.export(move.ranges);
    } else if (isLast && !this.#state.held) {
      this.#save({ held: { move: id, attempt: this.#state.attempt }, attempt: this.#state.attempt + 1 });
      this.#host.slots.hold(move.ranges);
      void this.#settle(HOLD);
    }
    const { bytes, isEmpty } = this.#host.slots.pull();
    const { held } = this.#state;
    const giving = this.#giving!;
    giving.last = {
      source: giving.source,
      number: (last?.number ?? 0) + 1,
      bytes,
      isNearEnd: isEmpty,
      ...(held && isEmpty ? { attempt: held.attempt } : {}),
    };
    return giving.last;
  }

  /** Finds out whose the slots are that are held: after a while, in which that is decided as a rule. */
  async #settle(wait = 0): Promise<void> {
    if (this.#isSettling) return;
    this.#isSettling = true;
    for (let pause = wait; ; pause = AGAIN) {
      if (pause > 0) await this.#host.pause(pause);
      const { held } = this.#state;
      if (!held) break;
      try {
        this.adopt(await this.#host.map.fence(held.move, held.attempt));
      } catch {
        continue;
      }
      if (this.#state.held?.attempt !== held.attempt) continue;
      // It is still the shard's, and that attempt can give it away no more.
      this.#host.slots.release();
      this.#save({ held: undefined });
    }
    this.#isSettling = false;
  }

  /** Takes a move's slots over. Answers the attempt under which all of it is here; undefined where it has to be asked again. */
  take(table: SlotTable, id: number): Promise<number | undefined> {
    this.adopt(table);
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
    let isLast = false;
    for (let round = 0; round < BATCHES; round++) {
      await this.#cleaning;
      const { taking } = this.#state;
      const { source, batches } = taking?.move === move.id ? taking : { source: "", batches: 0 };
      const batch = await this.#host.pull(move.from, this.#state.table, { move: move.id, source, batches, isLast });
      // The move was called off, or another call was faster.
      if (!this.#move(move.id) || this.#state.taking !== taking) return undefined;
      if (!batch) return undefined;
      if (batch.source !== source) {
        // What is here of it may be of an export that is gone, and no longer there.
        if (batch.number !== 1) throw new ReplyError("ERR slot migration is missing its first batch");
        if (taking) {
          this.#save({ taking: undefined });
          this.#remain();
        }
        await this.learn(this.#state.table);
        // The map may have asked for another move meanwhile: what comes here of two at once would be nobody's to delete.
        if (!this.#move(move.id) || this.#state.taking || !this.#state.isClean) return undefined;
      }
      this.#host.slots.take(move.ranges, batch.bytes);
      this.#save({ taking: { move: move.id, source: batch.source, batches: batch.number } });
      if (batch.attempt !== undefined) return batch.attempt;
      isLast = batch.isNearEnd || round >= PATIENCE;
    }
    return undefined;
  }
}
