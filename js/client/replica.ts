// A database that follows a master: commands that read run here; those that write run there, and their promises are kept when what they
// did has arrived here.
import type { Instance } from "../database/instance.js";
import type { Reply } from "../resp/codec.js";
import { timer } from "../engine/timers.js";
import type { Arg } from "../engine/types.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import type { Cachelet } from "./client.js";
import { type Executor, executors, LocalExecutor } from "./portable.js";
import { type Master, Upstream } from "./upstream.js";

/** How long opening waits for a master, in milliseconds. */
const PATIENCE = 10_000;

/** How long a link that is not to stay is kept after somebody needed it, and while somebody waits for what is to come, in milliseconds. */
const STAY = 1_000;
const WAIT = 60_000;

/** Reads a master's address, `redis://user:password@host:port`. */
export function masterAt(address: string): Master {
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url?.protocol !== "redis:" || !url.hostname || url.pathname.length > 1)
    throw new RangeError(
      `replicaOf: invalid URL "${address.replace(/\/\/.*@/s, "//…@")}". Expected redis://user:password@host:port`,
    );
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  return {
    host,
    port: Number(url.port || 6379),
    user: decodeURIComponent(url.username),
    password: decodeURIComponent(url.password),
  };
}

/** The settings with which a database follows a master. */
export const settingsFor = (master: Master): Record<string, string> => ({
  masteruser: master.user,
  masterauth: master.password,
  replicaof: `${master.host} ${master.port}`,
});

/** Opens a database that follows the master at `address`: `open` is given the settings for that. Resolves when it has the master's data. */
export async function openReplica(
  address: string,
  open: (config: Record<string, string>) => Promise<Cachelet>,
): Promise<Cachelet> {
  const master = masterAt(address);
  const db = await open(settingsFor(master));
  const arrivals = new Arrivals(db.instance);
  executors.set(db.instance, () => new ReplicaExecutor(db.instance, master, arrivals));
  db.instance.arrange();
  await arrivals.first(master, db).catch(async (error: unknown) => {
    await db.close();
    throw error;
  });
  return db;
}

/** Waits for places in the master's stream. */
export class Arrivals {
  readonly #instance: Instance;
  readonly #session: number;
  readonly #waiting = new Set<() => void>();

  /** `inTurns` says that the link to the master is there now and then, and while somebody needs it. */
  constructor(
    instance: Instance,
    readonly inTurns = false,
  ) {
    this.#instance = instance;
    this.#session = instance.door.open(true);
    instance.heard = () => this.#waiting.forEach((look) => look());
  }

  #role(): Reply[] {
    return this.#instance.door.call(this.#session, ["ROLE"], false) as Reply[];
  }

  /** How far this database is; -1 while it is not connected. */
  #offset(): number {
    const role = this.#role();
    return role[0] === "slave" ? Number(role[4]) : Infinity;
  }

  /** Has a link that is not to stay there for a while. */
  keep(ms = STAY): void {
    const { door } = this.#instance;
    if (this.inTurns) this.#instance.work(() => door.rarely((engine) => engine.keep_link(ms, door.now())));
  }

  /** Resolves when all up to `offset` is here; rejects when that takes longer than `patience`, or the database is closed. */
  async reached(offset: number, patience?: number): Promise<void> {
    this.keep(WAIT);
    await this.#until(() => this.#offset() >= offset, patience);
    if (this.#waiting.size === 0) this.keep();
  }

  /** Resolves when there is no link any more. */
  rested(patience: number): Promise<void> {
    return this.#until(() => this.#role()[3] === "connect", patience);
  }

  /** Resolves when there is data. What a store had is served also where there is no master now. */
  async first({ host, port }: Master, db: Cachelet): Promise<void> {
    const hasData = db.recovered?.found ?? false;
    await this.reached(0, PATIENCE).catch((error: unknown) => {
      if (!hasData)
        throw new Error(
          `the master at ${host}:${port} sent no data within ${PATIENCE / 1000} seconds. Check the replicaOf address and credentials`,
          {
            cause: error,
          },
        );
    });
  }

  #until(holds: () => boolean, patience?: number): Promise<void> {
    return new Promise((done, fail) => {
      let callOff = () => {};
      const end = (settle: () => void) => {
        this.#waiting.delete(look);
        callOff();
        settle();
      };
      const look = () => {
        if (this.#instance.closed) end(() => fail(new ClosedError()));
        else if (holds()) end(done);
      };
      this.#waiting.add(look);
      if (patience !== undefined)
        callOff = timer(
          () => end(() => fail(new Error(`timed out after ${patience} ms waiting for replication`))),
          patience,
        );
      look();
    });
  }
}

/** Whether a command was refused because this is a replica. */
export const isRefused = (error: unknown) =>
  error instanceof ReplyError &&
  (error.code === "READONLY" || (error.cause as ReplyError | undefined)?.code === "READONLY");

/** What concerns more than this database. */
const PASSED = /^(publish|spublish|watch|unwatch)$/i;

/** Whether some of these commands are the master's, whatever they would be answered here. */
export const concernsMaster = (commands: readonly (readonly Arg[])[]) =>
  commands.some(([name]) => PASSED.test(String(name)));

/** Runs commands here, or at the master. */
export class ReplicaExecutor extends LocalExecutor {
  #there: Upstream | undefined;
  #callOff = () => {};
  /** Keys are watched at the master: what is read until they are not is read there, too. */
  #watches = false;

  constructor(
    private readonly instance: Instance,
    private readonly master: Master,
    private readonly arrivals: Arrivals,
  ) {
    super(instance);
  }

  override async run(args: readonly Arg[], binary: boolean): Promise<Reply> {
    if (!this.#watches && !concernsMaster([args])) {
      try {
        return await super.run(args, binary);
      } catch (error) {
        if (!isRefused(error)) throw error;
      }
    }
    const [reply] = await this.pass([args], binary);
    if (reply instanceof ReplyError) throw reply;
    this.#watches = /^watch$/i.test(String(args[0])) || (this.#watches && !/^unwatch$/i.test(String(args[0])));
    return reply!;
  }

  override async batch(
    commands: readonly (readonly Arg[])[],
    atomic: boolean,
    binary: boolean,
  ): Promise<Reply[] | null> {
    if (!this.#watches && !concernsMaster(commands)) {
      try {
        const replies = await super.batch(commands, atomic, binary);
        if (!replies?.some(isRefused)) return replies;
      } catch (error) {
        if (!isRefused(error)) throw error;
      }
    }
    if (!atomic) return this.pass(commands, binary);
    this.#watches = false;
    const replies = await this.pass([["MULTI"], ...commands, ["EXEC"]], binary);
    const last = replies.at(-1)!;
    if (!(last instanceof ReplyError)) return last as Reply[] | null;
    last.cause = replies.find((reply) => reply instanceof ReplyError && reply !== last);
    throw last;
  }

  /** A command that waits does so at the master, on a session of its own. */
  async wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply> {
    const there = new Upstream(this.instance.dial, this.master);
    const close = () => there.close();
    this.instance.closing.add(close);
    let abort = () => {};
    const aborted = new Promise<never>((_, fail) => (abort = () => fail(signal!.reason)));
    signal?.addEventListener("abort", abort);
    try {
      const [reply] = await Promise.race([this.#ask(there, [args], binary), aborted]);
      if (reply instanceof ReplyError) throw reply;
      return reply!;
    } finally {
      signal?.removeEventListener("abort", abort);
      this.instance.closing.delete(close);
      there.close();
    }
  }

  /** Runs commands at the master. Where links are not to stay this one ends a moment after it was last needed. */
  async pass(commands: readonly (readonly Arg[])[], binary: boolean): Promise<Reply[]> {
    if (!this.#there?.isOpen) this.#there = new Upstream(this.instance.dial, this.master);
    const there = this.#there;
    this.arrivals.keep();
    try {
      return await this.#ask(there, commands, binary);
    } finally {
      this.#callOff();
      if (this.arrivals.inTurns) this.#callOff = timer(() => there.isIdle && !this.#watches && there.close(), STAY);
    }
  }

  /** Asks the master; resolves when what that changed is here. */
  async #ask(there: Upstream, commands: readonly (readonly Arg[])[], binary: boolean): Promise<Reply[]> {
    if (there.database !== this.database)
      void there.ask(["SELECT", (there.database = this.database)], false).catch(() => {});
    const replies = commands.map((args) => there.ask(args, binary));
    const role = there.ask(["ROLE"], false);
    const all = await Promise.all([...replies, role]);
    const place = all.pop() as Reply[] | ReplyError;
    if (!(place instanceof ReplyError))
      await this.arrivals.reached(Number(place[0] === "master" ? place[1] : place[4]));
    return all;
  }

  override client(): Executor {
    return new ReplicaExecutor(this.instance, this.master, this.arrivals);
  }

  override close(): Promise<void> {
    this.#callOff();
    this.#there?.close();
    return super.close();
  }
}
