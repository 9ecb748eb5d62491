// A Durable Object that replicates a master. A permanent connection would prevent hibernation and be billed as
// duration, so the object polls on an alarm, or `cachelet feed` pushes changes to it. Writes are forwarded to the
// master, and acknowledged once they have been replicated back.
import {
  settingsFor,
  ReplicationWaiter,
  mustRunOnMaster,
  dialFor,
  isRefused,
  masterAt,
  ReplicaExecutor,
} from "../client/replica.js";
import { platformDial } from "../database/links.js";
import type { Cachelet } from "../client/client.js";
import { executors } from "../client/portable.js";
import { SessionExecutor } from "../client/core/executor.js";
import { Pool } from "../client/core/pool.js";
import { hello, serverEndpoint, tcpChannel } from "../client/core/tcp.js";
import type { Connection, Instance, Transport } from "../database/instance.js";
import { type Arg, concat, Decoder, encodeCommand } from "../resp/codec.js";
import { afterFirstFrame } from "../resp/frames.js";
import type { RedisUrl } from "../resp/url.js";
import { warnOnce } from "../errors/options.js";
import { CHUNK_BYTES, type Part } from "../http/reply-streams.js";
import type { CallQueue } from "./object/call-queue.js";
import { Forwarder } from "./object/forwarder.js";
import type { SettingsTable } from "./object/settings-table.js";

/**
 * The value of `cacheletReplicaOf` with which `cachelet feed` connects to the object, instead of the object to a
 * master.
 */
const FEED = "feed";

/** How long an alarm waits for a poll to finish. */
const POLL_TIMEOUT_MS = 60_000;

/** The first byte of an error reply. */
const ERROR = 0x2d;

/**
 * Stores the replica's recent failures, and restores those from before it woke. The object hibernates between attempts, so the
 * delay would otherwise never grow. Returns whether there were any.
 */
function persistBackoff(instance: Instance, arrivals: ReplicationWaiter, table: SettingsTable): boolean {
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

/** The replication state of an object that has `cacheletReplicaOf`. */
export class Following {
  /** The CONFIG parameters to open the database with. */
  readonly config: Record<string, string>;
  readonly #master: RedisUrl | undefined;
  readonly #pollIntervalMs: number;
  #arrivals!: ReplicationWaiter;
  #forwarder: Forwarder | undefined;
  #caughtUp!: () => Promise<unknown>;
  #instance!: Instance;

  /** Replicates the master at `address`, and polls it every `seconds`. */
  constructor(address: string, seconds: number) {
    if (!(seconds > 0)) throw new RangeError(`cacheletCatchUp must be a positive number of seconds, got ${seconds}`);
    this.#master = address === FEED ? undefined : masterAt(address);
    this.#pollIntervalMs = seconds * 1000;
    this.config = this.#master ? settingsFor(this.#master) : { replicaof: `${FEED} 0` };
  }

  /** Configures an instance before its data is loaded. */
  readonly prepared = (instance: Instance): void => {
    if (this.#master) instance.dial = dialFor(this.#master, platformDial);
    instance.door.rarely((engine) => engine.follow_in_turns(this.#pollIntervalMs));
  };

  /**
   * Starts replication. If the object has a master to poll and no stored data, this waits for the first
   * synchronization.
   */
  async begin(db: Cachelet, table: SettingsTable, queue: CallQueue): Promise<void> {
    const { instance } = db;
    const master = this.#master;
    this.#instance = instance;
    this.#arrivals = new ReplicationWaiter(instance, true);
    const hasFailed = persistBackoff(instance, this.#arrivals, table);
    if (!master) return;
    // Idle connections would keep the object awake.
    const endpoint = { ...serverEndpoint(instance.dial!, master, {}), closesIdle: true };
    const pool = new Pool(endpoint);
    const arrivals = this.#arrivals;
    const newExecutor = () => new ReplicaExecutor(instance, new SessionExecutor(pool), arrivals);
    executors.set(instance, newExecutor);
    const executor = newExecutor();
    this.#caughtUp = () => executor.pass([], true);
    this.#forwarder = new Forwarder({ instance, arrivals, queue, caughtUp: this.#caughtUp }, endpoint, master);
    // After a failure, the next attempt may be minutes away. Until then, reads fail with MASTERDOWN.
    if (!db.recovered?.found && !hasFailed) await this.#arrivals.first(master, db);
  }

  /** Whether it polls its master at an interval of less than `ms`. */
  pollsWithin(ms: number): boolean {
    return this.#master !== undefined && this.#pollIntervalMs < ms;
  }

  /** Resolves when the current poll has finished. */
  async turn(): Promise<void> {
    if (this.#master) await this.#arrivals.rested(POLL_TIMEOUT_MS).catch(() => {});
  }

  /** Whether these commands must be forwarded to the master. */
  passes(commands: readonly (readonly Arg[])[]): boolean {
    return this.#forwarder !== undefined && mustRunOnMaster(commands);
  }

  /** Whether a reply is an error that only a replica returns, so that the master would accept the command. */
  isRefused(reply: Uint8Array): boolean {
    return this.#forwarder !== undefined && reply[0] === ERROR && isRefused(new Decoder().reset(reply).read());
  }

  /** Runs commands on the master. Returns their RESP3 replies once their effects have been replicated to this object. */
  run(commands: readonly (readonly Arg[])[], database: number): Promise<Part> {
    return this.#forwarder!.run(commands, database);
  }

  /**
   * Opens a session on the master. Its output is delayed until this object has replicated all of the master's earlier
   * writes.
   */
  attach(transport: Transport): Connection | undefined {
    if (!this.#forwarder) return undefined;
    let passed = Promise.resolve();
    const waiting: Uint8Array[] = [];
    let waitingBytes = 0;
    const close = () => void passed.then(() => transport.close());
    const flush = () => {
      const bytes = concat(waiting.splice(0));
      waitingBytes = 0;
      return this.#caughtUp().then(
        () => void transport.write(bytes),
        () => transport.close(),
      );
    };
    const pass = (bytes: Uint8Array) => {
      waitingBytes += bytes.length;
      if (waiting.push(bytes) === 1) passed = passed.then(flush);
    };
    const accepts = (type: number) => {
      if (type === ERROR) close();
      return type !== ERROR;
    };
    const master = this.#master!;
    const receive = afterFirstFrame(pass, accepts);
    const channel = tcpChannel(this.#instance.dial!, master, { active() {}, lost: close }, (bytes) => {
      receive(bytes);
      return waitingBytes > CHUNK_BYTES ? passed : undefined;
    });
    channel.send(encodeCommand(hello(master)));
    return { receive: (bytes) => channel.send(bytes.slice()), drained() {}, close: () => channel.close(false) };
  }
}
