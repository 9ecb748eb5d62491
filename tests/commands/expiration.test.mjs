// @ts-check
// Random mixes of key TTLs, field TTLs and idempotency records, compared with a model. Everything is readable until its
// deadline and never after it: on a master, on its replica and after restarts. CACHELET_SEEDS sets the number of runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Network } from "../../dist/database/network.js";
import { openSync } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
import { Chance } from "../js/oracle/generate.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 12);
const STEPS = 250;
const START = 1_800_000_000_000;

/** The first two share a segment, and so its bound on the next deadline. */
const KEYS = ["{a}1", "{a}2", "b"];
const FIELDS = ["f0", "f1", "f2"];
/** More fields than one access to a hash removes. */
const MANY_FIELDS = Array.from({ length: 600 }, (_, index) => `m${index}`);

/** @typedef {{ type: "string" | "hash" | "stream", deadline: number, fields: Map<string, number> }} Value */

/** A master with a store, an optional replica, and the model of their first two databases. */
class World {
  network = new Network(START);
  objects = new Map();
  /** @type {Map<string, Value>[]} */
  model = [new Map(), new Map()];
  /** @type {string[]} */
  history = [];

  /** @param {import("node:test").TestContext} t @param {{ hasReplica?: boolean, loadOnDemand?: boolean }} options */
  constructor(t, { hasReplica = false, loadOnDemand = false } = {}) {
    this.loadOnDemand = loadOnDemand;
    this.master = this.#openMaster();
    if (hasReplica) {
      const config = { replicaof: "10.0.0.1 6379" };
      this.replica = openSync({ seed: [2, 2], config, ...this.network.place("10.0.0.2", 6379) });
      this.#awaitReplica();
    }
    t.after(() => Promise.all([this.master.close(), this.replica?.close()]));
  }

  #openMaster() {
    const store = (this.store = memory(this.objects).open());
    return openSync({
      seed: [1, this.history.length],
      storage: { description: "memory", open: () => store },
      loadOnDemand: this.loadOnDemand,
      config: { appendfsync: "always", "repl-diskless-sync-delay": 0, "stream-idmp-duration": 1 },
      ...this.network.place("10.0.0.1", 6379),
    });
  }

  #awaitReplica() {
    for (let round = 0; this.replica && !this.replica.info("replication").includes("master_link_status:up"); round++) {
      assert.ok(round < 1000, "the replica does not connect");
      this.network.pass(20);
    }
  }

  restart() {
    this.history.push("restart");
    this.master.instance.close();
    this.store?.close();
    this.master = this.#openMaster();
    this.network.settle();
    this.#awaitReplica();
    this.forgetExpired();
  }

  beginSnapshot() {
    if (this.master.info("persistence").includes("rdb_bgsave_in_progress:0")) this.run(0, "BGSAVE", "SCHEDULE");
  }

  /** Advances the clock. Without ticks, only lazy expiration removes anything. @param {number} ms */
  pass(ms, hasTicks = true) {
    this.history.push(`${ms} ms ${hasTicks ? "with" : "without"} ticks`);
    if (hasTicks) this.network.pass(ms);
    else this.network.now += ms;
    this.forgetExpired();
  }

  forgetExpired() {
    const { now } = this.network;
    for (const keys of this.model) {
      for (const [key, { type, deadline, fields }] of keys) {
        for (const [field, at] of fields) if (at <= now) fields.delete(field);
        if (deadline <= now || (type === "hash" && fields.size === 0)) keys.delete(key);
      }
    }
  }

  /** @param {number} db @param {[string, ...any[]]} command */
  run(db, ...command) {
    this.history.push(`${db}: ${command.join(" ").slice(0, 80)}`);
    this.master.select(db);
    const reply = this.master.call(...command);
    this.network.settle();
    return reply;
  }

  /** @param {number} db @param {string} key */
  check(db, key, server = this.master) {
    this.history.push(`check ${db} ${key} on the ${server === this.master ? "master" : "replica"}`);
    const value = this.model[db].get(key);
    server.select(db);
    const type = server.type(key);
    // Like Redis, a server may still have the key of a hash whose fields have all expired.
    if (type === "hash") assert.deepEqual(server.hkeys(key).sort(), [...(value?.fields.keys() ?? [])].sort());
    else assert.equal(type, value?.type ?? "none");
    if (type !== "hash" && type !== "stream") assert.equal(server.get(key), value ? "text" : null);
    if (value) assert.equal(server.pexpiretime(key), value.deadline === Infinity ? -1 : value.deadline);
  }
}

/** @param {World} world @param {Chance} chance */
function write(world, chance) {
  const pick = (/** @type {string[]} */ names) => names[chance.below(names.length)];
  const [db, key, other, field] = [chance.below(2), pick(KEYS), pick(KEYS), pick(FIELDS)];
  const [keys, at] = [world.model[db], world.network.now + 1 + chance.below(3000)];
  const value = keys.get(key);
  const run = world.run.bind(world, db);
  const create = (/** @type {Value["type"]} */ type, deadline = Infinity, names = /** @type {string[]} */ ([])) =>
    keys.set(key, { type, deadline, fields: new Map(names.map((name) => [name, Infinity])) });

  if (!value) {
    // A large hash can outlive its last field, and would pass its TTL on to the new value.
    run("DEL", key);
    const kind = chance.below(6);
    if (kind === 0) {
      run("SET", key, "text", "PXAT", at);
      create("string", at);
    } else if (kind === 1) {
      run("XADD", key, "IDMP", "producer", at, "*", "f", "v");
      create("stream");
    } else {
      const names = kind === 2 ? [...FIELDS, ...MANY_FIELDS] : FIELDS;
      run("HSET", key, ...names.flatMap((name) => [name, "v"]));
      create("hash", Infinity, names);
    }
    return;
  }
  const kind = chance.below(20);
  if (kind < 5) {
    assert.equal(run("PEXPIREAT", key, at + 1500), 1);
    value.deadline = at + 1500;
  } else if (kind === 5) {
    run("PERSIST", key);
    value.deadline = Infinity;
  } else if (kind === 6) {
    run("RENAME", key, other);
    keys.delete(key);
    keys.set(other, value);
  } else if (kind === 7) {
    world.run(1 - db, "DEL", key);
    assert.equal(run("MOVE", key, 1 - db), 1);
    keys.delete(key);
    world.model[1 - db].set(key, value);
  } else if (kind === 8) {
    assert.equal(run("COPY", key, other, "DB", 1 - db, "REPLACE"), 1);
    world.model[1 - db].set(other, structuredClone(value));
  } else if (kind === 9) {
    world.master.select(db);
    run("RESTORE", other, at, world.master.binary().dump(key), "REPLACE", "ABSTTL");
    keys.set(other, { ...structuredClone(value), deadline: at });
  } else if (kind === 10) {
    run("SWAPDB", 0, 1);
    world.model.reverse();
  } else if (value.type === "string") {
    run("SET", key, "text", "KEEPTTL");
  } else if (value.type === "stream") {
    run("XADD", key, "IDMP", field, at, "*", "f", "v");
  } else if (kind === 11) {
    run("HPERSIST", key, "FIELDS", 1, field);
    if (value.fields.has(field)) value.fields.set(field, Infinity);
  } else if (kind === 12) {
    run("HSET", key, field, "v");
    value.fields.set(field, Infinity);
  } else if (kind === 13) {
    run("HSETEX", key, "PXAT", at, "FIELDS", 1, field, "v");
    value.fields.set(field, at);
  } else {
    const names = kind < 16 && value.fields.has("m0") ? MANY_FIELDS : [field];
    run(...(kind % 2 ? ["HPEXPIREAT", key, at] : ["HGETEX", key, "PXAT", at]), "FIELDS", names.length, ...names);
    for (const name of names) if (value.fields.has(name)) value.fields.set(name, at);
  }
}

for (const hasTicks of [true, false]) {
  test(`a hash expires after some of its fields did, ${hasTicks ? "with" : "without"} active expiration`, (t) => {
    const world = new World(t);
    world.run(0, "HSET", "hash", "a", 1, "b", 2, "c", 3);
    world.run(0, "EXPIRE", "hash", 6);
    world.run(0, "HEXPIRE", "hash", 2, "FIELDS", 1, "a");
    world.run(0, "HEXPIRE", "hash", 4, "FIELDS", 1, "b");
    world.pass(5000);
    assert.deepEqual(world.master.hkeys("hash"), ["c"]);
    world.pass(4000, hasTicks);
    assert.equal(world.master.dbsize(), hasTicks ? 0 : 1);
    assert.deepEqual(world.master.hkeys("hash"), []);
  });
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`seed ${seed}: keys and fields are readable exactly until their deadlines`, (t) => {
    const chance = new Chance(seed);
    const world = new World(t, { hasReplica: seed % 3 === 0, loadOnDemand: seed % 3 === 1 });
    try {
      for (let step = 0; step < STEPS; step++) {
        const kind = chance.below(100);
        if (kind < 60) write(world, chance);
        else if (kind < 76) world.pass(chance.below(1200), chance.below(3) > 0);
        else if (kind < 77) world.restart();
        else if (kind < 78) world.beginSnapshot();
        else world.check(chance.below(2), KEYS[chance.below(3)], chance.below(2) ? world.replica : undefined);
      }
      // Active expiration alone removes whatever is left with a deadline.
      world.pass(10_000);
      for (const server of [world.master, world.replica ?? []].flat()) {
        for (const db of [0, 1]) {
          server.select(db);
          assert.equal(server.dbsize(), world.model[db].size);
          for (const key of KEYS) world.check(db, key, server);
        }
      }
    } catch (error) {
      t.diagnostic(world.history.slice(-40).join("\n"));
      throw error;
    }
  });
}
