// @ts-check
// What an operator relies on in replication, cluster and Sentinel. With CACHELET_REFERENCE=1, the same tests run on Redis.
// needs: redis-server
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { node } from "../cluster/nodes.mjs";
import { folder, Link } from "../clients/_redis.mjs";
import { follow, served, standing, until } from "./servers.mjs";
import { caughtUp, SCENARIOS, syncs } from "./resync-scenarios.mjs";
import { startSentinel } from "../sentinel/groups.mjs";
import { freePort } from "../clients/_server.mjs";

const { redis, cachelet, servers } = served();
const kind = process.env.CACHELET_REFERENCE ? "redis" : "cachelet";
const start = { redis, cachelet }[kind];
// Each server directory registers an exit listener.
process.setMaxListeners(0);

const pidOf = async (/** @type {any} */ server) =>
  Number(/process_id:(\d+)/.exec(await server.call("INFO", "server"))?.[1]);

/** Starts a master and its replica. */
async function pair(/** @type {typeof start} */ startMaster, /** @type {unknown[]} */ ...replicaOptions) {
  const [master, replica] = await Promise.all([startMaster(), start(...replicaOptions)]);
  await follow(replica, master);
  await master.call("PUBLISH", "channel", "starts the stream");
  await caughtUp(master, replica);
  return [master, replica];
}

describe(`${kind} in operation`, { concurrency: true }, () => {
  test("CLIENT KILL closes the link to the master, which resumes with a partial synchronization", async () => {
    const [master, replica] = await pair(redis);
    const filters = [["TYPE", "master"], ["ADDR", `127.0.0.1:${master.port}`], [`127.0.0.1:${master.port}`]];
    for (const [at, filter] of filters.entries()) {
      assert.equal(await replica.call("CLIENT", "KILL", ...filter), filter.length === 1 ? "OK" : "1");
      await master.call("INCR", "n");
      await caughtUp(master, replica);
      assert.deepEqual(await syncs(master), { full: 1, partial: at + 1 });
    }
    assert.equal(await replica.call("CLIENT", "KILL", "USER", "default"), "0");
  });

  test("a writable replica expires its own keys, and leaves the others to its master", async () => {
    const [master, replica] = await pair(start, "--replica-read-only", "no");
    for (const server of [master, replica]) await server.call("DEBUG", "SET-ACTIVE-EXPIRE", 0);
    await master.call("PFADD", "visitors", "a", "b");
    await master.call("PEXPIRE", "visitors", 50);
    await replica.call("RPUSH", "list", "old");
    await replica.call("PEXPIRE", "list", 1);
    await replica.call("SET", "n", 5, "PX", 1);
    assert.equal(await master.call("WAIT", 1, 0), "1");
    await until("the keys have expired", async () => (await replica.call("EXISTS", "visitors", "list", "n")) === "0");
    assert.equal(await replica.call("PFCOUNT", "visitors"), "0");
    assert.equal(await replica.call("PFCOUNT", "visitors", "other"), "0");
    assert.equal(await replica.call("INCR", "n"), "1");
    assert.equal(await replica.call("RPUSH", "list", "new"), "1");
    assert.equal(await replica.call("TTL", "n"), "-1");

    await replica.call("SET", "kept", 1, "PX", 60_000);
    await replica.call("MULTI");
    for (let i = 0; i < 100; i++) await replica.call("SET", `brief:${i}`, 1, "PX", 1);
    await replica.call("PERSIST", "brief:0");
    await replica.call("EXEC");
    await replica.call("DEBUG", "SET-ACTIVE-EXPIRE", 1);
    await until("only its own expired keys are gone", async () => (await replica.call("DBSIZE")) === "5");
    assert.equal(await replica.call("EXISTS", "n", "list", "kept", "brief:0"), "4");

    for (const flush of ["FLUSHALL", "FLUSHALL", "FLUSHDB"]) {
      await replica.call("SET", "local", 1);
      await master.call(flush);
      await until(`${flush} is replicated`, async () => (await replica.call("DBSIZE")) === "0");
    }
  });

  test("WAITAOF counts a full synchronization under appendfsync no, and no write after it", async () => {
    const options = ["--dir", folder(), "--appendonly", "yes", "--appendfsync", "no"];
    const [master, replica] = await Promise.all([redis("--repl-ping-replica-period", 1), start(...options)]);
    // A first replica makes the master count its offset.
    await follow(await redis(), master);
    await master.call("SET", "a", 1);
    await follow(replica, master);
    const other = await Link.open(master.port);
    await other.call("SET", "b", 1);
    assert.equal(await master.call("WAITAOF", 0, 1, 30_000), "0,1");
    await other.call("SET", "b", 2);
    assert.equal(await other.call("WAIT", 2, 0), 2);
    assert.deepEqual(await other.call("WAITAOF", 0, 1, 50), [0, 0]);

    await replica.call("CONFIG", "SET", "appendfsync", "everysec");
    let isCounted = false;
    const writes = until("WAITAOF returns", async () => (await other.call("INCR", "n")) && isCounted, {
      intervalMs: 5,
    });
    await master.call("SET", "a", 2);
    const counted = await master.call("WAITAOF", 0, 1, 30_000);
    isCounted = true;
    await writes;
    other.close();
    assert.equal(counted, "0,1", "later writes do not delay the acknowledgement");
  });

  test("replication settings apply at once, and a shutdown waits for a lagging replica", async () => {
    const master = await start("--repl-ping-replica-period", 3600, "--shutdown-timeout", 3600);
    const replica = await redis();
    await follow(replica, master);
    await master.call("CONFIG", "SET", "repl-ping-replica-period", 1);
    await until("a heartbeat arrives", async () => (await standing(replica)).slave_repl_offset !== "0");
    await master.call("CONFIG", "SET", "min-replicas-to-write", 2, "min-replicas-max-lag", 0);
    assert.equal(await master.call("SET", "a", 1), "OK");

    const pid = await pidOf(replica);
    const remaining = async () => /shutdown_in_milliseconds:(\d+)/.exec(await master.call("INFO", "server"))?.[1];
    const admin = await Link.open(master.port);
    process.kill(pid, "SIGSTOP");
    await master.call("SET", "a", 2);
    assert.equal(await remaining(), undefined);
    // Redis 7.4.7 crashes if the client of an aborted SHUTDOWN sends another command.
    const replies = Promise.all([admin.ask("SHUTDOWN"), kind === "redis" ? "PONG" : admin.ask("PING")]);
    assert.ok(Number(await until("the shutdown waits", remaining)) <= 3_600_000);
    assert.match(await master.call("INFO", "clients"), /blocked_clients:1\r/);
    assert.equal(await master.call("SHUTDOWN", "ABORT"), "OK");
    const [refusal, pong] = await replies;
    assert.deepEqual([refusal.message, pong], ["ERR Errors trying to SHUTDOWN. Check logs.", "PONG"]);
    assert.equal(await remaining(), undefined);

    await master.call("SET", "a", 3);
    admin.close();
    const closed = assert.rejects((await Link.open(master.port)).ask("SHUTDOWN"), /closed/);
    await until("the shutdown waits", remaining);
    process.kill(pid, "SIGCONT");
    await closed;
    assert.equal(await replica.call("GET", "a"), "3");
  });

  test("a master that restarts twice without a write needs no full synchronization", async () => {
    assert.deepEqual(await SCENARIOS["snapshot, two clean restarts"](start), { full: 0, partial: 1 });
  });

  test("CLUSTER SLOTS lists a replica only while it has its master's data, and bus links are limited", async () => {
    const quiet = ["--repl-ping-replica-period", 1];
    const [first, second, replica] = await Promise.all([
      node(start, folder(), ...quiet),
      node(redis, folder(), ...quiet),
      node(start, folder(), "--cluster-allow-replica-migration", "no"),
    ]);
    await first.call("CLUSTER", "ADDSLOTSRANGE", 0, 9999);
    await second.call("CLUSTER", "ADDSLOTSRANGE", 10000, 16383);
    for (const master of [first, second]) {
      const [, bus] = (await master.call("CONFIG", "GET", "cluster-port")).split(",");
      await replica.call("CLUSTER", "MEET", "127.0.0.1", master.port, bus);
    }
    const lists = async (/** @type {any} */ server) => (await server.call("CLUSTER", "SLOTS")).includes(replica.id);
    // Redis keeps advertising a replica that moves to another shard.
    for (const master of kind === "redis" ? [first] : [first, second]) {
      await replica.call("CONFIG", "SET", "masterauth", "wrong");
      await until("the master is known", () => replica.call("CLUSTER", "REPLICATE", master.id).catch(() => false));
      await until("the role is known", async () => (await master.call("CLUSTER", "REPLICAS", master.id)) !== "");
      assert.equal(await lists(replica), false);
      await until("the master does not list it", async () => !(await lists(master)));
      await replica.call("CONFIG", "SET", "masterauth", "");
      await until("both list it", async () => (await lists(master)) && (await lists(replica)));
    }
    assert.equal(await replica.call("CLIENT", "KILL", "TYPE", "master"), "1", "the bus links are not masters");

    await first.call("CONFIG", "SET", "cluster-link-sendbuf-limit", "1mb");
    process.kill(await pidOf(second), "SIGSTOP");
    await until("the link to a stalled node is closed", async () => {
      await first.call("PUBLISH", "channel", "x".repeat(500_000));
      return /links_buffer_limit_exceeded:[1-9]/.test(await first.call("CLUSTER", "INFO"));
    });
  });

  test("Sentinel hides unannounced replicas, counts disconnected peers and notices a refused password", async () => {
    const [master, replica] = await pair(redis, "--replica-announced", "no");
    const locked = await redis();
    await locked.call("CONFIG", "SET", "requirepass", "right");
    const sentinel = await startSentinel(kind, [
      `monitor mymaster 127.0.0.1 ${master.port} 2`,
      "down-after-milliseconds mymaster 600000",
      // The master has no password, so AUTH fails but SUBSCRIBE succeeds.
      "auth-pass mymaster unnecessary",
      `known-sentinel mymaster 127.0.0.1 ${await freePort()} ${"a".repeat(40)}`,
      `monitor locked 127.0.0.1 ${locked.port} 2`,
      "down-after-milliseconds locked 600000",
      "auth-pass locked wrong",
    ]);
    servers.push(sentinel);
    const flags = async (/** @type {string} */ name) => (await sentinel.call("SENTINEL", "MASTER", name))[9];
    await until("it has found the replica", async () => (await sentinel.master())["num-slaves"] === "1");
    await until("the replica is hidden", async () => (await sentinel.replicas()).length === 0);
    assert.equal((await standing(replica)).replica_announced, "0");
    assert.match(await sentinel.call("SENTINEL", "CKQUORUM", "mymaster"), /^OK 2 usable/);
    assert.equal(await flags("mymaster"), "master");
    await until("the password is refused", async () => (await flags("locked")) === "master,disconnected");
    await sentinel.call("SENTINEL", "SET", "locked", "auth-pass", "right");
    await until("it has subscribed", async () => (await locked.call("PUBSUB", "CHANNELS")) === "__sentinel__:hello");
    assert.equal(await flags("locked"), "master");
  });
});
