// Groups of Cachelet and Redis sentinels fail over masters of both kinds, while three client libraries keep writing.
// needs: python, redis-server
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, afterEach } from "node:test";
import { Redis } from "ioredis";
import { createSentinel } from "redis";
import { cableTo } from "./cuttable-proxy.mjs";
import { pythonWith, redisPy } from "../support/python.mjs";
import { folder, Link } from "../clients/_redis.mjs";
import { connected, follow, served, standing } from "../replication/servers.mjs";
import { Raw, root } from "../clients/_server.mjs";
import { startGroup, startSentinel, switched, until } from "./groups.mjs";
import { sleep } from "../support/wait.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/killed: three cachelet/i, /partitioned master/);

const { redis, cachelet } = served();
const running = [];
// Sentinels must stop, because later tests may reuse the ports of their masters.
afterEach(() => Promise.all(running.splice(0).map((one) => one.stop())));

const group = async (...args) => {
  const sentinels = await startGroup(...args);
  running.push(...sentinels);
  return sentinels;
};

/** Returns INFO replication, or "" on failure. It uses a new connection, because a role change disconnects clients. */
async function roleOf(port, password) {
  const link = await Link.open(port).catch(() => undefined);
  try {
    if (password) await link?.call("AUTH", password);
    return Buffer.from((await link?.call("INFO", "replication")) ?? "").toString();
  } catch {
    return "";
  } finally {
    link?.close();
  }
}

/** Starts clients that each increment a counter until they are stopped. `counts` has their latest values. */
function writers(ports) {
  const counts = { ioredis: 0, "node-redis": 0, "redis-py": 0 };
  const sentinels = ports.map((port) => ({ host: "127.0.0.1", port }));
  let isOver = false;
  const write = async (name, incr) => {
    while (!isOver) {
      // Writes fail while there is no master, and are retried.
      counts[name] = Number(await incr().catch(() => counts[name]));
      await sleep(50);
    }
  };
  const io = new Redis({ sentinels, name: "mymaster", maxRetriesPerRequest: 3 });
  io.on("error", () => {});
  const node = createSentinel({ name: "mymaster", sentinelRootNodes: sentinels });
  node.on("error", () => {});
  const { python, env } = pythonWith(redisPy);
  const child = spawn(python, [`${root}tests/sentinel/sentinel_writer.py`, ...ports.map(String)], {
    env,
    stdio: ["ignore", "pipe", "inherit"],
  });
  child.stdout.setEncoding("utf8").on("data", (text) => (counts["redis-py"] = Number(text.trim().split("\n").at(-1))));
  void write("ioredis", () => io.incr("ioredis"));
  void node.connect().then(
    () => write("node-redis", () => node.incr("node-redis")),
    () => {},
  );
  return {
    counts,
    /** Waits until every client has made more writes. */
    goOn: async () => {
      const before = { ...counts };
      for (const name of Object.keys(counts))
        await until(`${name} goes on writing`, () => counts[name] >= before[name] + 3);
    },
    stop: () => {
      isOver = true;
      child.kill("SIGKILL");
      io.disconnect();
      node.destroy();
    },
  };
}

for (const [kind, startMaster] of [
  ["cachelet", redis],
  ["redis", cachelet],
]) {
  test(`ioredis, node-redis and redis-py keep writing when the master is killed: three ${kind} sentinels`, async () => {
    const master = await startMaster();
    for (const replica of [await startMaster(), await cachelet()]) await follow(replica, master);
    const sentinels = await group([kind, kind, kind], master, { replicas: 2 });
    const clients = writers(sentinels.map(({ port }) => port));
    try {
      await clients.goOn();
      await master.stop("SIGKILL");
      const port = await switched(sentinels, master.port);
      await clients.goOn();
      assert.match(await roleOf(port), /role:master/);
    } finally {
      clients.stop();
    }
  });
}

test("one Cachelet and two Redis sentinels replace a paused master, which returns as a replica", async () => {
  const secret = ["--requirepass", "secret", "--masterauth", "secret"];
  const login = async (server) => Object.assign(server, { in: await server.call("AUTH", "secret") });
  const master = await login(await cachelet(...secret));
  const replica = await login(await cachelet(...secret));
  await follow(replica, master);
  const sentinels = await group(["cachelet", "redis", "redis"], master, {
    replicas: 1,
    lines: ["auth-pass mymaster secret"],
  });
  process.kill(master.pid, "SIGSTOP");
  assert.equal(await switched(sentinels, master.port), replica.port);
  await until("it is the master", async () => (await roleOf(replica.port, "secret")).includes("role:master"));
  process.kill(master.pid, "SIGCONT");
  await until("the old master follows", async () => {
    const info = await roleOf(master.port, "secret");
    return (
      info.includes("role:slave") &&
      info.includes(`master_port:${replica.port}`) &&
      info.includes("master_link_status:up")
    );
  });
});

test("a partitioned master is replaced, returns as a replica and drops its own writes, and its clients move", async () => {
  const [master, replica] = [await cachelet(), await cachelet()];
  const cable = await cableTo(master.port);
  running.push(cable);
  await master.call("CONFIG", "SET", "replica-announce-port", cable.port);
  await master.call("SET", "order", "shared");
  await follow(replica, cable);
  const sentinels = await group(["cachelet", "cachelet", "redis"], cable, { replicas: 1 });
  const clients = writers(sentinels.map(({ port }) => port));
  running.push(clients);
  await clients.goOn();
  cable.cut();
  assert.equal(await switched(sentinels, cable.port), replica.port);
  assert.equal(await master.call("SET", "order", "alone"), "OK");
  cable.mend();
  await until("the old master follows", async () =>
    (await roleOf(master.port)).includes(`master_port:${replica.port}\r\nmaster_link_status:up`),
  );
  await clients.goOn();
  const reader = new Redis(master.port, "127.0.0.1");
  assert.equal(await reader.get("order").finally(() => reader.disconnect()), "shared");
});

test("a sentinel's state survives a restart, and there is no failover without a majority", async () => {
  const master = await redis();
  const replica = await redis();
  await follow(replica, master);
  const sentinels = await group(["cachelet", "cachelet", "redis"], master, {
    replicas: 1,
    quorum: 1,
    lines: ["failover-timeout mymaster 1000"],
  });
  const [last, ...others] = sentinels;
  const id = await last.call("SENTINEL", "MYID");
  await last.stop();
  for (const other of others) await other.stop();
  await last.restart();
  assert.equal(await last.call("SENTINEL", "MYID"), id);
  assert.equal((await last.master())["num-other-sentinels"], "2");
  await until("the replica is known", async () => (await last.replicas())[0]?.["master-link-status"] === "ok");
  await master.stop("SIGKILL");
  await until("it tried", () => last.output().includes("+try-failover"));
  await until("it was not elected", () => last.output().includes("-failover-abort-not-elected"));
  assert.equal(await last.address(), master.port);
  assert.equal((await standing(replica)).role, "slave");
  assert.match(
    await last.call("SENTINEL", "CKQUORUM", "mymaster").catch(String),
    /NOQUORUM 1 usable Sentinels\. Not enough available Sentinels to reach the majority/,
  );
});

for (const kind of ["cachelet", "redis"]) {
  test(`a ${kind} sentinel runs notification and reconfiguration scripts, and publishes their failures`, async () => {
    const [master, replica, dir] = [await redis(), await cachelet(), folder()];
    await follow(replica, master);
    const at = (name) => join(dir, name);
    // A script that exits with 1 is retried.
    writeFileSync(at("notify"), `#!/bin/sh\necho "$@" >> ${at("events")}\ntest "$1" != +switch-master || exit 3\n`, {
      mode: 0o755,
    });
    writeFileSync(
      at("reconfigure"),
      `#!/bin/sh\necho "$@" >> ${at("masters")}\ntest -e ${at("again")} || { touch ${at("again")}; exit 1; }\n`,
      { mode: 0o755 },
    );
    const scripts = [
      `notification-script mymaster ${at("notify")}`,
      `client-reconfig-script mymaster ${at("reconfigure")}`,
    ];
    const [sentinel] = await group([kind], master, { replicas: 1, lines: scripts });
    await sentinel.call("SENTINEL", "DEBUG", "script-retry-delay", 100);
    const listener = await Raw.open(sentinel.port);
    await listener.call("SUBSCRIBE", "-script-error");
    await sentinel.call("SENTINEL", "FAILOVER", "mymaster");
    const lines = (name) => (existsSync(at(name)) ? readFileSync(at(name), "utf8").split("\n") : []);
    const moved = `127.0.0.1 ${master.port} 127.0.0.1 ${replica.port}`;
    await until(
      "the new master is told, and once more",
      () => lines("masters").filter((line) => line === `mymaster leader start ${moved}`).length === 2,
    );
    await until("the event is told", () => lines("events").includes(`+switch-master mymaster ${moved}`));
    assert.deepEqual((await listener.read()).map(String), ["message", "-script-error", `${at("notify")} 0 3`]);
    await listener.close();
  });
}

test("sentinels that resolve hostnames announce masters and replicas by name", async () => {
  const named = ["--replica-announce-ip", "localhost"];
  const [master, replica] = [await cachelet(...named), await cachelet(...named)];
  await replica.call("REPLICAOF", "localhost", master.port);
  await connected(replica);
  const lines = ["resolve-hostnames yes", "announce-hostnames yes"];
  const sentinels = await group(["cachelet", "cachelet", "cachelet"], master, {
    replicas: 1,
    host: "localhost",
    lines,
  });
  const [sentinel] = sentinels;
  assert.deepEqual(await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"), [
    "localhost",
    String(master.port),
  ]);
  await master.stop("SIGKILL");
  assert.equal(await switched(sentinels, master.port), replica.port);
  assert.equal((await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))[0], "localhost");
  assert.match(sentinel.file(), /^sentinel monitor mymaster localhost /m);
});

/** Commands that both kinds of sentinel must answer identically. Arguments are separated by spaces. */
const LINES = `
ROLE | SENTINEL | SENTINEL foo | SENTINEL MASTER | SENTINEL MASTER nope | SENTINEL REPLICAS nope | SENTINEL SENTINELS nope
SENTINEL GET-MASTER-ADDR-BY-NAME nope | SENTINEL GET-MASTER-ADDR-BY-NAME m | SENTINEL CKQUORUM nope | SENTINEL CKQUORUM m
SENTINEL FAILOVER nope | SENTINEL FAILOVER m | SENTINEL RESET nope | SENTINEL REMOVE nope
SENTINEL MONITOR a 127.0.0.1 x 1 | SENTINEL MONITOR a 127.0.0.1 99999 1 | SENTINEL MONITOR a 127.0.0.1 PORT 0
SENTINEL MONITOR a 127.0.0.1 PORT x | SENTINEL MONITOR a localhost PORT 1 | SENTINEL MONITOR m 127.0.0.1 PORT 1
SENTINEL MONITOR o 127.0.0.1 PORT 3 | SENTINEL CKQUORUM o | SENTINEL SET o | SENTINEL SET o foo 1 | SENTINEL SET o quorum
SENTINEL SET o quorum x | SENTINEL SET o quorum 0 | SENTINEL SET nope quorum 1 | SENTINEL SET o quorum 1 down-after-milliseconds x
SENTINEL SET o failover-timeout -1 | SENTINEL SET o parallel-syncs 0 | SENTINEL SET o notification-script /tmp/x
SENTINEL SET o client-reconfig-script /tmp/x | SENTINEL SET o auth-pass x auth-user y | SENTINEL SET o rename-command CONFIG
SENTINEL SET o rename-command CONFIG GUESSME | SENTINEL SET o master-reboot-down-after-period x | SENTINEL CONFIG
SENTINEL CONFIG GET | SENTINEL CONFIG GET * | SENTINEL CONFIG GET nope | SENTINEL CONFIG GET sentinel-* resolve*
SENTINEL CONFIG SET nope 1 | SENTINEL CONFIG SET resolve-hostnames | SENTINEL CONFIG SET resolve-hostnames x
SENTINEL CONFIG FOO x | SENTINEL CONFIG SET announce-port x | SENTINEL CONFIG SET announce-port 5 announce-port 6
SENTINEL CONFIG SET loglevel x | SENTINEL CONFIG SET sentinel-user u sentinel-pass p | SENTINEL CONFIG GET sentinel*
SENTINEL INFO-CACHE | SENTINEL INFO-CACHE nope | SENTINEL PENDING-SCRIPTS | SENTINEL SIMULATE-FAILURE
SENTINEL SIMULATE-FAILURE help | SENTINEL SIMULATE-FAILURE foo | SENTINEL DEBUG | SENTINEL DEBUG foo
SENTINEL DEBUG foo 1 | SENTINEL DEBUG info-period 0 | SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 PORT x *
SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 x 0 * | SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 2 0 * | SENTINEL FLUSHCONFIG
SENTINEL REMOVE o | SENTINEL RESET * | PUBLISH a b | PUBLISH __sentinel__:hello b | GET a | CONFIG GET a | MULTI | QUIT
SELECT 1 | RESET | SUBSCRIBE | CLIENT NO-TOUCH on | COMMAND COUNT | ACL WHOAMI
`;

test("replies and errors match those of a Redis sentinel", async () => {
  // A master that accepts connections but never replies. Through a real one, the sentinels would discover each other.
  const silent = createServer((socket) => socket.on("error", () => {})).listen(0, "127.0.0.1");
  await once(silent, "listening");
  after(() => silent.close());
  const { port } = silent.address();
  const pair = await Promise.all(
    ["redis", "cachelet"].map((kind) => startSentinel(kind, [`monitor m 127.0.0.1 ${port} 1`])),
  );
  running.push(...pair);
  const ask = (sentinel, words) => sentinel.call(...words).catch((error) => error.message);
  for (const line of LINES.trim().split(/[|\n]/)) {
    const words = line.trim().replace("PORT", port).split(" ");
    const [wanted, found] = await Promise.all(pair.map((sentinel) => ask(sentinel, words)));
    assert.deepEqual(found, wanted, line.trim());
  }
});
