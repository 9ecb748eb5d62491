// Replication between Cachelet and real servers, in both directions, in chains and across disconnections. All servers
// must have the same data once writes stop.
// needs: redis-server, redis70-server, valkey-server
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { referenceServer } from "../../scripts/servers.mjs";
import { folder } from "../clients/_redis.mjs";
import { connected, follow, served, settled, standing, until, write, writer } from "./servers.mjs";
import { caughtUp, QUIET } from "./resync-scenarios.mjs";

const valkey = await referenceServer("valkey");
const old = await referenceServer("redis70");
const { redis, cachelet } = served();
const seed = Number(process.env.CACHELET_SEED ?? 1);

/** Two clients write in turns. */
const writeTo = (server, from, count = 1000, options) =>
  write(server, [writer(from, options), writer(from + 1, options)], count);

test("Cachelet replicates redis-server: existing data and later writes", async () => {
  const master = await redis();
  await writeTo(master, seed);
  const replica = await cachelet("--replicaof", "127.0.0.1", master.port);
  // A Redis replica is the reference, because 7.4.1 does not replicate all changes to expiring hash fields.
  const twin = await redis("--replicaof", "127.0.0.1", master.port);
  for (const one of [replica, twin]) await connected(one);
  await settled(twin, replica);
  await writeTo(master, seed + 10, 3000);
  await settled(twin, replica);
  assert.ok(Number(await master.call("DBSIZE")) > 5);
  await assert.rejects(replica.call("SET", "a", "1"), /READONLY You can't write against a read only replica\./);
  assert.equal((await standing(master)).connected_slaves, "2");
  await master.call("INCR", "n");
  assert.equal(await master.call("WAIT", 2, 0), "2");
});

test("redis-server replicates Cachelet: existing data and later writes", async () => {
  const master = await cachelet();
  await writeTo(master, seed + 20, 1000, { newer: true });
  const replica = await redis("--replicaof", "127.0.0.1", master.port);
  await connected(replica);
  await settled(master, replica);
  await writeTo(master, seed + 30, 3000, { newer: true });
  await settled(master, replica);
  await master.call("INCR", "n");
  assert.equal(await master.call("WAIT", 1, 0), "1");
});

test("values that are streamed in pieces reach redis-server, and come back from it", async () => {
  const chain = [await cachelet(), await redis(), await cachelet()];
  const script = `
    local function noise(seed, count)
      local parts = {}
      for i = 1, count do parts[i] = redis.sha1hex(seed .. i) end
      return table.concat(parts)
    end
    redis.call('SET', 'text', noise('a', 5000) .. string.rep('abc', 200000) .. noise('b', 5000))
    for i = 1, 3000 do
      local element = noise(i, i % 1000 == 0 and 5000 or i % 10) .. i
      redis.call('RPUSH', 'list', element)
      redis.call('SADD', 'set', element)
      redis.call('ZADD', 'zset', i, element)
      redis.call('HSET', 'hash', i, element)
      redis.call('XADD', 'stream', i .. '-1', 'field', element)
    end`;
  await chain[0].call("EVAL", script, 0);
  for (let at = 1; at < chain.length; at++) await follow(chain[at], chain[at - 1]);
  await settled(...chain);
  assert.equal(await chain[2].call("DBSIZE"), "6");
});

test("a chain of Cachelet and Redis servers resumes after its links are cut", async () => {
  const chain = [await redis(), await cachelet(), await redis(), await cachelet()];
  for (let at = 1; at < chain.length; at++) await follow(chain[at], chain[at - 1]);
  const writing = writeTo(chain[0], seed + 40, 1500);
  for (const server of chain.slice(0, -1)) await server.call("CLIENT", "KILL", "TYPE", "replica");
  await writing;
  for (const server of chain.slice(1)) await connected(server);
  await settled(chain[2], chain[1], chain[3]);
  const ids = await Promise.all(chain.map(async (server) => (await standing(server)).master_replid));
  assert.equal(new Set(ids).size, 1);
});

test("the old master and other replicas switch to a promoted replica without a full synchronization", async () => {
  const [old, next, other] = [await redis(...QUIET), await cachelet(), await redis()];
  for (const replica of [next, other]) await follow(replica, old);
  await writeTo(old, seed + 50, 300, { timedFields: false });
  // Equal data is not enough: the last commands may have changed nothing.
  await caughtUp(old, next, other);
  await next.call("REPLICAOF", "NO", "ONE");
  await write(next, writer(seed + 60), 300);
  // The old master goes last. It disconnects its replicas, and one that reconnected to it could lose its position.
  for (const replica of [other, old]) await follow(replica, next);
  await settled(next, old, other);
  assert.match(await next.call("INFO", "stats"), /sync_full:0\r\nsync_partial_ok:2\r\n/);
  assert.match(await next.call("ROLE"), /^master/);
});

test("a paused replica catches up", async () => {
  const [master, replica] = [await cachelet(), await redis()];
  await follow(replica, master);
  const pid = Number(/process_id:(\d+)/.exec(await replica.call("INFO", "server"))[1]);
  process.kill(pid, "SIGSTOP");
  await writeTo(master, seed + 70, 500);
  await master.call("INCR", "n");
  assert.equal(await master.call("WAIT", 1, 50), "0");
  process.kill(pid, "SIGCONT");
  await settled(master, replica);
  await until("the replica says that it has all", async () => (await master.call("WAIT", 1, 100)) === "1");
});

test("a killed replica resumes from its log without a full synchronization", async () => {
  const master = await redis();
  const options = [
    "--dir",
    folder(),
    "--storage",
    "data",
    "--appendonly",
    "yes",
    "--replicaof",
    "127.0.0.1",
    master.port,
  ];
  const before = await cachelet(...options);
  await connected(before);
  await writeTo(master, seed + 80, 500, { timedFields: false });
  await settled(master, before);
  // The log is written at least once a second.
  await until("the log is durable", async () =>
    /aof_pending_bio_fsync:0/.test(await before.call("INFO", "persistence")),
  );
  await before.stop("SIGKILL");
  await writeTo(master, seed + 90, 300, { timedFields: false });
  const again = await cachelet(...options);
  await connected(again);
  await settled(master, again);
  assert.match(await master.call("INFO", "stats"), /sync_full:1\r\nsync_partial_ok:1\r\n/);
});

test("a replica without a log resumes from its last snapshot", async () => {
  const master = await redis();
  const options = [
    "--dir",
    folder(),
    "--storage",
    "data",
    "--appendonly",
    "no",
    "--save",
    "3600 1",
    "--replicaof",
    "127.0.0.1",
    master.port,
  ];
  const before = await cachelet(...options);
  await connected(before);
  await writeTo(master, seed + 160, 500, { timedFields: false });
  await settled(master, before);
  await before.stop();
  await writeTo(master, seed + 170, 300, { timedFields: false });
  const again = await cachelet(...options);
  await connected(again);
  await settled(master, again);
  assert.match(await master.call("INFO", "stats"), /sync_full:1\r\nsync_partial_ok:1\r\n/);
});

test("replicas resume with a master that restarts from its snapshot", async () => {
  const options = ["--dir", folder(), "--storage", "data", "--appendonly", "no", "--save", "3600 1"];
  const before = await cachelet(...options);
  const replica = await redis();
  await follow(replica, before);
  await writeTo(before, seed + 180, 300, { timedFields: false });
  await before.stop();
  const again = await cachelet(...options);
  await follow(replica, again);
  await write(again, writer(seed + 190, { timedFields: false }), 200);
  await settled(again, replica);
  assert.match(await again.call("INFO", "stats"), /sync_full:0\r\nsync_partial_ok:1\r\n/);
});

test("SYNC sends a length-prefixed snapshot that redis-server loads, despite concurrent writes", async () => {
  const master = await cachelet();
  await writeTo(master, seed + 200, 2000, { timedFields: false });
  await master.call("DEBUG", "POPULATE", 50_000, "key", 40);
  const digest = await master.call("DEBUG", "DIGEST");
  const socket = connect(master.port, "127.0.0.1");
  let bytes = Buffer.alloc(0);
  socket.on("data", (more) => (bytes = Buffer.concat([bytes, more])));
  socket.write("SYNC\r\n");
  const size = await until("the length is there", () => /^\n+\$(\d+)\r\n/.exec(bytes.toString("latin1", 0, 10_000)));
  // The snapshot must show the data at the time of the SYNC.
  for (let at = 0; at < 500; at++) await master.call("SET", `key:${at * 97}`, "changed");
  const end = size[0].length + Number(size[1]);
  await until("the stream follows", () => bytes.includes("key:48403", end));
  socket.destroy();
  const dir = folder();
  writeFileSync(join(dir, "dump.rdb"), bytes.subarray(size[0].length, end));
  const reader = await redis("--dir", dir);
  assert.equal(await reader.call("DEBUG", "DIGEST"), digest);
});

test("FAILOVER swaps the roles of a master and its replica", async () => {
  const [master, replica] = [await cachelet(), await redis()];
  await follow(replica, master);
  await writeTo(master, seed + 100, 200);
  await master.call("FAILOVER", "TO", "127.0.0.1", replica.port, "TIMEOUT", 50_000);
  await until(
    "the parts are changed",
    async () => (await standing(replica)).role === "master" && (await standing(master)).master_link_status === "up",
  );
  await write(replica, writer(seed + 110, { timedFields: false }), 200);
  await settled(replica, master);
  await replica.call("FAILOVER");
  await until(
    "the parts are changed back",
    async () => (await standing(master)).role === "master" && (await standing(replica)).master_link_status === "up",
  );
  await write(master, writer(seed + 120), 200);
  await settled(master, replica);
});

test("after the master is killed, the replica with the highest offset has every write that WAIT 1 acknowledged", async () => {
  const [master, ...replicas] = [await cachelet(), await cachelet(), await redis()];
  for (const replica of replicas) await follow(replica, master);
  let acknowledged = 0;
  const count = async () => {
    for (;;) {
      const number = Number(await master.call("INCR", "n"));
      if ((await master.call("WAIT", 1, 1000)) !== "0") acknowledged = number;
    }
  };
  // The loop ends when its connection closes.
  void count().catch(() => {});
  await until("writes are acknowledged", () => acknowledged > 100);
  await master.stop("SIGKILL");
  const offsets = await Promise.all(
    replicas.map(async (replica) => Number((await standing(replica)).slave_repl_offset)),
  );
  const heir = replicas[offsets.indexOf(Math.max(...offsets))];
  await heir.call("REPLICAOF", "NO", "ONE");
  assert.ok(Number(await heir.call("INCR", "n")) > acknowledged);
});

test("Valkey works as a replica and as a master", async () => {
  const { redis: other } = served(valkey);
  const chain = [await cachelet(), await other(), await cachelet()];
  for (let at = 1; at < chain.length; at++) await follow(chain[at], chain[at - 1]);
  await writeTo(chain[0], seed + 130, 1000, { timedFields: false, plainNumbers: true });
  await settled(...chain);
});

test("redis-server 7.0 works as a replica and as a master", async () => {
  const { redis: older } = served(old);
  // Redis 7.0 formats scores differently in its digest, so only the ends of a chain are compared. The last server loads
  // the middle one's snapshot.
  for (const [first, middle, last] of [
    [await cachelet(), await older(), await cachelet()],
    [await older(), await cachelet(), await older()],
  ]) {
    await writeTo(first, seed + 140, 300, { timedFields: false });
    await follow(middle, first);
    await follow(last, middle);
    await writeTo(first, seed + 150, 500, { timedFields: false });
    await settled(first, last);
  }
});
