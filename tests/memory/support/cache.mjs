// A cache on a manual clock that takes a command in each of the forms in which clients send one.
import assert from "node:assert/strict";
import { EngineConnection, InProcessConnection, Reply } from "../../simulator/wire.mjs";
import { connectReplica } from "./link.mjs";
import { Simulation } from "./simulation.mjs";
import { info } from "./state.mjs";
import { MB, noise } from "./values.mjs";

const POOL = noise(0, 3 * MB).toString("base64");

/** Incompressible text that JSON need not escape, and that differs for each `id`. */
export const text = (id, size) => `${id}:`.padEnd(size, POOL.slice((id * 7919) % MB));

export const FORMS = ["plain", "MULTI", "script", "socket"];

export class Cache {
  static async open(t, { config, ...options }) {
    const cache = new Cache();
    cache.simulation = new Simulation(t);
    cache.options = { ...options, config: { "maxmemory-policy": "allkeys-lru", appendfsync: "no", ...config } };
    await cache.#open();
    return cache;
  }

  async #open() {
    this.db = await this.simulation.open(this.options);
    this.client = new InProcessConnection(this.db);
    this.socket = new EngineConnection(this.db, (isAnswered) => this.simulation.until("a reply", isAnswered));
  }

  async restart(config) {
    await this.simulation.close(this.db);
    Object.assign(this.options.config, config);
    await this.#open();
  }

  async addReplica(options = {}) {
    this.replica = await this.simulation.open(options);
    this.deliver = connectReplica(this.replica, this.db);
    await this.settle();
  }

  /** Lets `ms` pass, the store take the log, and the replica catch up. */
  async settle(ms = 0) {
    const { simulation, db, replica } = this;
    simulation.now += ms;
    await simulation.step();
    if (!replica) return;
    const isLevel = () => {
      const { master_link_status: status, master_repl_offset: offset } = info(replica, "replication");
      return status === "up" && offset === info(db, "replication").master_repl_offset;
    };
    await simulation.until("the replica catches up", isLevel, this.deliver);
  }

  get evicted() {
    return Number(info(this.db, "stats").evicted_keys);
  }

  /** Runs `count` commands that must succeed. */
  async load(count, commandOf, batch = 100) {
    for (let at = 0; at < count; at++) {
      this.db.call(...commandOf(at));
      if ((at + 1) % batch === 0) await this.settle();
    }
  }

  /** The keys that were evicted, or that `maxstorage` has moved to the store. */
  get displaced() {
    return this.evicted + Number(info(this.db, "persistence").stored_keys ?? 0);
  }

  /** Writes until keys leave memory. Then time passes, so that LRU prefers these keys to later ones. */
  async fill(commandOf, batch = 100) {
    const { displaced } = this;
    for (let first = 0; this.displaced <= displaced; first += batch)
      await this.load(batch, (at) => commandOf(first + at), batch);
    await this.settle(5000);
  }

  /** Returns the command's own reply, or the error that kept it from running. */
  async send(command, form = "plain") {
    const argv = command.map(String);
    const commands = {
      MULTI: [["MULTI"], argv, ["EXEC"]],
      script: [["EVAL", "return redis.pcall(unpack(ARGV))", "0", ...argv]],
    }[form] ?? [argv];
    const replies = await (form === "socket" ? this.socket : this.client).send(commands);
    await this.settle();
    if (form !== "MULTI") return replies[0];
    return replies.find(({ isError }) => isError) ?? new Reply(replies[2].text.slice("*1\r\n".length));
  }

  /** Like {@link send}, for a command that must succeed. */
  async run(command, form) {
    const reply = await this.send(command, form);
    assert.ok(!reply.isError, `${command[0]}: ${reply.text.slice(0, 200)}`);
    return reply;
  }
}
