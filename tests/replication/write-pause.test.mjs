// Which requests count as writes, compared with Redis, and that a coordinated failover keeps every acknowledged write.
// needs: redis-server
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { open } from "cachelet";
import { serve } from "cachelet/server";
import { isServed, node } from "../cluster/nodes.mjs";
import { folder } from "../clients/_redis.mjs";
import { connected, follow, served, standing, until } from "./servers.mjs";
import { freePort, Raw } from "../clients/_server.mjs";

const { redis, cachelet } = served();
// Each temporary directory registers an exit listener.
process.setMaxListeners(50);

const READ = "return redis.call('EXISTS', KEYS[1])";
const WRITE = "return redis.call('INCR', KEYS[1])";
const SHEBANGS = ["", "#!lua\n", "#!lua flags=no-writes\n", "#!lua flags=no-writes,allow-stale\n"];
const BODIES = [READ, WRITE, "return redis.call('PFCOUNT', '{n}hll')"];
const SCRIPTS = SHEBANGS.flatMap((shebang) => BODIES.map((body) => shebang + body));
const LIBRARY = `#!lua name=library
redis.register_function('write', function(KEYS) ${WRITE} end)
redis.register_function{function_name='read', callback=function(KEYS) ${READ} end, flags={'no-writes'}}`;

const sha1 = (script) => createHash("sha1").update(script).digest("hex");

const REQUESTS = [
  ["EXISTS", "n"],
  ["INCR", "n"],
  ["PFCOUNT", "{n}hll"],
  ["PUBLISH", "channel", "message"],
  ["SPUBLISH", "n", "message"],
  ["FUNCTION", "LOAD", "REPLACE", LIBRARY],
  ["SCRIPT", "LOAD", READ],
  ...["", "_RO"].flatMap((suffix) => [
    ...[...SCRIPTS, "#!lua flags=invalid\n"].flatMap((script) => [
      [`EVAL${suffix}`, script, 1, "n"],
      [`EVALSHA${suffix}`, sha1(script), 1, "n"],
    ]),
    ...["read", "write", "missing"].map((name) => [`FCALL${suffix}`, name, 1, "n"]),
  ]),
];

async function loadScripts(server) {
  await server.call("FUNCTION", "LOAD", LIBRARY);
  for (const script of SCRIPTS) await server.call("SCRIPT", "LOAD", script);
}

/** Reduces a reply to "ok" or its error, without the parts that depend on the server. */
function summarize(reply) {
  if (Array.isArray(reply)) return `[${reply.map(summarize)}]`;
  return reply instanceof Error ? reply.message.replace(/(MOVED|MISCONF) .*?( script: |$)/, "$1$2") : "ok";
}

/** Sends a command, and reports its reply or that the server has postponed it. */
async function outcome(server, client, command) {
  let result;
  client.call(...command).then(
    (reply) => (result = summarize(reply)),
    () => (result = "closed"),
  );
  for (;;) {
    if (/ flags=\w*b/.test(await server.call("CLIENT", "LIST", "ID", client.id))) return "waits";
    if (result) return result;
  }
}

/** The outcome of each request in the state that `enter` sets up: alone, while queueing, and at EXEC. */
async function survey(server, enter, prelude = []) {
  const cases = [];
  for (const request of REQUESTS) {
    for (const commands of [[request], [["MULTI"], request], [["MULTI"], request, ["EXEC"]]]) {
      const client = await Raw.open(server.port);
      client.id = await client.call("CLIENT", "ID");
      for (const command of [...prelude, ...commands.slice(0, -1)]) await client.call(...command);
      cases.push({ client, commands });
    }
  }
  await enter();
  const outcomes = [];
  for (const { client, commands } of cases) {
    outcomes.push(`${JSON.stringify(commands.join("; "))}: ${await outcome(server, client, commands.at(-1))}`);
    await client.close();
  }
  return outcomes;
}

/** Runs a scenario on Cachelet and on Redis, and compares the lines that it returns. */
async function compare(scenario) {
  const [ours, theirs] = await Promise.all([cachelet, redis].map(scenario));
  assert.deepEqual(
    ours.flatMap((line, index) => (line === theirs[index] ? [] : [`Cachelet ${line}`, `Redis ${theirs[index]}`])),
    [],
  );
}

const STATES = {
  "CLIENT PAUSE WRITE": (server) => server.call("CLIENT", "PAUSE", 600_000, "WRITE"),
  "min-replicas-to-write": (server) => server.call("CONFIG", "SET", "min-replicas-to-write", 1),
  "a read-only replica": async (server) => server.call("REPLICAOF", "127.0.0.1", await freePort()),
  "a stale replica": async (server) => {
    await server.call("CONFIG", "SET", "replica-serve-stale-data", "no");
    await server.call("REPLICAOF", "127.0.0.1", await freePort());
  },
  "a failed snapshot": async (server, directory) => {
    rmSync(directory, { recursive: true });
    writeFileSync(directory, "");
    await server.call("BGSAVE");
    await until("the snapshot fails", async () => /bgsave_status:err/.test(await server.call("INFO", "persistence")));
  },
};

for (const [name, enter] of Object.entries(STATES)) {
  test(`${name} stops the same requests as in Redis`, () =>
    compare(async (start) => {
      const directory = folder();
      const server = await start("--dir", directory, "--save", "900 1", "--appendonly", "no");
      await loadScripts(server);
      return survey(server, () => enter(server, directory));
    }));
}

test("expiration does not move the replication offset during a pause, as in Redis", () =>
  compare(async (start) => {
    const server = await start("--repl-ping-replica-period", 3600);
    await follow(await redis(), server);
    const setup = "MULTI,SET k v PX 50,HSET h a 1 b 2,HPEXPIRE h 50 FIELDS 1 a,CLIENT PAUSE 600000 WRITE,EXEC";
    for (const command of setup.split(",")) await server.call(...command.split(" "));
    const offset = (await standing(server)).master_repl_offset;
    await until("the key expires", async () => (await server.call("EXISTS", "k")) === "0");
    const replies = [];
    for (const command of ["GET k", "TTL k", "DBSIZE", "KEYS *", "HGETALL h", "HLEN h"]) {
      replies.push(`${command}: ${await server.call(...command.split(" "))}`);
    }
    assert.equal((await standing(server)).master_repl_offset, offset, server.kind);
    return replies;
  }));

/** A cluster of one master and its replica. */
async function shard(start) {
  const [master, replica] = await Promise.all([node(start), node(start)]);
  await master.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383);
  await loadScripts(master);
  const [, busPort] = /@(\d+)/.exec(await master.call("CLUSTER", "NODES"));
  await replica.call("CLUSTER", "MEET", "127.0.0.1", master.port, busPort);
  await Promise.all([master, replica].map(isServed));
  await replica.call("CLUSTER", "REPLICATE", master.id);
  await connected(replica);
  await until("the master knows its replica", async () => /slave/.test(await master.call("CLUSTER", "NODES")));
  return { master, replica };
}

test("a cluster replica redirects the same requests as in Redis", () =>
  compare(async (start) => {
    const { replica } = await shard(start);
    for (const script of SCRIPTS) await replica.call("SCRIPT", "LOAD", script);
    return survey(replica, () => {}, [["READONLY"]]);
  }));

test("CLUSTER FAILOVER keeps every acknowledged scripted write", async () => {
  const { master, replica } = await shard(cachelet);
  let acknowledged = 0;
  const writers = [
    [["EVAL", WRITE, 1, "n"]],
    [["EVALSHA", sha1(`#!lua\n${WRITE}`), 1, "n"]],
    [["FCALL", "write", 1, "n"]],
    [["MULTI"], ["EVAL", WRITE, 1, "n"], ["EXEC"]],
  ].map(async (commands) => {
    const client = await Raw.open(master.port);
    for (; ; acknowledged++) {
      const replies = await Promise.all(commands.map((command) => client.call(...command)));
      const error = replies.flat().find((reply) => reply instanceof Error);
      if (error) return client.close().then(() => assert.equal(error.code, "MOVED"));
    }
  });
  await until("writes are acknowledged", () => acknowledged > 50);
  await replica.call("CLUSTER", "FAILOVER");
  await Promise.all(writers);
  assert.equal(Number(await replica.call("GET", "n")), acknowledged);
});

test("in-process and REST writes fail with TRYAGAIN during a failover, and reads continue", async (t) => {
  const db = await open();
  const server = await serve(db, { port: "any", httpPort: "any" });
  t.after(() => server.close().then(() => db.close()));
  const rest = async (path, body) => {
    const url = `http://127.0.0.1:${server.http[0].port}/${path}`;
    return (await fetch(url, { method: "POST", body: JSON.stringify(body) })).json();
  };
  const assertRestIsReadOnly = async () => {
    assert.match((await rest("", ["EVAL", WRITE, 1, "n"])).error, /^TRYAGAIN /);
    assert.match((await rest("multi-exec", [["INCR", "n"]])).error, /^TRYAGAIN /);
    assert.deepEqual(await rest("", ["GET", "n"]), { result: "1" });
  };

  // This replica never acknowledges anything, so the failover stays in progress.
  const replica = await Raw.open(server.resp[0].port);
  await replica.call("PSYNC", "?", -1);
  db.set("n", "1");
  for (let read = 0; read < 100; read++) db.get("n"); // Fill the read cache.
  db.call("FAILOVER");
  const paused = { code: "TRYAGAIN" };
  assert.throws(() => db.set("n", "2"), paused);
  assert.throws(() => db.call("EVAL", WRITE, 1, "n"), paused);
  assert.throws(() => db.multi().incr("n").exec(), paused);
  await assert.rejects(db.asyncClient().incr("n"), paused);
  await assert.rejects(db.asyncClient().multi().incr("n").exec(), paused);
  assert.equal(db.get("n"), "1");
  await assertRestIsReadOnly();
  db.call("FAILOVER", "ABORT");

  db.call("CLIENT", "PAUSE", 600_000, "WRITE");
  await assertRestIsReadOnly();
  assert.equal(db.incr("n"), 2, "in-process clients are exempt from CLIENT PAUSE");
  await replica.close();
});
