// Keeps a replica in step with its shard's log: loads it, catches it up, and appends its drafts.
import { ImportError } from "../redis-files/index.js";
import { ClosedError, StorageError } from "../errors/index.js";
import { backoff } from "../timing/backoff.js";
import { Backlog } from "./backlog.js";
import type { SharedClock } from "./clock.js";
import { KvError, type KvRange, MissingPart } from "./kv.js";
import { type Amend, type Entry, Log, type Page } from "./log.js";
import { Replica, type ReplicaOptions } from "./replica.js";
import { partsOf, readSnapshot, type Snapshot } from "./snapshots.js";
import { Turns } from "./turns.js";

/** The backoff for data that cannot be loaded. Each attempt may read the whole shard, which KV bills. */
const FIRST_RELOAD_DELAY_MS = 1_000;
const MAX_RELOAD_DELAY_MS = 30_000;

export interface SynchronizerOptions {
  readonly clock: SharedClock;
  readonly engine: Omit<ReplicaOptions, "now">;
}

export interface SynchronizerEvents {
  /** A replica was loaded from this snapshot. */
  loaded(snapshot: Snapshot): void;
  /** An entry was applied, which may have left messages for subscribers. */
  applied(replica: Replica): void;
  /** A long load or catch-up is making progress. */
  progressed(): void;
  /** The replica and its sessions are gone. The next catch-up loads another. */
  discarded(cause: unknown): void;
}

/**
 * Whether a draft was accepted. `page` is set if the log had to be read to find out, and catching up can start from it.
 */
export interface Outcome {
  readonly isAccepted: boolean;
  readonly page?: Page | undefined;
}

export class Synchronizer {
  readonly log: Log;
  readonly turns: Turns;
  replica: Replica | undefined;
  /** The replica has every entry that was committed before this time, as `SharedClock.elapsed()`. */
  currentAt = -Infinity;
  readonly #range: KvRange;
  readonly #options: SynchronizerOptions;
  readonly #events: SynchronizerEvents;
  /** Whether the latest read found entries of other instances. */
  #isContended = false;
  #isClosed = false;
  /** The consecutive failures to load the data. `retryAt` is a time of `SharedClock.elapsed()`. */
  #failures: { count: number; error: unknown; retryAt: number } | undefined;

  constructor(range: KvRange, options: SynchronizerOptions, events: SynchronizerEvents) {
    this.#range = range;
    this.#options = options;
    this.#events = events;
    this.log = new Log(range, options.clock, async () => (await readSnapshot(range)).position);
    this.turns = new Turns(range, this.log);
  }

  /** Whether a commit is likely to succeed without reading the log first. */
  get isProbablyCurrent(): boolean {
    const { turns } = this;
    return !!this.replica && this.log.head !== undefined && turns.mayWrite && (turns.hasTicket || !this.#isContended);
  }

  /**
   * Applies the log up to its end, starting with `page` if that was already read. If the data is too large or corrupt,
   * later calls repeat that error without reading KV, until a backoff has passed.
   */
  async catchUp(page?: Page): Promise<void> {
    const { clock } = this.#options;
    if (this.#failures && clock.elapsed() < this.#failures.retryAt) throw this.#failures.error;
    try {
      await this.#readToEnd(page);
      this.#failures = undefined;
    } catch (error) {
      // A failure of KV says nothing about the data, and commands should work again as soon as KV does.
      if (!this.replica && !(error instanceof KvError)) {
        const count = (this.#failures?.count ?? 0) + 1;
        const delay = backoff(count, FIRST_RELOAD_DELAY_MS, MAX_RELOAD_DELAY_MS);
        this.#failures = { count, error, retryAt: clock.elapsed() + delay };
      }
      throw error;
    }
  }

  async #readToEnd(page: Page | undefined): Promise<void> {
    const { sequence } = this.log;
    let loaded: string | null | undefined;
    for (let next = this.replica && page; ; next = undefined) {
      if (!this.replica) loaded = await this.#load(loaded);
      const last = await this.#applyFrom(next ?? (await this.log.read()));
      if (last) {
        [this.log.head, this.currentAt] = [last.head, last.readAt];
        this.turns.observe(last.tickets, this.#options.clock.elapsed() - last.readAt);
        // Entries that were read during a load do not show that another instance is writing now.
        this.#isContended = loaded === undefined && this.log.sequence > sequence;
        return;
      }
      this.discard(new Error("the log was compacted while this instance was behind"));
    }
  }

  /** Applies a page and all that follows it. Returns the page with the head, or `undefined` if entries are missing. */
  async #applyFrom(first: Page): Promise<Page | undefined> {
    if (first.entries.length === 0) return first;
    const backlog = new Backlog(this.#range, this.log, first, () => this.#events.progressed());
    try {
      for await (const [entry, effects] of backlog.entries()) this.#apply(entry, effects);
    } catch (error) {
      if (error instanceof MissingPart) return undefined;
      throw error;
    }
    return backlog.last;
  }

  #apply(entry: Entry, effects: Uint8Array): void {
    const replica = this.#opened();
    this.#options.clock.observe(entry.time);
    try {
      replica.apply(effects);
    } catch (error) {
      const failure = this.#describe(error as Error, `log entry ${entry.sequence}`);
      this.discard(failure);
      throw failure;
    }
    this.log.advance(entry);
    this.#events.applied(replica);
  }

  /**
   * Loads the current snapshot, and returns its versionstamp. `tried` is the versionstamp of a snapshot after which
   * entries were missing.
   */
  async #load(tried: string | null | undefined): Promise<string | null> {
    for (;;) {
      const snapshot = await readSnapshot(this.#range);
      if (snapshot.versionstamp === tried) throw this.#range.corrupt("part of its log or snapshot is missing");
      tried = snapshot.versionstamp;
      const { clock, engine } = this.#options;
      clock.observe(snapshot.position.time);
      const replica = new Replica({ ...engine, now: clock.now });
      try {
        if (snapshot.parts > 0) await replica.load(this.#reporting(partsOf(this.#range, snapshot)));
        if (this.#isClosed) throw new ClosedError();
      } catch (error) {
        replica.close();
        if (error instanceof MissingPart) continue;
        throw error instanceof ImportError ? this.#describe(error, "its snapshot") : error;
      }
      [this.replica, this.log.position] = [replica, snapshot.position];
      this.#events.loaded(snapshot);
      return tried;
    }
  }

  async *#reporting(parts: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const part of parts) {
      this.#events.progressed();
      yield part;
    }
  }

  #describe(error: Error, what: string): StorageError {
    // The error for an unknown command quotes its arguments, which can contain any word.
    const reason = error.message.replace(/, with args beginning with.*/s, "");
    if (/memory|^OOM/.test(reason))
      return new StorageError(`${this.#range.description} does not fit in this instance. Raise memoryLimit`, error);
    return this.#range.corrupt(`${what}: ${reason}. If a later release wrote it, upgrade Cachelet`, error);
  }

  #opened(): Replica {
    if (!this.replica) throw new ClosedError();
    return this.replica;
  }

  /**
   * Waits until no other instance has an older ticket. Afterwards, the replica has every entry that was committed before
   * the last call of `beforeRead`.
   */
  acquireTurn(conflicts: number, avoidsRollback: boolean, beforeRead: () => void): Promise<void> {
    return this.turns.acquire(conflicts, avoidsRollback, async () => {
      beforeRead();
      const { sequence } = this.log;
      await this.catchUp();
      if (this.log.sequence > sequence) this.#events.progressed();
    });
  }

  releaseTurn(): Promise<void> {
    this.#isContended = true;
    return this.turns.release();
  }

  /**
   * Appends a draft's effects, unless it is another instance's turn. With `expectsMore`, this one keeps its turn. With
   * `avoidsRollback`, it tries once more if only a new ticket was in the way.
   */
  async append(effects: Uint8Array, expectsMore: boolean, avoidsRollback: boolean): Promise<Outcome> {
    const { turns, log } = this;
    if (!turns.mayWrite) return { isAccepted: false };
    const startedAt = this.#options.clock.elapsed();
    const end = turns.hasTicket && (!expectsMore || turns.isLastCommit) ? turns.end(expectsMore) : undefined;
    const amend: Amend = (commit, isLast) => (isLast ? end?.amend(commit) : turns.renew(commit));
    const { isCommitted, page } = await log.append(effects, amend);
    if (avoidsRollback && !isCommitted && page?.entries.length === 0) {
      log.head = page.head;
      return this.append(effects, false, false);
    }
    if (isCommitted) this.currentAt = startedAt;
    if (isCommitted && end) {
      end.done();
      // Tickets may have been added without a change of the head.
      this.#isContended = true;
    }
    return { isAccepted: isCommitted, page };
  }

  /** Checks that a draft without effects has seen the whole log. */
  async validate(): Promise<Outcome> {
    const page = await this.log.read();
    return { isAccepted: page.entries.length === 0, page };
  }

  /** Undoes the latest draft, or else discards the replica. */
  rollBack(): void {
    try {
      if (this.replica?.rollBack() === false) this.discard(new Error("a conflicting write could not be undone"));
    } catch (error) {
      this.discard(error);
    }
  }

  discard(cause: unknown): void {
    const { replica } = this;
    [this.replica, this.currentAt] = [undefined, -Infinity];
    if (!replica) return;
    this.#events.discarded(cause);
    replica.close();
  }

  close(): void {
    this.#isClosed = true;
    this.discard(new ClosedError());
  }
}
