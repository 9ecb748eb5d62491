// One shard's snapshots in Deno KV, and the compaction of its log. The keys, below the shard's prefix:
//
//   "snapshot"                     { id, parts, position, memory? }: the current snapshot
//   "parts", sequence, id, index   An RDB file, in pieces
//
// Any instance may compact. It stores the parts, replaces the record unless another instance has done so meanwhile, and
// then deletes what is obsolete. If it dies at any step, the next compaction deletes what it left behind.
import { randomId } from "../engine/chance.js";
import { ClosedError, StorageError } from "../errors/index.js";
import type { SharedClock } from "./clock.js";
import { type KvRange, MAX_VALUE_BYTES, PARTS_PER_COMMIT } from "./kv.js";
import { type Log, type Position, START } from "./log.js";
import type { Replica } from "./replica.js";

/** The log is compacted when it has grown by the size of the snapshot, in whole steps of this many bytes. */
const STEP_BYTES = 256 << 10;

/**
 * It is also compacted when a cold start would read this many times the live data, and this many bytes more. The margin
 * keeps other instances from joining in when the log has merely outgrown the snapshot, at a ratio of 2.
 */
const MAX_STORED_RATIO = 2.25;
const MIN_DEAD_BYTES = 512 << 10;

/** Measuring the live data drops the replica's savepoint, so it is done no more often than that expires. */
const REVIEW_INTERVAL_MS = 5_000;
const REVIEW_BACKOFF_MS = 60_000;

/** Smaller snapshots say little about the ratio of stored bytes to memory, because their last part may be nearly empty. */
const MIN_PARTS_FOR_RATIO = 8;

export interface Snapshot {
  readonly id: string;
  readonly parts: number;
  readonly position: Position;
  /** What `Replica.measure()` returned for its data. Older records lack it. */
  readonly memory?: number;
  readonly versionstamp: string | null;
}

const NO_SNAPSHOT: Snapshot = { id: "", parts: 0, position: START, versionstamp: null };

/** Calls `work` while the replica holds exactly the entries up to the log's position. */
export type AtRest = <T>(work: (replica: Replica) => T) => Promise<T>;

/** Reads the current record. Before the first compaction, it has no parts. */
export async function readSnapshot(range: KvRange): Promise<Snapshot> {
  const { value, versionstamp } = await range.get(range.key("snapshot"));
  if (versionstamp === null) return NO_SNAPSHOT;
  const snapshot = { ...(value as Snapshot), versionstamp };
  const { sequence, offset, time, forgotten, writers } = snapshot.position ?? {};
  const hasNumbers = [sequence, offset, time, forgotten].every(Number.isFinite) && snapshot.parts > 0;
  if (hasNumbers && typeof snapshot.id === "string" && Array.isArray(writers)) return snapshot;
  throw range.corrupt("the snapshot record is invalid");
}

export async function* partsOf(range: KvRange, snapshot: Snapshot): AsyncGenerator<Uint8Array, void, undefined> {
  function* keys() {
    for (let at = 0; at < snapshot.parts; at++) yield range.key("parts", snapshot.position.sequence, snapshot.id, at);
  }
  for await (const parts of range.readAhead.run("parts", range.partReads(keys(), MAX_VALUE_BYTES))) yield* parts;
}

/** Whether most of a snapshot and the log up to `offset` is obsolete, if the live data takes `memory` bytes. */
function isMostlyDead(snapshot: Snapshot, offset: number, memory: number): boolean {
  const [snapshotBytes, logBytes] = [snapshot.parts * MAX_VALUE_BYTES, offset - snapshot.position.offset];
  // Compression and per-key overhead make a snapshot's size differ from its memory. The next is assumed to be alike.
  const ratio = snapshot.memory && snapshot.parts >= MIN_PARTS_FOR_RATIO ? snapshotBytes / snapshot.memory : 1;
  return logBytes > 0 && snapshotBytes + logBytes > MAX_STORED_RATIO * ratio * memory + MIN_DEAD_BYTES;
}

export class Compactor {
  /** Settles when the compactions so far have ended. */
  idle: Promise<unknown> = Promise.resolve();
  readonly #range: KvRange;
  readonly #log: Log;
  readonly #clock: SharedClock;
  readonly #atRest: AtRest;
  /** The latest snapshot that this instance knows of. */
  #known = NO_SNAPSHOT;
  #unfinished = 0;
  /** Whether this instance has loaded or written data since it last measured it. */
  #needsReview = false;
  /** Times of `SharedClock.elapsed()`. */
  #reviewedAt = -Infinity;
  #failedAt = -Infinity;

  constructor(range: KvRange, log: Log, clock: SharedClock, atRest: AtRest) {
    this.#range = range;
    this.#log = log;
    this.#clock = clock;
    this.#atRest = atRest;
  }

  /** Records the snapshot from which a replica was loaded. */
  loaded(snapshot: Snapshot): void {
    [this.#known, this.#needsReview] = [snapshot, true];
  }

  /**
   * Receives the log offsets before and after an entry of this instance, and compacts in the background if that is due.
   * Exactly one entry crosses each step, so instances need no lock to agree on which of them compacts. If that instance
   * dies, another one compacts at a later step.
   */
  committed(from: number, to: number, isFlush: boolean): void {
    this.#needsReview = true;
    if (!isFlush && Math.floor(from / STEP_BYTES) === Math.floor(to / STEP_BYTES)) return;
    const isDue = ({ parts, position }: Snapshot) => {
      if (position.offset >= to) return false;
      const steps = Math.max(1, Math.round((parts * MAX_VALUE_BYTES) / STEP_BYTES));
      const periodOf = (offset: number) =>
        Math.floor((Math.floor(offset / STEP_BYTES) - Math.floor(position.offset / STEP_BYTES)) / steps);
      return isFlush || periodOf(from) < periodOf(to);
    };
    this.#compactIf(isDue);
  }

  /**
   * Compacts in the background if most of the stored data has expired or was deleted, which adds little to the log.
   * Several instances may do so at once. That is safe, and each writes less than half of what it has read.
   */
  review(replica: Replica, isClosing: boolean): void {
    const { offset } = this.#log;
    if (!this.#needsReview || this.#unfinished > 0 || replica.uncommitted || replica.door.closed) return;
    if (!isMostlyDead(this.#known, offset, 0)) return;
    const now = this.#clock.elapsed();
    if (now < this.#failedAt + REVIEW_BACKOFF_MS || (!isClosing && now < this.#reviewedAt + REVIEW_INTERVAL_MS)) return;
    [this.#needsReview, this.#reviewedAt] = [false, now];
    try {
      const memory = replica.measure();
      const isDue = (snapshot: Snapshot) => isMostlyDead(snapshot, offset, memory);
      if (isDue(this.#known)) this.#compactIf(isDue);
    } catch (error) {
      this.#report(error as Error);
    }
  }

  #compactIf(isDue: (current: Snapshot) => boolean): void {
    this.#enqueue(async () => {
      const previous = await this.#read();
      // The entries since the previous snapshot stay, for instances and subscribers that are slightly behind.
      if (isDue(previous)) await this.#trim(await this.#replace(previous), previous);
    }).catch((error: Error) => this.#report(error));
  }

  #report(error: Error): void {
    this.#failedAt = this.#clock.elapsed();
    if (!(error instanceof ClosedError)) console.warn(`cachelet: compaction failed: ${error.message}`);
  }

  async #read(): Promise<Snapshot> {
    return (this.#known = await readSnapshot(this.#range));
  }

  /** Stores a snapshot of everything that this instance has seen, and deletes the log before it. */
  compact(): Promise<void> {
    const { sequence } = this.#log;
    return this.#enqueue(async () => {
      let current = await this.#read();
      while (current.position.sequence < sequence) current = await this.#replace(current);
      await this.#trim(current, current);
    });
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#unfinished++;
    const done = this.idle.then(work).finally(() => this.#unfinished--);
    this.idle = done.catch(() => {});
    return done;
  }

  /** Returns the snapshot that is current afterwards, which may be another instance's. */
  async #replace(previous: Snapshot): Promise<Snapshot> {
    const range = this.#range;
    const stored = (await this.#store(previous, false)) ?? (await this.#store(previous, true));
    if (!stored) throw new StorageError(`not enough memory for a snapshot of ${range.description}. Raise memoryLimit`);
    if (stored === previous) return previous;
    const key = range.key("snapshot");
    await range.commit((commit) => commit.check({ key, versionstamp: previous.versionstamp }).set(key, stored));
    const current = await this.#read();
    if (current.id !== stored.id) await this.#deleteParts(stored);
    return current;
  }

  /**
   * Stores the parts of a snapshot, or returns `undefined` if it was interrupted. With `isAtOnce`, it is copied out of the
   * engine in one step, which blocks the thread but cannot be interrupted.
   */
  async #store(previous: Snapshot, isAtOnce: boolean): Promise<Omit<Snapshot, "versionstamp"> | undefined> {
    const source = await this.#atRest((replica) => {
      const { position } = this.#log;
      if (position.sequence <= previous.position.sequence) return undefined;
      const memory = replica.measure();
      const next = replica.beginSnapshot();
      if (!isAtOnce) return { replica, position, memory, next };
      const all = [next()];
      while (all.at(-1)?.length) all.push(next());
      all.reverse();
      return { replica, position, memory, next: () => all.pop() };
    });
    if (!source) return previous;
    const snapshot = { id: randomId(), parts: 0, position: source.position, memory: source.memory };
    const prefix = this.#range.key("parts", source.position.sequence, snapshot.id);
    let part: Uint8Array | undefined;
    try {
      for (part = source.next(); part?.length;) {
        const batch: Uint8Array[] = [];
        for (; part?.length && batch.length < PARTS_PER_COMMIT; part = source.next()) batch.push(part);
        const first = snapshot.parts;
        await this.#range.commit((commit) => batch.forEach((bytes, at) => commit.set([...prefix, first + at], bytes)));
        snapshot.parts += batch.length;
      }
    } finally {
      source.replica.endSnapshot();
    }
    if (part) return snapshot;
    await this.#deleteParts(snapshot);
    return undefined;
  }

  #deleteParts({ id, position }: Pick<Snapshot, "id" | "position">): Promise<void> {
    const prefix = this.#range.key("parts", position.sequence, id);
    return this.#range.deleteRange(prefix, [...prefix, Number.MAX_SAFE_INTEGER]);
  }

  /** Deletes the snapshots before `current`, and the log before `retained`. */
  async #trim(current: Snapshot, retained: Snapshot): Promise<void> {
    await this.#range.deleteRange(this.#range.key("parts"), this.#range.key("parts", current.position.sequence));
    await this.#log.trim(retained.position.sequence);
  }
}
