// Fairness between instances that write to one shard.
//
// An instance that has just committed knows the head and can commit again at once, while the others must read first. Left
// alone, it would always win. A writer that keeps losing therefore stores a ticket, and writers defer to the oldest
// ticket. Tickets are only advice: correctness rests on the check of the head, so a ticket can be removed at any time.
import { realSleep } from "../timing/timers.js";
import { type Commit, type Key, type KvEntry, type KvRange } from "./kv.js";
import type { Log } from "./log.js";

/** A handover costs round trips, so a busy instance keeps its turn this long, and for this many rounds or requests. */
const TURN_MS = 40;
const TURN_ROUNDS = 8;
const TURN_REQUESTS = 16;

/**
 * The oldest ticket is removed if its owner shows no progress within the ticket's timeout. That is this long plus some
 * round trips, and doubles whenever it has proved too short, so that slow scripts and large values get through too.
 */
const MIN_TIMEOUT_MS = 300;
const TIMEOUT_ROUND_TRIPS = 6;
const MAX_TIMEOUT_MS = 30_000;

/** A read returns at least this many tickets, unless it is full of entries. */
const MIN_VISIBLE_TICKETS = 32;

const MIN_POLL_MS = 2;
const MAX_POLL_MS = 50;

export class Turns {
  readonly #range: KvRange;
  readonly #log: Log;
  /** As of the last read, oldest first. */
  #tickets: readonly KvEntry[] = [];
  #own: Key | undefined;
  #timeout = MIN_TIMEOUT_MS;
  #roundTrip = 0;
  #turn: { startedAt: number; rounds: number; requests: number } | undefined;
  /** The state of the oldest ticket and the log, and when that was first seen. */
  #front = { state: "", since: 0 };

  constructor(range: KvRange, log: Log) {
    this.#range = range;
    this.#log = log;
  }

  get hasTicket(): boolean {
    return this.#own !== undefined;
  }

  /** Whether this instance has a ticket, and has yet to wait for its turn. */
  get isQueued(): boolean {
    return this.hasTicket && !this.#turn;
  }

  /** Whether this instance may write, as far as it knows. */
  get mayWrite(): boolean {
    const [first] = this.#tickets;
    return first ? this.#isOwn(first) : true;
  }

  get isOver(): boolean {
    return this.#isOverAt(performance.now());
  }

  /** Whether the turn will be over when a commit that starts now returns. Ending it afterwards would take another. */
  get isLastCommit(): boolean {
    return this.#isOverAt(performance.now() + this.#roundTrip);
  }

  #isOverAt(time: number): boolean {
    if (!this.#turn) return false;
    const { startedAt, rounds, requests } = this.#turn;
    return (rounds >= TURN_ROUNDS || requests >= TURN_REQUESTS) && time - startedAt >= TURN_MS;
  }

  /** Whether the first ticket is new here, but was stored after another. Tickets of the same sequence sort by writer. */
  get #hasOvertaken(): boolean {
    const [first, ...others] = this.#tickets;
    return !this.#turn && others.some(({ versionstamp }) => versionstamp! < first!.versionstamp!);
  }

  #isOwn({ key }: KvEntry): boolean {
    return this.#own !== undefined && key.at(-1) === this.#own.at(-1) && key.at(-2) === this.#own.at(-2);
  }

  /** Records the tickets that a read returned, and the duration of that read. */
  observe(tickets: readonly KvEntry[], roundTrip: number): void {
    this.#tickets = tickets;
    // One slow read, or a pause of this process, must not make others wait long for it.
    this.#roundTrip = Math.min(roundTrip, 2 * this.#roundTrip + 25);
    const state = tickets[0] ? `${tickets[0].versionstamp} ${this.#log.sequence}` : "";
    if (state !== this.#front.state) this.#front = { state, since: performance.now() };
  }

  countRound(requests: number): void {
    if (!this.#turn) return;
    this.#turn.rounds++;
    this.#turn.requests += requests;
  }

  /**
   * Takes a ticket, and waits until it is the oldest. `catchUp` reads the log, and passes its tickets to `observe`.
   * With `avoidsRollback`, it never goes ahead of an instance that may already be drafting.
   */
  async acquire(conflicts: number, avoidsRollback: boolean, catchUp: () => Promise<void>): Promise<void> {
    const isStored = this.isQueued && conflicts === 0;
    let key = (this.#own ??= this.#log.newTicketKey(this.#log.sequence));
    const timeout = (MIN_TIMEOUT_MS + TIMEOUT_ROUND_TRIPS * this.#roundTrip) * 2 ** Math.max(0, conflicts - 2);
    this.#timeout = Math.min(Math.ceil(timeout), MAX_TIMEOUT_MS);
    // Rewriting the head interrupts a writer that commits without reading. If older tickets exist, there is no such
    // writer.
    const interrupts = this.mayWrite;
    if (!isStored) {
      await this.#range.commit((commit) => {
        commit.set(key, this.#timeout);
        if (interrupts) commit.set(this.#log.headKey, 0);
      });
    }
    for (;;) {
      await catchUp();
      if (this.mayWrite && avoidsRollback && this.#hasOvertaken) {
        const [old, next] = [key, this.#log.newTicketKey((this.#tickets.at(-1)!.key.at(-2) as number) + 1)];
        await this.#range.commit((commit) => commit.delete(old).set(next, this.#timeout));
        [key, this.#own, avoidsRollback] = [next, next, false];
        continue;
      }
      if (this.mayWrite) break;
      const first = this.#tickets[0]!;
      const [oldest, silence] = [first.key as Key, performance.now() - this.#front.since];
      const place = this.#tickets.findIndex((ticket) => this.#isOwn(ticket));
      // Another instance may have removed this ticket while this one was paused.
      if (place < 0 && this.#tickets.length < MIN_VISIBLE_TICKETS)
        await this.#range.commit((commit) => commit.set(key, this.#timeout));
      else if (silence < Math.min(Number(first.value), MAX_TIMEOUT_MS)) {
        // Each poll is a billed read, so only the next in line polls quickly.
        const queued = place < 0 ? Infinity : ((place - 1) * TURN_MS) / 2;
        await realSleep(Math.min(Math.max(MIN_POLL_MS, silence / 4, queued), MAX_POLL_MS));
      } else await this.#range.commit((commit) => commit.check({ ...first, key: oldest }).delete(oldest));
    }
    this.#turn ??= { startedAt: performance.now(), rounds: 0, requests: 0 };
  }

  /** Adds the renewal of this instance's ticket to a commit, which shows progress. */
  renew(commit: Commit): void {
    if (this.#own) commit.set(this.#own, this.#timeout);
  }

  /**
   * Ends the turn as part of the commit of the next entry. With `expectsMore`, that commit also takes a new ticket if
   * others are waiting, which saves one. Call `done` if the entry was committed.
   */
  end(expectsMore: boolean): { amend(commit: Commit): void; done(): void } {
    const own = this.#own!;
    const next = expectsMore && this.#tickets.length > 1 ? this.#log.newTicketKey(this.#log.sequence + 1) : undefined;
    return {
      amend: (commit) => void (next ? commit.delete(own).set(next, this.#timeout) : commit.delete(own)),
      done: () => this.#forget(next),
    };
  }

  #forget(next?: Key): void {
    this.#tickets = this.#tickets.filter((ticket) => !this.#isOwn(ticket));
    [this.#own, this.#turn] = [next, undefined];
  }

  /** Removes this instance's ticket. If that fails, the others remove it after a while. */
  async release(): Promise<void> {
    const key = this.#own;
    this.#forget();
    if (key) await this.#range.commit((commit) => commit.delete(key)).catch(() => {});
  }
}
