// This instance's copy of one shard: an engine that applies the log and drafts entries for it.
// `src/engine/storage/shared.rs` describes drafts and savepoints.
import type { Cachelet } from "../client/client.js";
import { isWrite } from "../client/core/traits.js";
import type { Args } from "../client/core/endpoint.js";
import { type OpenOptions, openWith } from "../client/open.js";
import { keySlot, keysOf } from "../client/scatter.js";
import { type SlotMap, Slots } from "../database/slots.js";
import { chance } from "../engine/chance.js";
import type { Door } from "../engine/door.js";
import { importRdb } from "../redis-files/index.js";
import { concat, encodeCommands, type Reply } from "../resp/codec.js";
import { MAX_VALUE_BYTES } from "./kv.js";

/** A savepoint that holds this many bytes of copies is kept, because the next draft may need them again. */
const LARGE_SAVEPOINT_BYTES = 64 << 10;

/** Creating a savepoint costs more than a small write, so consecutive drafts share one until their entries are this large. */
const CHEAP_REPLAY_BYTES = 1 << 10;

/** Replaying a byte of the log costs about this much more than copying a byte of a key. */
const REPLAY_COST = 16;

/** Limits the memory that copies take to that of the keys which were written within this time. */
const SAVEPOINT_LIFETIME_MS = 5_000;

/** Slices of active expiration in one draft. */
const MAX_TICKS = 4;

/** Effects that change nothing. Applying any effects also frees the values that UNLINK has left for later. */
const NO_EFFECTS = encodeCommands([["SELECT", 0]]);

export interface ReplicaOptions extends Pick<
  OpenOptions,
  "config" | "databases" | "memoryLimit" | "scriptSteps" | "seed"
> {
  readonly module: WebAssembly.Module;
  readonly now: () => number;
  /** The slots of all shards, this one first, if there are several. */
  readonly slots?: SlotMap | undefined;
}

/** Whether a command changes data that it does not name, as FLUSHALL does. A rollback cannot undo that. */
export const isSweeping = (args: Args): boolean => isWrite(args) && keysOf(args).length === 0;

export const slotsOf = (args: Args): number[] => keysOf(args).map((at) => keySlot(args[at]!));

/** The changes of one draft. */
export class Effects {
  readonly bytes: Uint8Array;
  readonly #commands: readonly Args[];
  #slots: Set<number> | "all" | undefined;

  constructor(effects: readonly { db: number; words: Uint8Array[] }[]) {
    let selected = 0;
    this.#commands = effects.flatMap(({ db, words }) =>
      db === selected ? [words] : [["SELECT", (selected = db)], words],
    );
    this.bytes = encodeCommands(this.#commands);
  }

  /** Whether the keys of a command may be among those that were changed. */
  affects(args: Args): boolean {
    const slots = (this.#slots ??= this.#commands.some(isSweeping) ? "all" : new Set(this.#commands.flatMap(slotsOf)));
    return slots === "all" || slotsOf(args).some((slot) => slots.has(slot));
  }
}

export class Replica {
  readonly door: Door;
  /** The effects of the latest draft, until it is accepted or rolled back. */
  uncommitted: Effects | undefined;
  /** Whether the latest draft had more keys to expire or to evict than it had time for. */
  hasRemovalsLeft = false;
  readonly #db: Cachelet;
  /** The sessions for reads outside drafts, by database. */
  readonly #readers: number[] = [];
  /** When the savepoint was created, and the entries that were committed after it. */
  #savepoint: { createdAt: number; entries: Uint8Array[]; bytes: number } | undefined;

  constructor({ module, slots, ...options }: ReplicaOptions) {
    // Only a draft may expire keys or end waits, so the engine gets no timers.
    this.#db = openWith(module, { ...options, prepared: (instance) => (instance.onSchedule = () => {}) });
    this.door = this.#db.instance.door;
    if (slots) new Slots(this.#db.instance).set(slots);
    this.door.rarely((engine) => engine.share(chance()[0]!));
  }

  async load(snapshot: AsyncIterable<Uint8Array>): Promise<void> {
    await importRdb(this.#db, snapshot);
  }

  /** Applies another instance's entry. If this throws, the replica is no longer usable. */
  apply(effects: Uint8Array): void {
    this.#reviewSavepoint(effects.length, false);
    this.door.rarely((engine) => engine.apply_effects(effects, false, this.door.now()));
    this.#remember(effects);
  }

  /** Runs reads of named keys outside a draft. Returns `undefined` if they could see uncommitted data. */
  read(database: number, commands: readonly Args[], binary: boolean): Reply[] | undefined {
    const { door, uncommitted } = this;
    if (door.closed || (uncommitted && commands.some((args) => uncommitted.affects(args)))) return undefined;
    let session = this.#readers[database];
    if (session === undefined) door.call((session = this.#readers[database] = door.open(true)), ["SELECT", database]);
    return commands.map((args) => door.call(session, args, binary)!);
  }

  /** Runs commands in a draft, and keeps their effects in `uncommitted`. Returns whether active expiration ran. */
  draft(run: () => void, mayExpire: boolean): boolean {
    const { door } = this;
    if (this.#savepoint?.entries.length) this.#reviewSavepoint(0, this.#savepoint.bytes < CHEAP_REPLAY_BYTES);
    this.#savepoint ??= { createdAt: door.now(), entries: [], bytes: 0 };
    const expires = door.rarely((engine) => engine.begin_draft(door.now())) && mayExpire;
    this.hasRemovalsLeft = expires;
    for (let ticks = 0; this.hasRemovalsLeft && ticks < MAX_TICKS; ticks++)
      this.hasRemovalsLeft = door.tick() <= door.now() + 1;
    run();
    const effects = door.rarely((engine) => engine.end_draft() as { db: number; words: Uint8Array[] }[][]).flat();
    this.uncommitted = effects.length > 0 ? new Effects(effects) : undefined;
    return expires;
  }

  accept(): void {
    if (this.uncommitted) this.#remember(this.uncommitted.bytes);
    this.uncommitted = undefined;
  }

  /** Undoes the latest draft. If this returns false or throws, the replica is no longer usable. */
  rollBack(): boolean {
    const { door, uncommitted } = this;
    if (!door.rarely((engine) => engine.roll_back(uncommitted !== undefined))) return false;
    if (!uncommitted) return true;
    const { entries } = this.#savepoint!;
    this.#savepoint = undefined;
    for (const effects of entries) door.rarely((engine) => engine.apply_effects(effects, true, door.now()));
    this.uncommitted = undefined;
    return true;
  }

  #remember(effects: Uint8Array): void {
    if (!this.#savepoint) return;
    this.#savepoint.entries.push(effects);
    this.#savepoint.bytes += effects.length;
  }

  /** Drops the savepoint, unless replaying its entries and `moreBytes` is cheaper than copying its keys again. */
  #reviewSavepoint(moreBytes: number, isReplayCheap: boolean): void {
    if (!this.#savepoint) return;
    const { createdAt, bytes } = this.#savepoint;
    const isOld = this.door.now() - createdAt >= SAVEPOINT_LIFETIME_MS;
    const breakEven = isReplayCheap ? 0 : Math.max(LARGE_SAVEPOINT_BYTES, REPLAY_COST * (bytes + moreBytes));
    const minBytes = isOld ? Infinity : breakEven;
    if (!this.door.rarely((engine) => engine.keep_savepoint(minBytes))) this.#savepoint = undefined;
  }

  /** The memory that the data takes. This drops the savepoint, whose copies would count, so `uncommitted` must be empty. */
  measure(): number {
    this.door.rarely((engine) => {
      engine.keep_savepoint(Infinity);
      engine.apply_effects(NO_EFFECTS, false, this.door.now());
    });
    this.#savepoint = undefined;
    const [info] = this.read(0, [["INFO", "memory"]], false)!;
    if (info instanceof Error) throw info;
    return Number(/^used_memory_dataset:(\d+)/m.exec(info as string)![1]);
  }

  /** When a blocked command needs a draft, by the shared clock. */
  get nextWaitDue(): number {
    return this.door.rarely((engine) => engine.next_wait_due());
  }

  /**
   * Starts an RDB file of the committed data. Writes may continue meanwhile. Each call of the returned function yields
   * up to one KV value of the file: an empty one at the end, and `undefined` if a flush, a reload or a lack of memory
   * has ended the snapshot.
   */
  beginSnapshot(): () => Uint8Array | undefined {
    const { door } = this;
    const nextPiece = () =>
      door.closed ? undefined : door.rarely((engine) => engine.next_snapshot_piece(MAX_VALUE_BYTES));
    door.rarely((engine) => engine.begin_snapshot());
    // The header's RDB version depends on the data, so it is written before any draft can change that.
    let buffer = nextPiece();
    return () => {
      while (buffer && buffer.length < MAX_VALUE_BYTES) {
        const piece = nextPiece();
        if (piece?.length === 0) break;
        buffer = piece && concat([buffer, piece]);
      }
      const part = buffer?.slice(0, MAX_VALUE_BYTES);
      buffer = buffer?.subarray(MAX_VALUE_BYTES);
      return part;
    };
  }

  endSnapshot(): void {
    if (!this.door.closed) this.door.rarely((engine) => engine.end_snapshot());
  }

  close(): void {
    this.#db.instance.close();
  }
}
