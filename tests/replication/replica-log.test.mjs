// The store of a replica must hold its master's data, also after late renewals of TTLs and after wipe().
import assert from "node:assert/strict";
import { test } from "node:test";
import { memory } from "../../dist/storage/memory.js";
import { connectReplica } from "../memory/support/link.mjs";
import { Simulation } from "../memory/support/simulation.mjs";
import { minimalStorage } from "../memory/support/stores.mjs";
import { noise } from "../memory/support/values.mjs";

const RENEWALS = [
  [
    ["SET", "expire", "a", "PX", 500],
    ["EXPIRE", "expire", 3600],
  ],
  [
    ["SET", "persist", "a", "PX", 500],
    ["PERSIST", "persist"],
  ],
  [
    ["SET", "getex", "a", "PX", 500],
    ["APPEND", "getex", "b"],
    ["GETEX", "getex", "EX", 3600],
  ],
  [
    ["RPUSH", "list", "a"],
    ["PEXPIRE", "list", 500],
    ["RPUSH", "list", "b"],
    ["PERSIST", "list"],
  ],
  [
    ["HSET", "hash", "f", 1],
    ["HPEXPIRE", "hash", 500, "FIELDS", 1, "f"],
    ["HPERSIST", "hash", "FIELDS", 1, "f"],
  ],
  [
    ["SET", "old", "a", "PX", 500],
    ["RENAME", "old", "new"],
    ["PERSIST", "new"],
  ],
  [["SET", "expired", "a", "PX", 500]],
];

const contents = (db) =>
  db
    .keys("*")
    .sort()
    .map((key) => [key, db.call("DEBUG", "DIGEST-VALUE", key), db.pexpiretime(key)]);

for (const loadOnDemand of [false, true]) {
  test(`a promoted replica keeps late renewals, with loadOnDemand ${loadOnDemand}`, async (t) => {
    const [simulation, storage] = [new Simulation(t), memory()];
    const master = await simulation.open({});
    const replica = await simulation.open({ storage });
    const deliver = connectReplica(replica, master);
    const catchUp = async (value) => {
      master.set("marker", value);
      await simulation.until("the replica catches up", () => replica.get("marker") === value, deliver);
    };
    await catchUp("first");
    await simulation.finish("durable()", replica.durable());
    for (const command of RENEWALS.flat()) master.call(...command);
    simulation.now += 1000;
    await catchUp("second");
    replica.call("REPLICAOF", "NO", "ONE");
    for (const db of [master, replica]) {
      db.append("expire", "+cart");
      db.append("expired", "b");
    }
    await simulation.close(replica);

    // The second time, a checkpoint may have replaced the log.
    for (let round = 0; round < 2; round++) {
      const reopened = await simulation.finish("open()", simulation.open({ storage, loadOnDemand }));
      assert.equal(reopened.get("expire"), "a+cart");
      assert.equal(reopened.get("expired"), "b");
      assert.deepEqual(contents(reopened), contents(master));
      reopened.call("SAVE");
      await simulation.close(reopened);
    }
  });
}

for (const synchronous of [true, false]) {
  for (const situation of ["connected", "disconnected", "synchronizing", "the master"]) {
    test(`wipe() leaves no different data: ${situation}, synchronous store ${synchronous}`, async (t) => {
      const [simulation, storage] = [new Simulation(t), minimalStorage({ synchronous })];
      const master = await simulation.open({ storage: memory() });
      for (let index = 0; index < 200; index++) master.set(`key:${index}`, noise(index, 5000));
      master.set("score", 100);
      const replica = await simulation.open({ storage });
      const deliver = connectReplica(replica, master);
      const has = (field) => replica.call("INFO", "replication").includes(field);
      const ready = situation === "synchronizing" ? "master_sync_in_progress:1" : "master_link_status:up";
      await simulation.until(ready, () => has(ready), deliver);
      if (situation === "disconnected") replica.call("CLIENT", "KILL", "TYPE", "master");

      const wiped = (situation === "the master" ? master : replica).wipe();
      if (situation !== "the master") assert.throws(() => replica.get("score"), { code: "LOADING" });
      const score = String(master.incr("score"));
      const isLevel = () => has("master_link_status:up") && replica.get("score") === score;
      await simulation.until("the replica catches up", isLevel, deliver);
      await simulation.finish("wipe()", wiped);
      assert.deepEqual(contents(replica), contents(master));
      await simulation.close(replica);
      assert.deepEqual(contents(await simulation.open({ storage })), contents(master));
    });
  }
}
