// @ts-check
// Restarts and promotions, each of which ends by counting the full and partial synchronizations that it caused.
import assert from "node:assert/strict";
import { folder } from "../clients/_redis.mjs";
import { follow, settled, standing, until } from "./servers.mjs";

/** @typedef {(...options: unknown[]) => Promise<any>} Start */
/** @typedef {{ full: number, partial: number }} Syncs */

/** A heartbeat at the wrong moment would put an old master ahead of its successor. */
export const QUIET = ["--repl-ping-replica-period", 3600];

const STORAGE = {
  snapshot: ["--appendonly", "no", "--save", "3600 1"],
  log: ["--appendonly", "yes", "--appendfsync", "always"],
};

/** @returns {Promise<Syncs>} */
export async function syncs(/** @type {any[]} */ ...servers) {
  const stats = (await Promise.all(servers.map((server) => server.call("INFO", "stats")))).join("");
  const sum = (/** @type {RegExp} */ field) => [...stats.matchAll(field)].reduce((all, [, n]) => all + Number(n), 0);
  return { full: sum(/sync_full:(\d+)/g), partial: sum(/sync_partial_ok:(\d+)/g) };
}

/** Waits until every replica is connected, and has the master's replication ID, offset and data. */
export async function caughtUp(/** @type {any} */ master, /** @type {any[]} */ ...replicas) {
  await until("the replicas have caught up", async () => {
    const [own, ...others] = await Promise.all([master, ...replicas].map(standing));
    const same = ["master_replid", "master_repl_offset"];
    return others.every(
      (other) => other.master_link_status === "up" && same.every((name) => other[name] === own[name]),
    );
  });
  await settled(master, ...replicas);
}

/**
 * Restarts a master that has one replica.
 * @param {Start} start
 * @param {keyof STORAGE} storage
 * @param {"SIGTERM" | "SIGKILL"} signal
 * @param {string[][]} commands what the master runs before it stops, after a first write that is replicated
 */
async function restartMaster(start, storage, signal, commands, times = 1) {
  const options = ["--dir", folder(), ...STORAGE[storage], ...QUIET];
  let [master, replica] = await Promise.all([start(...options), start(...QUIET)]);
  await follow(replica, master);
  await until("SAVE is possible", async () =>
    /rdb_bgsave_in_progress:0/.test(await master.call("INFO", "persistence")),
  );
  for (const command of [["SET", "a", "1"], ...commands]) await master.call(...command);
  await caughtUp(master, replica);
  for (let round = 0; round < times; round++) {
    await master.stop(signal);
    const hasExpired = async () => (await replica.call("EXISTS", "brief")) === "0";
    await until("the key has expired", hasExpired);
    master = await start(...options);
    await follow(replica, master);
    await master.call("PUBLISH", "channel", "moves the offset");
    await caughtUp(master, replica);
  }
  await until("no expired key is left", async () => (await replica.call("DBSIZE")) === "1", { timeoutMs: 10_000 });
  const counts = await syncs(master);
  await Promise.all([master, replica].map((server) => server.stop("SIGKILL")));
  return counts;
}

/**
 * Changes the masters in a chain 0 <- 1 <- 2 <- 3. A step such as "1:- 0:1" promotes server 1, and then makes server 0
 * its replica. The master takes a write after each step.
 * @param {Start} start
 * @param {string[]} steps
 */
async function promote(start, ...steps) {
  const servers = await Promise.all([0, 1, 2, 3].map(() => start(...QUIET)));
  for (const at of [1, 2, 3]) await follow(servers[at], servers[at - 1]);
  let master = servers[0];
  const write = async () => {
    await master.call("INCR", "n");
    await caughtUp(master, ...servers.filter((server) => server !== master));
  };
  await write();
  for (const server of servers) await server.call("CONFIG", "RESETSTAT");
  for (const step of steps) {
    for (const [at, target] of step.split(" ").map((change) => change.split(":"))) {
      const server = servers[Number(at)];
      if (target === "-") await (master = server).call("REPLICAOF", "NO", "ONE");
      else await server.call("REPLICAOF", "127.0.0.1", servers[Number(target)].port);
    }
    await write();
  }
  assert.equal(await master.call("GET", "n"), String(steps.length + 1));
  const counts = await syncs(...servers);
  await Promise.all(servers.map((server) => server.stop("SIGKILL")));
  return counts;
}

const [SAVE, WRITE, PUBLISH] = [["SAVE"], ["SET", "a", "2"], ["PUBLISH", "channel", "moves the offset"]];

/** @type {Record<string, (start: Start) => Promise<Syncs>>} */
export const SCENARIOS = {
  "snapshot, clean restart": (start) => restartMaster(start, "snapshot", "SIGTERM", []),
  "snapshot, clean restart without a write since SAVE": (start) =>
    restartMaster(start, "snapshot", "SIGTERM", [SAVE, PUBLISH]),
  "snapshot, two clean restarts": (start) => restartMaster(start, "snapshot", "SIGTERM", [], 2),
  "snapshot, a key expires during the restart": (start) =>
    restartMaster(start, "snapshot", "SIGTERM", [["SET", "brief", "1", "PX", "2000"]]),
  "snapshot, killed after SAVE": (start) => restartMaster(start, "snapshot", "SIGKILL", [SAVE]),
  "snapshot, killed after a later write": (start) => restartMaster(start, "snapshot", "SIGKILL", [SAVE, WRITE]),
  "log, clean restart": (start) => restartMaster(start, "log", "SIGTERM", []),
  "log, killed": (start) => restartMaster(start, "log", "SIGKILL", []),
  "chain, the second is promoted": (start) => promote(start, "1:- 0:1"),
  "chain, the last is promoted": (start) => promote(start, "3:- 0:3"),
  "chain, reversed": (start) => promote(start, "3:- 2:3 1:2 0:1"),
  "chain, a replica moves with its own replica": (start) => promote(start, "2:0"),
  "chain, each is promoted in turn": (start) => promote(start, "1:- 0:1", "2:- 1:2", "3:- 2:3", "0:- 3:0"),
};
