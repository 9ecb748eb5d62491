// A Durable Object that follows a master. A connection that stays would keep it in memory, which costs: it catches up by alarm, in turns,
// or is fed by `cachelet feed`. What writes is passed on to the master, and answered when it is here.
import {
  settingsFor,
  Arrivals,
  concernsMaster,
  dialFor,
  isRefused,
  masterAt,
  ReplicaExecutor,
} from "../client/replica.js";
import type { Cachelet } from "../client/client.js";
import { isMarked } from "../client/marks.js";
import { executors } from "../client/portable.js";
import { SessionExecutor } from "../client/core/executor.js";
import { Pool } from "../client/core/pool.js";
import { hello, serverEndpoint, tcpChannel } from "../client/core/tcp.js";
import type { Connection, Instance, Transport } from "../database/instance.js";
import { type Arg, concat, Decoder, encodeCommand } from "../resp/codec.js";
import { afterFirstFrame } from "../resp/frames.js";
import type { RedisUrl } from "../resp/url.js";
import { encodeReply } from "../resp/encode-reply.js";
import { warnOnce } from "../errors/options.js";
import type { SettingsTable } from "./object/settings-table.js";

/** What stands in the place of an address where the master is not called, but calls. */
const FEED = "feed";

/** How long an alarm waits for its turn's end, in milliseconds. */
const TURN = 60_000;

/** The first byte of an error reply. */
const ERROR = 0x2d;

/**
 * Stores the replica's recent failures, and restores those from before it woke. The object hibernates between attempts, so the
 * delay would otherwise never grow. Returns whether there were any.
 */
function persistBackoff(instance: Instance, arrivals: Arrivals, table: SettingsTable): boolean {
  const { door, heard } = instance;
  const restored = table.read("replica")[0]?.value;
  let stored: string | undefined = restored;
  instance.heard = () => {
    heard?.();
    const value = instance.closed ? stored : door.rarely((engine) => engine.save_backoff());
    if (value === stored) return;
    stored = value;
    const { lastError } = arrivals;
    if (lastError) warnOnce(`replication has stopped and will be retried: ${lastError}`);
    try {
      if (value === undefined) table.delete("replica", "backoff");
      else table.put({ kind: "replica", name: "backoff", value, classValue: null });
    } catch (error) {
      warnOnce(`failed to store the replica's retry delay: ${String(error)}`);
    }
  };
  if (restored === undefined) return false;
  instance.work(() => door.rarely((engine) => engine.restore_backoff(restored)));
  return true;
}

/** What an object is that follows a master. */
export class Following {
  /** Settings that it is opened with. */
  readonly config: Record<string, string>;
  readonly #master: RedisUrl | undefined;
  readonly #pause: number;
  #arrivals!: Arrivals;
  #executor: ReplicaExecutor | undefined;
  #another!: () => ReplicaExecutor;
  #instance!: Instance;

  /** Follows the master at `address`, which it calls every so many seconds. */
  constructor(address: string, seconds: number) {
    if (!(seconds > 0)) throw new RangeError(`cacheletCatchUp must be a positive number of seconds, got ${seconds}`);
    this.#master = address === FEED ? undefined : masterAt(address);
    this.#pause = seconds * 1000;
    this.config = this.#master ? settingsFor(this.#master) : { replicaof: `${FEED} 0` };
  }

  /** Sees to an instance before it is opened. */
  readonly prepared = (instance: Instance): void => {
    if (this.#master) instance.dial = dialFor(this.#master);
    instance.door.rarely((engine) => engine.follow_in_turns(this.#pause));
  };

  /** Resolves when there is data, where it can be asked for. */
  async begin(db: Cachelet, table: SettingsTable): Promise<void> {
    const { instance } = db;
    const master = this.#master;
    this.#instance = instance;
    this.#arrivals = new Arrivals(instance, true);
    const hasFailed = persistBackoff(instance, this.#arrivals, table);
    if (!master) return;
    // Idle connections would keep the object awake.
    const pool = new Pool({ ...serverEndpoint(instance.dial!, master, {}), closesIdle: true });
    this.#another = () => new ReplicaExecutor(instance, new SessionExecutor(pool), this.#arrivals);
    executors.set(instance, this.#another);
    this.#executor = this.#another();
    // After a failure, the next attempt may be minutes away. Until then, reads fail with MASTERDOWN.
    if (!db.recovered?.found && !hasFailed) await this.#arrivals.first(master, db);
  }

  /** Whether it polls its master at an interval of less than `ms`. */
  pollsWithin(ms: number): boolean {
    return this.#master !== undefined && this.#pause < ms;
  }

  /** Resolves when the turn that has begun is over. */
  async turn(): Promise<void> {
    if (this.#master) await this.#arrivals.rested(TURN).catch(() => {});
  }

  /** Whether these commands are not for this database alone. */
  passes(commands: readonly (readonly Arg[])[]): boolean {
    return this.#executor !== undefined && concernsMaster(commands);
  }

  /** Whether a command was refused that the master would take. */
  isRefused(reply: Uint8Array): boolean {
    return this.#executor !== undefined && reply[0] === ERROR && isRefused(new Decoder().reset(reply).read());
  }

  /** Runs commands at the master; their replies in RESP3, given when what they did is here. */
  async run(commands: readonly (readonly Arg[])[], database: number): Promise<Uint8Array> {
    // What leaves something behind on a connection has one of its own.
    const isAlone = commands.some((args) => isMarked(args, "state") || /^select$/i.test(String(args[0])));
    const executor = isAlone ? this.#another() : this.#executor!;
    executor.database = database;
    try {
      return concat((await executor.pass(commands, true)).flatMap((reply) => encodeReply(reply)));
    } finally {
      if (isAlone) void executor.close();
    }
  }

  /** A session at the master. What it answers is passed on when all that the master had done by then is here. */
  attach(transport: Transport): Connection | undefined {
    const executor = this.#executor;
    if (!executor) return undefined;
    let passed = Promise.resolve();
    const close = () => void passed.then(() => transport.close());
    const pass = (bytes: Uint8Array) => {
      passed = passed.then(() => executor.pass([], true)).then(() => void transport.write(bytes), close);
    };
    const accepts = (type: number) => {
      if (type === ERROR) close();
      return type !== ERROR;
    };
    const master = this.#master!;
    const channel = tcpChannel(
      this.#instance.dial!,
      master,
      { active() {}, lost: close },
      afterFirstFrame(pass, accepts),
    );
    channel.send(encodeCommand(hello(master)));
    return { receive: (bytes) => channel.send(bytes.slice()), drained() {}, close: () => channel.close(false) };
  }
}
