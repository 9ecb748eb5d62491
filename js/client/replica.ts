// An in-process replica of a remote master. Reads run locally. Writes run on the master, and resolve once their effects
// have been replicated.
import type { Instance } from "../database/instance.js";
import type { Dial } from "../database/links.js";
import { DEFAULT_PORT, invalidUrl, parseRedisUrl, type RedisUrl } from "../resp/url.js";
import type { Reply } from "../resp/codec.js";
import type { Arg } from "../engine/types.js";
import { ClosedError, InterruptedError, ReplyError } from "../errors/index.js";
import { timer } from "../timing/timers.js";
import type { ClientTraits } from "./backend.js";
import { blocks } from "./blocking.js";
import type { Cachelet } from "./client.js";
import { LocalExecutor } from "./local-executor.js";
import { type Executor, executors } from "./portable.js";
import { onlyReply, SessionExecutor, transactionReplies } from "./core/executor.js";
import { Pool } from "./core/pool.js";
import { type ConnectionOptions, serverEndpoint } from "./core/tcp.js";
import { isRepeatable } from "./core/traits.js";
import { word } from "./marks.js";
import { rethrow } from "./caller-stack.js";

/** How long opening waits for the master's data. */
const FIRST_SYNC_TIMEOUT_MS = 10_000;

/** How long an intermittent replication link stays open after its last use, and while a caller waits for an offset. */
const LINK_IDLE_MS = 1_000;
const LINK_WAIT_MS = 60_000;

/** Parses the `replicaOf` option. */
export function masterAt(address: string): RedisUrl {
  const url = parseRedisUrl(address);
  if (!url?.host || url.database !== undefined)
    throw new RangeError(`replicaOf: ${invalidUrl(address, "redis://user:password@host:port")}`);
  return url;
}

/** The settings with which a database replicates a master. */
export const settingsFor = (master: RedisUrl): Record<string, string> => ({
  masteruser: master.user,
  masterauth: master.password,
  replicaof: `${master.host} ${master.port ?? DEFAULT_PORT}`,
});

/** With `rediss:`, every connection that the engine makes uses TLS, because any of them may carry the password. */
export const dialFor = ({ tls }: RedisUrl, dial: Dial): Dial =>
  tls ? (host, port, options) => dial(host, port, { ...options, tls }) : dial;

/**
 * Opens a replica of the master at `address`, by calling `open` with the necessary settings. Resolves when it has the
 * master's data.
 */
export async function openReplica(
  address: string,
  options: ConnectionOptions & { dial: Dial },
  open: (config: Record<string, string>, dial: Dial) => Promise<Cachelet>,
): Promise<Cachelet> {
  const master = masterAt(address);
  const dial = dialFor(master, options.dial);
  const pool = new Pool(serverEndpoint(dial, master, options));
  const db = await open(settingsFor(master), dial);
  const arrivals = new ReplicationWaiter(db.instance);
  executors.set(db.instance, () => new ReplicaExecutor(db.instance, new SessionExecutor(pool), arrivals));
  db.instance.arrange();
  await arrivals.first(master, db).catch(async (error: unknown) => {
    await db.close();
    throw error;
  });
  return db;
}

/** Waits for the replica to reach offsets in the replication stream. */
export class ReplicationWaiter {
  readonly #instance: Instance;
  readonly #session: number;
  readonly #waiting = new Set<() => void>();

  /** `inTurns` means that the replication link is intermittent: it is open only periodically and on demand. */
  constructor(
    instance: Instance,
    readonly inTurns = false,
  ) {
    this.#instance = instance;
    this.#session = instance.door.open(true);
    instance.heard = () => this.#waiting.forEach((check) => check());
  }

  #role(): Reply[] {
    return this.#instance.door.call(this.#session, ["ROLE"], false) as Reply[];
  }

  /** The replication offset, or -1 while the replica is disconnected. */
  #offset(): number {
    const role = this.#role();
    return role[0] === "slave" ? Number(role[4]) : Infinity;
  }

  /** Why replication has failed, if it has. */
  get lastError(): string | undefined {
    if (this.#instance.closed) return undefined;
    const info = this.#instance.door.call(this.#session, ["INFO", "replication"], false) as string;
    return /^master_sync_last_error:(.*)/m.exec(info)?.[1];
  }

  /** Keeps an intermittent link open for `ms`. */
  keep(ms = LINK_IDLE_MS): void {
    const { door } = this.#instance;
    if (this.inTurns) this.#instance.work(() => door.rarely((engine) => engine.keep_link(ms, door.now())));
  }

  /** Resolves when the replica has reached `offset`. Rejects on timeout, or if the database is closed. */
  async reached(offset: number, timeoutMs?: number): Promise<void> {
    this.keep(LINK_WAIT_MS);
    await this.#until(() => this.#offset() >= offset, timeoutMs);
    if (this.#waiting.size === 0) this.keep();
  }

  /** Resolves when the replication link has closed. */
  rested(timeoutMs: number): Promise<void> {
    return this.#until(() => this.#role()[3] === "connect", timeoutMs);
  }

  /** Waits for the first synchronization. If that fails, data that was loaded from the store is served anyway. */
  async first({ host, port = DEFAULT_PORT }: RedisUrl, db: Cachelet): Promise<void> {
    const hasData = db.recovered?.found ?? false;
    await this.reached(0, FIRST_SYNC_TIMEOUT_MS).catch((error: unknown) => {
      if (hasData) return;
      const { lastError } = this;
      throw new Error(
        `the synchronization with the master at ${host}:${port} did not finish within ${FIRST_SYNC_TIMEOUT_MS / 1000} seconds. ` +
          (lastError ? `Last error: ${lastError}` : "Check the replicaOf address and the master's log"),
        { cause: error },
      );
    });
  }

  #until(holds: () => boolean, timeoutMs?: number): Promise<void> {
    return new Promise((done, fail) => {
      let cancelTimer = () => {};
      const end = (settle: () => void) => {
        this.#waiting.delete(check);
        cancelTimer();
        settle();
      };
      const check = () => {
        if (this.#instance.closed) end(() => fail(new ClosedError()));
        else if (holds()) end(done);
      };
      this.#waiting.add(check);
      if (timeoutMs !== undefined)
        cancelTimer = timer(
          () => end(() => fail(new Error(`timed out after ${timeoutMs} ms waiting for replication`))),
          timeoutMs,
        );
      check();
    });
  }
}

/** Whether a command was refused because this is a replica. */
export const isRefused = (error: unknown) =>
  error instanceof ReplyError &&
  (error.code === "READONLY" || (error.cause as ReplyError | undefined)?.code === "READONLY");

/** Commands that a replica accepts, but that must run on the master. */
const MASTER_ONLY = /^(publish|spublish|watch|unwatch)$/i;

/** Whether any of the commands must run on the master, although the replica would accept it. */
export const mustRunOnMaster = (commands: readonly (readonly Arg[])[]) =>
  commands.some(([name]) => MASTER_ONLY.test(String(name)));

/** Runs reads on the local replica, and everything else on the master. */
export class ReplicaExecutor extends LocalExecutor {
  override readonly traits: ClientTraits = { reads: "in-process", isServer: true };
  readonly #instance: Instance;
  readonly #master: SessionExecutor;
  readonly #arrivals: ReplicationWaiter;
  /** Set when WATCH is sent rather than answered, because reads may follow it at once. */
  #watches = false;
  /** The database that the master's session will be in once all requests so far have run, or -1 if unknown. */
  #selected: number | undefined;
  #selecting: Promise<unknown> | undefined;
  #cancelDisconnect = () => {};
  #isClosed = false;
  readonly #closeMaster = () => ((this.#isClosed = true), this.#master.close());

  constructor(instance: Instance, master: SessionExecutor, arrivals: ReplicationWaiter) {
    super(instance);
    this.#instance = instance;
    this.#master = master;
    this.#arrivals = arrivals;
    instance.closing.add(this.#closeMaster);
  }

  override run(args: readonly Arg[], binary: boolean): Promise<Reply> {
    const { database } = this;
    const forward = () => this.pass([args], binary, false, database).then(onlyReply, rethrow);
    // A command that was forwarded would run outside the transaction that MULTI has opened here.
    if (this.isQueueing) return super.run(args, binary);
    if (this.#needsMaster([args])) return forward();
    return super.run(args, binary).catch((error: unknown) => (isRefused(error) ? forward() : Promise.reject(error)));
  }

  override async batch(
    commands: readonly (readonly Arg[])[],
    atomic: boolean,
    binary: boolean,
  ): Promise<Reply[] | null> {
    const { database } = this;
    if (this.isQueueing) return super.batch(commands, atomic, binary);
    // The local session cannot block.
    if (!this.#needsMaster(commands) && (atomic || !commands.some((args) => blocks(args)))) {
      try {
        const replies = await super.batch(commands, atomic, binary);
        if (!replies?.some(isRefused)) return replies;
      } catch (error) {
        if (!isRefused(error)) throw error;
      }
    }
    const replies = await this.pass(commands, binary, atomic, database);
    return atomic ? transactionReplies(replies, commands) : replies;
  }

  /** While keys are watched on the master, reads must go there too. */
  #needsMaster(commands: readonly (readonly Arg[])[]): boolean {
    return this.#watches || mustRunOnMaster(commands);
  }

  /** A blocking command runs on the master, on a pooled connection. */
  async wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply> {
    await this.#select(this.database);
    const reply = await this.#master.wait(args, binary, signal);
    // The reply may hold a popped element, which must reach the caller even if replication has stalled.
    await this.#replicated([args]).catch(() => {});
    return reply;
  }

  /** Runs commands on the master. Resolves once their effects have been replicated to this database. */
  async pass(
    commands: readonly (readonly Arg[])[],
    binary: boolean,
    atomic = false,
    database = this.database,
  ): Promise<Reply[]> {
    this.#arrivals.keep();
    for (const [name] of commands) if (/^(?:un)?watch$/.test(word(name))) this.#watches = word(name) === "watch";
    if (atomic) this.#watches = false;
    // The replies may hold a popped element, and a closed client has no later read that could miss its writes.
    const unlessClosed = (error: unknown) => this.#isClosed || Promise.reject(error);
    try {
      const selecting = this.#select(database, commands);
      if (selecting) await selecting;
      if (!atomic && commands.some((args) => blocks(args))) {
        // Its blocking commands run on other connections, so the offset is known only afterwards.
        const replies = (await this.#master.batch(commands, false, binary))!;
        await this.#replicated(commands).catch(unlessClosed);
        return replies;
      }
      const sent = this.#master.request(commands, atomic, binary);
      const replicated = this.#replicated(atomic ? [["EXEC"]] : commands, sent);
      replicated.catch(() => {});
      const replies = await sent;
      await replicated.catch(unlessClosed);
      return replies;
    } finally {
      this.#cancelDisconnect();
      // An open connection would keep a Durable Object awake.
      if (this.#arrivals.inTurns && !this.#isClosed)
        this.#cancelDisconnect = timer(() => this.#master.session.disconnectIfIdle(), LINK_IDLE_MS);
    }
  }

  /** Returns a promise while a SELECT is outstanding. Writes wait for it, so that a failure cannot misdirect them. */
  #select(database: number, commands: readonly (readonly Arg[])[] = []): Promise<unknown> | undefined {
    if ((this.#selected ?? this.#master.database) !== database) {
      const select = () => this.#master.run(["SELECT", database], false);
      const selecting = (this.#selecting = this.#selecting?.then(select, select) ?? select());
      const settled = (isFailed: boolean) => () => {
        if (this.#selecting !== selecting) return;
        this.#selecting = undefined;
        if (isFailed) this.#selected = -1;
      };
      selecting.then(settled(false), settled(true));
    }
    this.#selected = commands.some(([name]) => word(name) === "select") ? -1 : database;
    return this.#selecting;
  }

  /** Waits until this replica has reached the master's offset, which is asked for right behind `commands`. */
  async #replicated(commands: readonly (readonly Arg[])[], sent?: Promise<unknown>): Promise<void> {
    const { commandTimeout } = this.#master.pool.endpoint;
    try {
      const [[role]] = await Promise.all([this.#master.request([["ROLE"]], false, false), sent]);
      if (!Array.isArray(role)) return;
      const offset = Number(role[0] === "master" ? role[1] : role[4]);
      await this.#arrivals.reached(offset, commandTimeout === Infinity ? undefined : commandTimeout);
    } catch (cause) {
      if (this.#instance.closed) throw cause;
      if (commands.every(isRepeatable)) throw new ClosedError("the connection to the master", cause);
      throw new InterruptedError(word(commands[0]![0]).toUpperCase(), cause);
    }
  }

  override client(): Executor {
    return new ReplicaExecutor(this.#instance, this.#master.client(), this.#arrivals);
  }

  /** @internal */
  override resp2(): LocalExecutor {
    return super.resp2(new ReplicaExecutor(this.#instance, this.#master.resp2(), this.#arrivals));
  }

  async borrow(): Promise<Executor> {
    return new ReplicaExecutor(this.#instance, await this.#master.borrow(), this.#arrivals);
  }

  override async close(): Promise<void> {
    this.#cancelDisconnect();
    this.#instance.closing.delete(this.#closeMaster);
    await Promise.all([this.#closeMaster(), super.close()]);
  }
}
