// Replication: the full synchronization of a million keys for each pair of server kinds, how long it delays the
// master's other clients, and the CPU time that a replica costs its master.
import { Raw } from "../clients/_server.mjs";
import { median, ratio, table } from "./measure.mjs";
import { haveRedis, redisBenchmarkCommand, startCachelet, startRedis } from "./peers.mjs";
import { sleep } from "../support/wait.mjs";

const KEYS = 1_000_000;
const ROUNDS = 5;
const REQUESTS = 300_000;

const role = async (link) =>
  Object.fromEntries((await link.call("INFO", "replication")).split("\r\n").map((line) => line.split(":")));

async function fill(server) {
  const link = await Raw.open(server.port);
  const calls = [];
  for (let key = 0; key < KEYS; key += 100)
    calls.push(
      link.call("MSET", ...Array.from({ length: 100 }, (_, i) => [`key:${key + i}`, `value:${key + i}`]).flat()),
    );
  await Promise.all(calls);
  return link;
}

/**
 * Connects a replica. Returns the duration of the full synchronization, and the slowest PING of the master during it.
 */
async function synchronise(master, replica) {
  const [asked, pinged] = [await Raw.open(replica.port), await Raw.open(master.port)];
  const begun = performance.now();
  let [longest, isDone] = [0, false];
  const pings = (async () => {
    while (!isDone) {
      const sent = performance.now();
      await pinged.call("PING");
      longest = Math.max(longest, performance.now() - sent);
      await sleep(1);
    }
  })();
  await asked.call("REPLICAOF", "127.0.0.1", master.port);
  while ((await role(asked)).master_link_status !== "up") await sleep(20);
  const took = performance.now() - begun;
  isDone = true;
  await pings;
  await Promise.all([asked.close(), pinged.close()]);
  return { took, longest };
}

const kinds = { "redis-server": startRedis, Cachelet: startCachelet };

export async function run() {
  if (!haveRedis()) {
    console.log("redis-server and redis-benchmark are not here: skipped");
    return {};
  }
  const results = {};
  const rows = [["first synchronisation of 1,000,000 keys", "ms", "longest PING at the master, ms"]];
  for (const [kind, start] of Object.entries(kinds)) {
    const master = await start();
    const link = await fill(master);
    if (kind === "redis-server") await link.call("CONFIG", "SET", "repl-diskless-sync-delay", 0);
    for (const [other, startOther] of Object.entries(kinds)) {
      const replica = await startOther();
      const { took, longest } = await synchronise(master, replica);
      results[`${other} behind ${kind}`] = { took, longest };
      rows.push([`${other} behind ${kind}`, took.toFixed(0), longest.toFixed(1)]);
      replica.stop();
    }
    await link.close();
    master.stop();
  }
  table(rows);

  const costs = [["processor time of SETs, P=16, with a replica to without", "ratio"]];
  for (const [kind, start] of Object.entries(kinds)) {
    const [alone, followed, replica] = [await start(), await start(), await startRedis()];
    await synchronise(followed, replica);
    const spent = { alone: [], followed: [] };
    for (let round = 0; round <= ROUNDS; round++) {
      for (const [name, server] of Object.entries({ alone, followed })) {
        const before = server.processorTime();
        redisBenchmarkCommand(server.port, {
          command: ["SET", "key:__rand_int__", "value"],
          pipeline: 16,
          requests: REQUESTS,
          keys: 10_000,
        });
        if (round > 0) spent[name].push(server.processorTime() - before);
      }
    }
    results[`replica of ${kind}`] = spent;
    costs.push([kind, ratio(median(spent.followed), median(spent.alone))]);
    for (const server of [alone, followed, replica]) server.stop();
  }
  table(costs);
  return results;
}
