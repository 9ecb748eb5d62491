// A replica of the database under test, which may have less memory than its master.
import { built } from "../memory/support/build.mjs";
import { connectReplica } from "../memory/support/link.mjs";
import { contentsOf } from "./contents.mjs";
import { Disk } from "./disk.mjs";
import { Failure } from "./failure.mjs";
import { applyPartSize } from "./parts.mjs";
import { limitsOf } from "./subject.mjs";
import { ask, EngineConnection, infoOf } from "./wire.mjs";

const { memory } = await built("storage/memory.js");

/** How long a replica has to catch up, in simulated time. */
const CATCH_UP_MS = 120_000;

/** A delay that doubles from 2 seconds allows 6 attempts in that time, after 3 that follow each other at once. */
const MAX_CONNECTIONS = 15;

export class Replica {
  #simulation;
  #subject;
  #settings;
  #db;
  #objects;
  #connections = 0;

  constructor(simulation, subject, settings) {
    [this.#simulation, this.#subject, this.#settings] = [simulation, subject, settings];
  }

  #limits(changes) {
    const { replicaLimit, replicaHasMaxstorage, maxstorage } = this.#settings;
    const own = { memoryLimit: replicaLimit, maxstorage: replicaHasMaxstorage ? maxstorage : 0 };
    return limitsOf({ ...this.#settings, ...own, ...changes });
  }

  /** Replaces the replica with an empty one. */
  async open() {
    this.#db?.instance.close();
    this.deliver?.();
    const { replicaHasStore, replicaHasMaxstorage, disk, seed } = this.#settings;
    this.disk = replicaHasMaxstorage ? new Disk(disk ?? "packs", seed) : undefined;
    this.#objects = this.disk?.objects ?? (replicaHasStore ? new Map() : undefined);
    const storage = this.disk?.storage ?? (this.#objects && memory(this.#objects));
    const limits = this.#limits();
    const { instance } = (this.#db = await this.#simulation.open({ ...limits, ...(storage && { storage }) }));
    applyPartSize(this.#db, this.#settings);
    this.control = new EngineConnection(this.#db);
    // The master is a new instance after each restart.
    const master = { connect: (...args) => (this.#connections++, this.#subject.db.instance.connect(...args)) };
    this.deliver = connectReplica({ instance, call: (...args) => this.#db.call(...args) }, { instance: master });
  }

  async disconnect() {
    await ask(this.control, "CLIENT", "KILL", "TYPE", "master");
  }

  /** Returns false if it has less memory than the master and visibly stays disconnected. */
  async catchUp() {
    const simulation = this.#simulation;
    const [deadline, connections] = [simulation.now + CATCH_UP_MS, this.#connections];
    let replica;
    while (simulation.now < deadline) {
      this.deliver();
      replica = await infoOf(this.control, "replication");
      const master = await infoOf(this.#subject.control, "replication");
      const isUp = replica("master_link_status") === "up";
      const isLevel = isUp && ["master_replid", "master_repl_offset"].every((name) => replica(name) === master(name));
      if (isLevel && (await this.#isDurable())) return true;
      if (this.#connections - connections > MAX_CONNECTIONS)
        throw new Failure(
          "reconnection storm",
          `${MAX_CONNECTIONS} connections within ${CATCH_UP_MS - (deadline - simulation.now)} ms. The last error is: ${replica("master_sync_last_error")}`,
        );
      if (master("connected_slaves") === "0") simulation.now += 200;
      await simulation.step();
    }
    const [status, error] = [replica("master_link_status"), replica("master_sync_last_error")];
    if (this.#settings.replicaLimit < this.#settings.memoryLimit && status === "down" && error) return false;
    throw new Failure("replica does not catch up", `The link is ${status}, and the last error is: ${error}`);
  }

  /** Whether its store, if it has one, has all its data. This takes no simulated time. */
  async #isDurable() {
    return !this.#objects || Promise.race([this.#db.durable().then(() => true), this.#simulation.turn()]);
  }

  /** The contents of a master that opens the replica's store after a crash, with the same memory limit. */
  async storedContents(options) {
    const limits = this.#limits({ maxmemory: 0, policy: "noeviction" });
    const objects = new Map([...this.#objects].map(([name, bytes]) => [name, bytes.slice()]));
    const storage = this.disk ? new Disk(this.#settings.disk ?? "packs", 0, objects).storage : memory(objects);
    const db = await this.#simulation.open({ ...limits, storage });
    return this.contents(options, new EngineConnection(db)).finally(() => db.instance.close());
  }

  /** Returns undefined if it has less memory than the master, and too little for the replies. */
  contents(options, connection = this.control) {
    const isSmaller = this.#settings.replicaLimit < this.#settings.memoryLimit;
    return contentsOf(connection, options).catch((error) => {
      if (!(isSmaller && error.message.startsWith("OOM"))) throw error;
    });
  }
}
