// One shard's log in Deno KV. Its keys, below the shard's prefix:
//
//   "log", 0, sequence             { writer, time, offset, effects }. Entries are numbered from 1, without gaps
//   "log", 1                       The head. Every append checks and rewrites it. Only its versionstamp matters
//   "log", 2, sequence, id         The ticket of a waiting writer, with its timeout: see turns.ts
//   "blob", sequence, id, index    The parts of effects that are too large for their entry
//
// The order of the keys lets one `list` call return the new entries, the head and the tickets, as of one instant.
// Compaction deletes entries from the front and always keeps the last, so an instance that has missed some sees a gap.
import { randomId } from "../engine/chance.js";
import { StorageError } from "../errors/index.js";
import type { SharedClock } from "./clock.js";
import { type Commit, DELETES_PER_COMMIT, type Key, type KvEntry, type KvRange } from "./kv.js";
import { KvError, MAX_VALUE_BYTES, MissingPart, PARTS_PER_COMMIT } from "./kv.js";

const [ENTRIES, HEAD, TICKETS, END] = [0, 1, 2, 3];

/** Leaves room in a value for the other fields of an entry. */
const MAX_INLINE_BYTES = 65_000;

/**
 * The bytes that each entry adds to the offset besides its effects, because many small entries are slow to read too.
 */
const ENTRY_OVERHEAD = 256;

/** Entries per read. The larger number is used while they are small. */
const PAGE_LENGTH = 64;
export const LONG_PAGE_LENGTH = 500;
const SMALL_ENTRY_BYTES = 4096;

/** A snapshot record holds the latest entry of this many writers. */
const MAX_WRITERS = 1_000;

/** The head's key, which is created with the database. `base` is the prefix of all shards. */
export const headKey = (base: Key, shard: number): Key => [...base, shard, "log", HEAD];

export interface Entry {
  readonly sequence: number;
  readonly writer: string;
  /** The writer's clock, in milliseconds since 1970. */
  readonly time: number;
  /** The size of the log up to the end of this entry, including the part that has been compacted. */
  readonly offset: number;
  /** Commands in RESP, or the ID and number of the parts that hold them. */
  readonly effects: Uint8Array | { readonly id: string; readonly parts: number };
}

/** The result of one read. */
export interface Page {
  readonly entries: readonly Entry[];
  /** The head's versionstamp, or `undefined` if more entries follow. */
  readonly head: string | undefined;
  readonly tickets: readonly KvEntry[];
  /** When the read began, as `SharedClock.elapsed()`. */
  readonly readAt: number;
}

/** How far the log has been applied. A snapshot stores this. */
export interface Position {
  readonly sequence: number;
  readonly offset: number;
  readonly time: number;
  /**
   * The latest entry of each recent writer, oldest first. A writer needs it if its entry is compacted before it has
   * confirmed the commit.
   */
  readonly writers: readonly (readonly [writer: string, sequence: number])[];
  /** Writers whose latest entry is not after this one may be missing from `writers`. */
  readonly forgotten: number;
}

export const START: Position = { sequence: 0, offset: 0, time: 0, writers: [], forgotten: 0 };

/** A commit was sent, and whether it took effect cannot be determined. */
export class UndecidedCommit extends Error {}

class Deleted extends StorageError {}

/** Lets the holder of a ticket add to the commits of an append. */
export type Amend = (commit: Commit, isLast: boolean) => void;

export class Log {
  readonly headKey: Key;
  sequence = 0;
  offset = 0;
  /** The head's versionstamp as of `sequence`, if it is known. */
  head: string | undefined;
  readonly #range: KvRange;
  readonly #clock: SharedClock;
  readonly #compacted: () => Promise<Position>;
  #writer = randomId();
  #time = 0;
  #writers = new Map<string, number>();
  #forgotten = 0;

  /** `compacted` reads the position of the latest snapshot. */
  constructor(range: KvRange, clock: SharedClock, compacted: () => Promise<Position>) {
    this.#range = range;
    this.#clock = clock;
    this.#compacted = compacted;
    this.headKey = range.key("log", HEAD);
  }

  get position(): Position {
    const { sequence, offset } = this;
    return { sequence, offset, time: this.#time, writers: [...this.#writers], forgotten: this.#forgotten };
  }

  set position({ sequence, offset, time, writers, forgotten }: Position) {
    [this.sequence, this.offset, this.head] = [sequence, offset, undefined];
    [this.#time, this.#writers, this.#forgotten] = [time, new Map(writers), forgotten];
  }

  /** Tickets sort by the length that the log had when they were created. */
  newTicketKey(sequence: number): Key {
    return this.#range.key("log", TICKETS, sequence, this.#writer);
  }

  /** Reads the entries after the sequence number `after`. `previous` is an earlier page that did not reach the head. */
  async read(after = this.sequence, previous?: Page): Promise<Page> {
    const range = this.#range;
    const span = previous ? previous.entries.at(-1)!.offset - previous.entries[0]!.offset : Infinity;
    const limit = span < (previous?.entries.length ?? 0) * SMALL_ENTRY_BYTES ? LONG_PAGE_LENGTH : PAGE_LENGTH;
    const readAt = this.#clock.elapsed();
    const listed = await range.list(range.key("log", ENTRIES, after + 1), range.key("log", END), limit);
    const ofKind = (kind: number) => listed.filter(({ key }) => key[this.headKey.length - 1] === kind);
    const entries = ofKind(ENTRIES).map((entry) => this.#parse(entry));
    const head = ofKind(HEAD)[0]?.versionstamp ?? undefined;
    if (head === undefined && entries.length < limit)
      throw new Deleted(`${range.description} was deleted from Deno KV. Open it again`);
    return { entries, head, tickets: ofKind(TICKETS), readAt };
  }

  #parse({ key, value }: KvEntry): Entry {
    const entry = { ...(value as Omit<Entry, "sequence">), sequence: key.at(-1) as number };
    const { writer, time, offset, effects } = entry;
    const hasEffects = effects instanceof Uint8Array || (typeof effects?.id === "string" && effects.parts > 0);
    if (typeof writer === "string" && Number.isFinite(time) && Number.isFinite(offset) && hasEffects) return entry;
    throw this.#range.corrupt(`log entry ${entry.sequence} is invalid`);
  }

  /** Reads the latest entry. This and the next two methods throw {@link MissingPart} if an entry is gone. */
  async readLast(): Promise<Entry> {
    return this.#parseAll(await this.#range.list(this.#range.key("log", ENTRIES), this.headKey, 1, true), 1)[0]!;
  }

  /** Reads consecutive entries. */
  async readRun(first: number, count: number): Promise<Entry[]> {
    const keyOf = (sequence: number) => this.#range.key("log", ENTRIES, sequence);
    return this.#parseAll(await this.#range.list(keyOf(first), keyOf(first + count), count), count);
  }

  /** Reads up to ten entries, which need not be consecutive. */
  async readEach(sequences: readonly number[]): Promise<Entry[]> {
    const keys = sequences.map((sequence) => this.#range.key("log", ENTRIES, sequence));
    return this.#parseAll(await this.#range.getMany(keys), keys.length);
  }

  #parseAll(found: readonly KvEntry[], count: number): Entry[] {
    if (found.length < count || found.some(({ versionstamp }) => versionstamp === null)) throw new MissingPart();
    return found.map((entry) => this.#parse(entry));
  }

  /** The key of one part of a large entry's effects. */
  partKey(sequence: number, id: string, index: number): Key {
    return this.#range.key("blob", sequence, id, index);
  }

  /** Moves the position past an entry that has been applied. */
  advance({ sequence, offset, time, writer }: Omit<Entry, "effects">): void {
    [this.sequence, this.offset, this.#time, this.head] = [sequence, offset, time, undefined];
    this.#writers.delete(writer);
    this.#writers.set(writer, sequence);
    if (this.#writers.size <= MAX_WRITERS) return;
    const [oldest, itsSequence] = this.#writers.entries().next().value!;
    this.#writers.delete(oldest);
    this.#forgotten = itsSequence;
  }

  /**
   * Appends effects unless the head has changed. If that required a read, its page is returned for catching up. Throws
   * {@link UndecidedCommit} if the outcome is unknown. After any other error, nothing was appended.
   */
  async append(effects: Uint8Array, amend: Amend): Promise<{ isCommitted: boolean; page?: Page }> {
    const range = this.#range;
    const [sequence, head] = [this.sequence + 1, this.head!];
    const stamp = {
      writer: this.#writer,
      time: this.#clock.now(),
      offset: this.offset + ENTRY_OVERHEAD + effects.length,
    };
    const blob = effects.length > MAX_INLINE_BYTES && {
      id: randomId(),
      parts: Math.ceil(effects.length / MAX_VALUE_BYTES),
    };
    const addParts = (commit: Commit, first: number) => {
      for (let at = first; blob && at < Math.min(blob.parts, first + PARTS_PER_COMMIT); at++)
        commit.set(
          this.partKey(sequence, blob.id, at),
          effects.slice(at * MAX_VALUE_BYTES, (at + 1) * MAX_VALUE_BYTES),
        );
    };
    const check = (commit: Commit) => commit.check({ key: this.headKey, versionstamp: head });

    // Parts that do not fit in the entry's commit go first. If the entry never follows, compaction deletes them.
    let first = 0;
    for (; blob && first + PARTS_PER_COMMIT < blob.parts; first += PARTS_PER_COMMIT) {
      const stored = await range.commit((commit) => (addParts(check(commit), first), amend(commit, false)));
      if (stored === undefined) return { isCommitted: false };
    }
    let isSent = false;
    try {
      const versionstamp = await range.commit((commit) => {
        addParts(check(commit).set(this.headKey, sequence), first);
        amend(commit.set(range.key("log", ENTRIES, sequence), { ...stamp, effects: blob || effects }), true);
      });
      isSent = true;
      const page = versionstamp === undefined ? await this.read() : undefined;
      const isCommitted = !page || (await this.#isOwn(sequence, page));
      if (isCommitted) {
        this.advance({ sequence, ...stamp });
        this.head = versionstamp;
      }
      return page ? { isCommitted, page } : { isCommitted };
    } catch (cause) {
      if (cause instanceof Deleted || (cause instanceof KvError && !cause.mayHaveRun && !isSent)) throw cause;
      // The commit may still arrive. With a new writer ID, it cannot be mistaken for a later commit.
      this.#writer = randomId();
      throw new UndecidedCommit("the outcome of a commit is unknown", { cause });
    }
  }

  /** Whether this instance wrote an entry. The head has changed since the attempt, so the answer is final. */
  async #isOwn(sequence: number, { entries: [first] }: Page): Promise<boolean> {
    if (!first || first.sequence === sequence) return first?.writer === this.#writer;
    const { writers, forgotten } = await this.#compacted();
    const latest = writers.find(([writer]) => writer === this.#writer)?.[1];
    if (latest !== undefined || sequence > forgotten) return latest === sequence;
    throw new StorageError(`${this.#range.description} was compacted before this instance could confirm its commit`);
  }

  /** Deletes the entries before `sequence`, oldest first. */
  async trim(sequence: number): Promise<void> {
    const range = this.#range;
    const [oldest] = await range.list(range.key("log", ENTRIES), range.key("log", ENTRIES, sequence), 1);
    for (let first = (oldest?.key.at(-1) as number) ?? sequence; first < sequence; first += DELETES_PER_COMMIT) {
      await range.commit((commit) => {
        for (let at = first; at < Math.min(sequence, first + DELETES_PER_COMMIT); at++)
          commit.delete(range.key("log", ENTRIES, at));
      });
    }
    // A snapshot has this entry, so its blob is not needed either.
    await range.deleteRange(range.key("blob"), range.key("blob", sequence + 1));
  }
}
