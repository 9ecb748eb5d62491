// The client's methods for CLUSTER subcommands, on real nodes.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "cachelet/remote";
import { folder } from "../clients/_redis.mjs";
import { freePort, startServer } from "../clients/_server.mjs";
import { until } from "../support/wait.mjs";

const HOST = "127.0.0.1";

/** Starts a server, and returns a client for each of its workers. */
async function start(t, options) {
  const server = await startServer(options);
  const ports = Array.from({ length: options.workers ?? 1 }, (_, at) => server.port + at);
  const clients = [];
  t.after(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await server.stop("SIGKILL");
  });
  for (const port of ports) clients.push(await connect(`redis://${HOST}:${port}`, { cacheSize: 0 }));
  return { port: server.port, clients };
}

async function startNode(t, ...flags) {
  const bus = await freePort();
  const { port, clients } = await start(t, {
    args: ["--cluster-enabled", "yes", "--cluster-port", String(bus), ...flags],
  });
  return { port, bus, client: clients[0], id: await clients[0].clusterMyid() };
}

const serving = (...clients) =>
  Promise.all(clients.map((client) => until(async () => (await client.clusterInfo()).includes("cluster_state:ok"))));

const rangesOf = async (client) => (await client.clusterSlots()).map(([from, to, [, port]]) => [from, to, port]);

test("a node's slots and epoch are set, flushed and reset", async (t) => {
  const { client, port, id } = await startNode(t);
  await client.clusterSetConfigEpoch(5);
  assert.equal(await client.clusterBumpepoch(), "STILL 5");
  await client.clusterAddslots(0, 1);
  await client.clusterAddslotsrange(2, 9);
  await client.clusterDelslots(0);
  await client.clusterDelslotsrange([{ startSlot: 8, endSlot: 9 }]);
  assert.deepEqual(await rangesOf(client), [[1, 7, port]]);
  await client.clusterFlushslots();
  assert.deepEqual(await rangesOf(client), []);
  await client.clusterReset({ hard: true });
  assert.notEqual(await client.clusterMyid(), id);
});

test("two nodes meet, move slots, and record each other in --cluster-config-file", async (t) => {
  const dir = folder();
  const first = await startNode(t);
  const second = await startNode(t, "--dir", dir, "--cluster-config-file", "other.conf");
  const { client } = first;
  await client.clusterAddslotsrange([{ startSlot: 0, endSlot: 16383 }]);
  await client.clusterMeet(HOST, second.port, second.bus);
  await until(async () => (await client.clusterNodes()).includes(second.id));
  await serving(client, second.client);
  assert.equal((await client.clusterShards()).length, 2);
  assert.notEqual((await client.clusterLinks()).length, 0);
  assert.match(await client.clusterMyshardid(), /^[\da-f]{40}$/);

  const isMigrating = async () => (await client.clusterNodes()).includes(`[0->-${second.id}]`);
  await client.clusterSetslot(0, { migrating: second.id });
  assert.equal(await isMigrating(), true);
  await client.clusterSetslot(0, { stable: true });
  assert.equal(await isMigrating(), false);

  await client.clusterMigrateslots("SLOTSRANGE", 0, 99, "NODE", second.id);
  await until(async () => (await rangesOf(client)).length === 2);
  assert.deepEqual(await rangesOf(client), [
    [0, 99, second.port],
    [100, 16383, first.port],
  ]);
  assert.equal((await client.clusterGetslotmigrations()).length, 1);
  await assert.rejects(second.client.clusterReplicate(first.id), { code: "ERR" });

  assert.equal(await second.client.asking(), "OK");
  assert.equal(await second.client.clusterSaveconfig(), "OK");
  assert.ok(readFileSync(join(dir, "other.conf"), "utf8").includes(first.id));
  assert.equal(await second.client.clusterForget(first.id), "OK");
});

test("a replica serves reads after readonly(), and takes over with clusterFailover()", async (t) => {
  const { clients } = await start(t, { workers: 2, args: ["--cluster-replicas", "1"] });
  const [master, replica] = clients;
  await serving(master, replica);
  await master.set("a", 1);
  await replica.readonly();
  await until(async () => (await replica.get("a").catch(() => null)) === "1");
  await replica.readwrite();
  await assert.rejects(replica.get("a"), { code: "MOVED" });

  const slot = await master.clusterKeyslot("a");
  assert.equal(slot, 15495);
  assert.equal(await master.clusterCountkeysinslot(slot), 1);
  assert.deepEqual(await master.clusterGetkeysinslot(slot, 9), ["a"]);

  const id = await master.clusterMyid();
  assert.equal((await replica.clusterReplicas(id)).length, 1);
  assert.equal((await replica.clusterSlaves(id)).length, 1);
  assert.equal(await replica.clusterCountFailureReports(id), 0);
  assert.equal(await replica.clusterFailover({ takeover: true }), "OK");
  assert.equal((await replica.role())[0], "master");
});
