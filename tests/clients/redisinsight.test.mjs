// Sends the commands that RedisInsight uses to connect, show metrics and browse keys, and compares the replies with
// those of Redis. It uses ioredis, as RedisInsight does.
// needs: redis-server
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Redis } from "ioredis";
import { startRedis } from "./_redis.mjs";
import { startServer } from "./_server.mjs";

let redis;
let server;
let clients;
before(async () => {
  redis = await startRedis();
  server = await startServer();
  clients = [redis, server].map(
    ({ port }) => new Redis({ port, host: "127.0.0.1", connectionName: "redisinsight-common-0a1b2c3d", db: 0 }),
  );
  // Disable the slow log, because any command can be slow on a busy machine.
  await both(["config", "set", "slowlog-log-slower-than", "-1"], ["slowlog", "reset"]);
  await both(
    ["mset", "text", "hello", "number", "12"],
    ["rpush", "list", "a", "b"],
    ["hset", "hash", "field", "value"],
    ["sadd", "set", "a", "b"],
    ["zadd", "sorted", "1", "a"],
    ["xadd", "stream", "1-1", "field", "value"],
    ["expire", "text", "1000"],
  );
});
after(async () => {
  for (const client of clients) client.disconnect();
  await server.stop();
  await redis.stop();
});

/** Sends the commands to each server in one pipeline. Returns the replies of Redis, then those of Cachelet. */
const both = (...commands) =>
  Promise.all(
    clients.map(async (client) =>
      (await client.pipeline(commands.map((words) => ["call", ...words])).exec()).map(([error, reply]) =>
        error ? error.message : reply,
      ),
    ),
  );

const same = async (...commands) => {
  const [there, here] = await both(...commands);
  for (const [at, command] of commands.entries()) assert.deepEqual(here[at], there[at], command.join(" "));
};

/** Parses INFO as RedisInsight does: by section, then by field. */
const sections = (text) =>
  Object.fromEntries(
    text
      .split("# ")
      .slice(1)
      .map((part) => [
        part.split("\r\n")[0].toLowerCase(),
        Object.fromEntries(
          part
            .split("\r\n")
            .slice(1)
            .filter(Boolean)
            .map((line) => line.split(":")),
        ),
      ]),
  );

test("connecting: cluster, module and feature detection match Redis", async () => {
  await same(
    ["cluster", "info"],
    ["sentinel", "masters"],
    ["module", "list"],
    ["config", "get", "databases"],
    ["config", "get", "io-threads"],
    ["client", "getname"],
    ["select", "1"],
    ["select", "0"],
  );
  const [there, here] = (await both(["hello"])).map(([reply]) => reply);
  assert.deepEqual(
    here.filter((_, at) => at % 2 === 0),
    there.filter((_, at) => at % 2 === 0),
  );
  const [[hidden], [shown]] = await both(["acl", "cat", "dangerous"]);
  assert.deepEqual(
    hidden.filter((name) => !shown.includes(name)),
    [],
  );
});

test("metrics: INFO, SLOWLOG and CLIENT LIST have the fields that RedisInsight shows", async () => {
  const [there, here] = (await both(["info"])).map(([text]) => sections(text));
  const wanted = {
    server: ["redis_version", "redis_mode", "uptime_in_seconds", "uptime_in_days"],
    memory: ["used_memory", "maxmemory_policy", "number_of_cached_scripts"],
    clients: ["connected_clients"],
    replication: ["role"],
    cpu: ["used_cpu_sys", "used_cpu_user"],
  };
  wanted.stats = [
    "instantaneous_ops_per_sec",
    "instantaneous_input_kbps",
    "instantaneous_output_kbps",
    "keyspace_hits",
    "keyspace_misses",
  ];
  for (const [section, fields] of Object.entries(wanted)) {
    for (const field of fields)
      assert.equal(
        Number.isNaN(Number(here[section][field])),
        Number.isNaN(Number(there[section][field])),
        `${section} ${field}`,
      );
  }
  assert.deepEqual(here.keyspace.db0.split(",")[0], there.keyspace.db0.split(",")[0]);
  await same(
    ["dbsize"],
    ["slowlog", "len"],
    ["config", "get", "slowlog-log-slower-than"],
    ["config", "get", "slowlog-max-len"],
    ["slowlog", "get", "50"],
  );
  const [theirs, ours] = (await both(["client", "list"])).map(([text]) =>
    text.split("\n").find((line) => line.includes("redisinsight")),
  );
  const names = (line) => line.split(" ").map((pair) => pair.split("=")[0]);
  assert.deepEqual(names(ours), names(theirs));
});

test("browsing: keys can be scanned by type, and report their contents and memory usage", async () => {
  const scanned = (
    await both(["scan", "0", "match", "*", "count", "500"], ["scan", "0", "match", "*", "count", "500", "type", "hash"])
  ).map((replies) => replies.map(([cursor, keys]) => [cursor, keys.sort()]));
  assert.deepEqual(scanned[1], scanned[0]);
  for (const key of scanned[0][0][1]) {
    await same(["type", key], ["ttl", key]);
    const [, [size]] = await both(["memory", "usage", key, "samples", "0"]);
    assert.ok(Number.isInteger(size) && size > 0, `${key} ${size}`);
  }
  await same(
    ["memory", "usage", "nothing", "samples", "0"],
    ["strlen", "text"],
    ["getrange", "text", "0", "4999"],
    ["hlen", "hash"],
    ["hscan", "hash", "0", "match", "*", "count", "500"],
    ["httl", "hash", "fields", "1", "field"],
  );
  await same(
    ["llen", "list"],
    ["lrange", "list", "0", "499"],
    ["scard", "set"],
    ["zcard", "sorted"],
    ["zrange", "sorted", "0", "499", "withscores"],
    ["zscan", "sorted", "0", "match", "*", "count", "500"],
  );
  await same(
    ["xlen", "stream"],
    ["xrevrange", "stream", "+", "-", "count", "500"],
    ["xinfo", "groups", "stream"],
    ["object", "encoding", "hash"],
  );
});
