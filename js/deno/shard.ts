// One shard of a shared database, as an endpoint of the client core. It works in rounds, one at a time:
//
//   take a batch ─> draft it ─┬─ effects:    append them, if the head is unchanged ─┬─ yes: send the replies
//         ▲                   └─ no effects: check that the log has no new entries ─┤
//         └───────────────────────────── roll back, catch up ───────────────────────┴─ no
//
// A batch of reads catches up first instead. Either way, each reply reflects the whole log as it was at some instant
// between the request and the reply, which makes commands linearizable.
import type { Args, ConnectionEvents, Endpoint, Role } from "../client/core/endpoint.js";
import { Collector, sizeOf } from "../client/core/pipelining.js";
import { isRepeatable } from "../client/core/traits.js";
import { ClosedError, StorageError } from "../errors/index.js";
import type { Reply } from "../resp/codec.js";
import { type Dispatcher, ShardConnection, type Task } from "./connection.js";
import { Draft, takeOutput } from "./draft.js";
import { Follower } from "./follower.js";
import { KvError, type KvRange } from "./kv.js";
import { UndecidedCommit } from "./log.js";
import { isSweeping, type Replica } from "./replica.js";
import { Compactor } from "./snapshots.js";
import { type Outcome, Synchronizer, type SynchronizerOptions } from "./synchronizer.js";

/** Keeps the effects of a typical batch within one commit. */
const MAX_BATCH_SIZE = 512 << 10;

/** A first conflict only shows that the instance was behind. After this many, it takes a ticket. */
const CONFLICTS_BEFORE_TICKET = 2;

/**
 * A write to a key that is too large to copy cannot be rolled back, so its conflict costs a reload. This many of the
 * following writes take a ticket first, which costs about as much as one reload of a full shard.
 */
const WRITES_WITH_TICKET = 5_000;

/** Active expiration turns a read into a commit, so reads run it at most this often. */
const READ_EXPIRY_INTERVAL_MS = 1_000;

export interface ShardOptions extends SynchronizerOptions {
  readonly maxStale: number;
  readonly pollInterval: number;
  readonly commandTimeout: number;
}

interface Batch {
  readonly tasks: Task[];
  size: number;
}

export class Shard implements Endpoint, Dispatcher {
  readonly name: string;
  readonly commandTimeout: number;
  readonly cancelsByClosing = true;
  readonly #options: ShardOptions;
  readonly #sync: Synchronizer;
  readonly #compactor: Compactor;
  readonly #follower: Follower;
  readonly #collector = new Collector();
  readonly #connections = new Set<ShardConnection>();
  /** Closed connections whose sessions end before the next draft. The current one may still be rolled back. */
  #closed: ShardConnection[] = [];
  #queue: Task[] = [];
  /** Callers that wait for the end of a round that has yet to begin. */
  #observers: { resolve(replica: Replica): void; reject(error: unknown): void }[] = [];
  #needsRefresh = false;
  #requiredAfter = -Infinity;
  #running: Promise<void> | undefined;
  /** Whether the current round directly follows another, so that a third is likely. */
  #isBusy = false;
  #expiredAt = -Infinity;
  /** Whether the latest round left expired keys. Further rounds delete them, so that a compaction can drop them. */
  #hasRemovalsLeft = false;
  /** How many more writes take a ticket before their first attempt. */
  #writesWithTicket = 0;
  #lastRoundFailed = false;
  #isClosed = false;

  constructor(range: KvRange, options: ShardOptions) {
    this.name = range.description;
    this.commandTimeout = options.commandTimeout;
    this.#options = options;
    this.#sync = new Synchronizer(range, options, {
      loaded: (snapshot) => this.#compactor.loaded(snapshot),
      applied: ({ door }) => takeOutput(door, this.#connections).forEach(([to, bytes]) => to.receive(bytes)),
      progressed: () => this.#connections.forEach(({ events }) => events.active()),
      discarded: (cause) => {
        this.#closed = [];
        // The client core opens new connections at once, which must not be visited.
        for (const connection of new Set(this.#connections)) connection.detach(cause);
      },
    });
    this.#compactor = new Compactor(range, this.#sync.log, options.clock, (work) => this.#afterRound(work));
    this.#follower = new Follower(range, this.#sync.log, options.pollInterval, () => this.#refresh());
  }

  get pendingCommit(): Promise<void> | undefined {
    return this.#running;
  }

  open(events: ConnectionEvents, role: Role): ShardConnection {
    if (this.#isClosed) throw new ClosedError();
    const connection = new ShardConnection(this, events, role);
    this.#connections.add(connection);
    return connection;
  }

  /** Resolves when the commands so far have been answered, and this instance has caught up. */
  async durable(): Promise<void> {
    if (this.#isClosed) throw new ClosedError();
    const last = this.#queue.at(-1);
    do await this.#afterRound(() => {});
    while (last && this.#queue.includes(last));
  }

  async compact(): Promise<void> {
    await this.durable();
    await this.#compactor.compact();
  }

  /** Finishes the commands, the expiration and the compaction in progress, and compacts if most stored data is dead. */
  async drain(): Promise<void> {
    if (this.#running || this.#queue.length > 0) await this.durable().catch(() => {});
    while (this.#hasRemovalsLeft && !this.#isClosed) await this.#afterRound(() => {}).catch(() => {});
    await this.#compactor.idle;
    if (this.#sync.replica && !this.#lastRoundFailed) this.#compactor.review(this.#sync.replica, true);
    await this.#compactor.idle;
    this.#isClosed = true;
    await this.#running;
    // An unreleased ticket would hold up other instances.
    await this.#sync.turns.release();
  }

  close(): void {
    this.#isClosed = true;
    this.#follower.stop();
    for (const connection of this.#connections) connection.shutDown(new ClosedError());
    this.#sync.close();
  }

  /** Runs reads of named keys on the committed data in memory, unless that is too old. */
  readStale(database: number, commands: readonly Args[], binary: boolean): Reply[] | undefined {
    const { maxStale, clock } = this.#options;
    const age = clock.elapsed() - this.#sync.currentAt;
    if (age >= maxStale || this.#sync.currentAt <= this.#requiredAfter) return undefined;
    // Refreshing early means that frequent reads never wait.
    if (age > maxStale / 2 && !this.#running) this.#refresh();
    return this.#sync.replica?.read(database, commands, binary);
  }

  /** Sends reads to KV until the data in memory is newer than this call. */
  requireFreshReads(): void {
    this.#requiredAfter = this.#options.clock.elapsed();
  }

  enqueue(task: Task): void {
    this.#queue.push(task);
    this.#wake();
  }

  requeue(tasks: readonly Task[]): void {
    if (tasks.length > 0) this.#queue = [...tasks, ...this.#queue];
  }

  closed(connection: ShardConnection): void {
    this.#connections.delete(connection);
    this.#closed.push(connection);
    this.#wake();
  }

  #refresh(): void {
    this.#needsRefresh = true;
    this.#wake();
  }

  /** Calls `work` synchronously at the end of the next round, when no draft is open. */
  #afterRound<T>(work: (replica: Replica) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#observers.push({ resolve: (replica) => resolve(work(replica)), reject });
      this.#refresh();
    });
  }

  #wake(): void {
    if (!this.#running) this.#collector.schedule(this.#step);
  }

  /** Starts the next piece of work at the end of a tick, so that concurrent commands share a commit. */
  readonly #step = (): void => {
    if (this.#running) return;
    if (this.#isClosed) return this.#observers.splice(0).forEach(({ reject }) => reject(new ClosedError()));
    const { turns } = this.#sync;
    const hasWork = this.#queue.length > 0 || this.#needsRefresh;
    const releases = turns.hasTicket && (!hasWork || turns.isOver);
    if (!hasWork && !releases) return this.#rest();
    this.#running = (releases ? this.#sync.releaseTurn() : this.#round()).then(() => {
      this.#running = undefined;
      this.#isBusy = true;
      this.#wake();
    });
  };

  #rest(): void {
    this.#isBusy = false;
    this.#endClosedSessions();
    if (![...this.#connections].some(({ isListening }) => isListening)) return this.#follower.stop();
    const { replica } = this.#sync;
    const due = replica && !replica.door.closed && !this.#lastRoundFailed ? replica.nextWaitDue : Infinity;
    this.#follower.follow(due - this.#options.clock.now());
  }

  #endClosedSessions(): void {
    for (const { session } of this.#closed.splice(0)) if (session !== undefined) this.#sync.replica?.door.end(session);
  }

  /** Moves tasks from the front of the queue to `batch`, until it is full or `accepts` rejects one. */
  #fill(batch: Batch, accepts: (task: Task) => boolean = () => true): void {
    let count = 0;
    for (const task of this.#queue) {
      const size = task.exchange.commands.reduce((total, args) => total + sizeOf(args), batch.size);
      if ((size > MAX_BATCH_SIZE && batch.size > 0) || !accepts(task)) break;
      batch.size = size;
      count++;
    }
    for (const task of this.#queue.splice(0, count)) if (!task.connection.isClosed) batch.tasks.push(task);
  }

  /** Never rejects. */
  async #round(): Promise<void> {
    const batch: Batch = { tasks: [], size: 0 };
    this.#fill(batch);
    const observers = this.#observers.splice(0);
    this.#needsRefresh = false;
    try {
      await this.#commit(batch);
      this.#lastRoundFailed = false;
      for (const { resolve } of observers) resolve(this.#sync.replica!);
      if (this.#hasRemovalsLeft) this.#needsRefresh = true;
      else this.#compactor.review(this.#sync.replica!, false);
    } catch (error) {
      [this.#lastRoundFailed, this.#hasRemovalsLeft] = [true, false];
      // Anything but a failure of KV may have left the engine in the middle of a draft.
      if (!(error instanceof StorageError)) this.#sync.discard(error);
      this.#fail(batch.tasks, error, false);
      for (const { reject } of observers) reject(error);
    }
  }

  async #commit(batch: Batch): Promise<void> {
    const sync = this.#sync;
    const { tasks } = batch;
    const has = (test: (args: Args) => boolean) => tasks.some(({ exchange }) => exchange.commands.some(test));
    const mayWrite = has((args) => !isRepeatable(args));
    const sweeps = mayWrite && has(isSweeping);
    const avoidsRollback = mayWrite && this.#writesWithTicket > 0;
    if (avoidsRollback) this.#writesWithTicket--;
    const startsWithTurn = sweeps || avoidsRollback;
    if (sync.turns.isQueued && !mayWrite) await sync.releaseTurn();
    const { isQueued } = sync.turns;
    let isCurrent = !isQueued && (!mayWrite || startsWithTurn || !sync.isProbablyCurrent);
    if (isCurrent) await sync.catchUp();
    // Commands that arrive during the wait for a turn join the batch, or they might have to wait for the next turn too.
    const addArrivals = () => {
      if (mayWrite && !this.#isClosed) this.#fill(batch, ({ exchange }) => !exchange.commands.some(isSweeping));
    };
    for (let conflicts = 0, needsTurn = startsWithTurn || isQueued || (mayWrite && !sync.turns.mayWrite); ;) {
      if (needsTurn) await sync.acquireTurn(conflicts, avoidsRollback, addArrivals);
      sync.turns.countRound(tasks.length);
      const replica = sync.replica!;
      const draft = this.#draft(replica, tasks, mayWrite);
      const { offset } = sync.log;
      const effects = replica.uncommitted;
      let outcome: Outcome;
      try {
        if (effects) outcome = await sync.append(effects.bytes, this.#isBusy, avoidsRollback);
        else outcome = isCurrent || needsTurn || !draft.hasResults ? { isAccepted: true } : await sync.validate();
      } catch (error) {
        const isUndecided = error instanceof UndecidedCommit;
        if (isUndecided) this.#fail([...tasks, ...draft.served], error.cause, true);
        sync.rollBack();
        throw isUndecided ? error.cause : error;
      }
      if (outcome.isAccepted) {
        replica.accept();
        this.#hasRemovalsLeft = effects !== undefined && replica.hasRemovalsLeft;
        draft.deliver();
        if (effects) this.#compactor.committed(offset, sync.log.offset, sweeps);
        if (outcome.page) await sync.catchUp(outcome.page);
        return;
      }
      sync.rollBack();
      this.#hasRemovalsLeft = false;
      const wasLost = sync.replica !== replica;
      if (wasLost && !sweeps) this.#writesWithTicket = WRITES_WITH_TICKET;
      await sync.catchUp(outcome.page);
      isCurrent = true;
      if (effects) conflicts++;
      // A batch of reads whose only effect was active expiration is retried without it.
      const writesAgain = effects !== undefined && (mayWrite || conflicts > 1);
      needsTurn =
        writesAgain &&
        (conflicts >= CONFLICTS_BEFORE_TICKET || wasLost || sync.turns.hasTicket || !sync.turns.mayWrite);
    }
  }

  #draft(replica: Replica, batch: readonly Task[], mayWrite: boolean): Draft {
    this.#endClosedSessions();
    const draft = new Draft();
    const now = this.#options.clock.elapsed();
    const mayExpire = mayWrite || this.#hasRemovalsLeft || now - this.#expiredAt >= READ_EXPIRY_INTERVAL_MS;
    const expired = replica.draft(() => draft.run(replica.door, batch, this.#connections), mayExpire);
    if (expired && !mayWrite) this.#expiredAt = now;
    return draft;
  }

  /** Rejects tasks. Their sessions may not be in the state that the client expects now, so they are replaced. */
  #fail(tasks: readonly Task[], error: unknown, mayHaveRun: boolean): void {
    // Every client reports an unreachable database in this way.
    const isUnreachable = error instanceof KvError && error.isTransient;
    const reason = isUnreachable ? new ClosedError("the connection to Deno KV", error.cause) : error;
    const failed = tasks.filter((task) => task.connection.fail(task, reason, mayHaveRun));
    for (const { connection } of failed) connection.lose(error);
  }
}
