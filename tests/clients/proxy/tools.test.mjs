// Published Redis clients through `cachelet proxy`, against one Durable Object and against a cluster.
// needs: redis-cli, python
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { after, describe, test } from "node:test";
import { Redis } from "ioredis";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { pythonWith, redisPy } from "../../support/python.mjs";
import { until } from "../../support/wait.mjs";
import { fill, startDeployment, startProgram, startProxy, TOKEN } from "./_deployment.mjs";

const deployment = await startDeployment();
after(() => deployment.worker.dispose());

const KEYS = 600;

const PYTHON = `
import sys, redis
for protocol in (2, 3):
    r = redis.from_url(sys.argv[1], protocol=protocol, client_name="py")
    assert r.client_getname() in ("py", b"py")
    assert r.set("a", b"\\x00\\xff\\r\\n") and r.get("a") == b"\\x00\\xff\\r\\n"
    assert r.pipeline().set("n", 1).incr("n").execute() == [True, 2]
    assert sorted(r.scan_iter()) == [b"a", b"n"]
    assert r.info()["db0"]["keys"] == 2
    subscriber = r.pubsub()
    subscriber.subscribe("news")
    messages = subscriber.listen()
    assert next(messages)["type"] == "subscribe"
    r.publish("news", "hello")
    assert next(messages)["data"] == b"hello"
# redis-py reads no reply until it has sent the whole pipeline, which is larger than the sockets' buffers.
pipeline = r.pipeline(transaction=False)
for _ in range(200):
    pipeline.echo("x" * 100_000)
assert [len(reply) for reply in pipeline.execute()] == [100_000] * 200
`;

/** Scans as RedisInsight does, which keeps the cursor in a double. */
async function scanWithDoubles(redis) {
  const keys = new Set();
  let cursor = 0;
  do {
    const [next, page] = await redis.scan(`${cursor}`, "MATCH", "*", "COUNT", 50);
    for (const key of page) keys.add(key);
    cursor = parseInt(next, 10);
    assert.equal(String(cursor), next);
  } while (cursor !== 0);
  return keys;
}

function ioredis(t, proxy, options) {
  const redis = new Redis(proxy.url, options);
  t.after(() => redis.disconnect());
  return redis;
}

for (const kind of ["object", "cluster"]) {
  describe(kind, () => {
    test("redis-cli finds big keys, scans, pipes and subscribes", async (t) => {
      const proxy = await startProxy(t, [deployment.url(`${kind}/cli`)]);
      const pipe = proxy.startRedisCli("--pipe");
      const lines = Array.from({ length: KEYS - 2 }, (_, at) => `SET key:${at} "a value"\r\n`);
      pipe.child.stdin.end(`${lines.join("")}SETRANGE large 99999 x\r\nRPUSH list a b c\r\n`);
      await pipe.closed;
      assert.match(pipe.stdout, new RegExp(`errors: 0, replies: ${KEYS}`));
      assert.equal(await proxy.redisCli("GET", "key:1"), "a value\n");

      const big = await proxy.redisCli("--bigkeys", "--count", "100");
      assert.match(big, new RegExp(`Sampled ${KEYS} keys`));
      assert.match(big, /Biggest string found "large" has 100000 bytes/);
      assert.match(big, /Biggest +list found "list" has 3 items/);
      assert.match(await proxy.redisCli("--memkeys", "--count", "100"), /Biggest string found "large" has \d+ bytes/);
      assert.equal(new Set((await proxy.redisCli("--scan")).trim().split("\n")).size, KEYS);

      const subscriber = proxy.startRedisCli("SUBSCRIBE", "news");
      await until(() => subscriber.stdout.includes("subscribe"));
      await proxy.redisCli("-3", "PUBLISH", "news", "hello");
      await until(() => subscriber.stdout.endsWith("message\nnews\nhello\n"));
    });

    test("MONITOR shows other clients' commands without secrets, and reports a restart", async (t) => {
      const proxy = await startProxy(t, [deployment.url(`${kind}/monitor`)]);
      const monitor = proxy.startRedisCli("MONITOR");
      await until(() => monitor.stdout.includes("OK"));
      const client = await proxy.login();
      await client.call("HELLO", 3, "AUTH", "default", proxy.password);
      await client.call("AUTH", "somebody", proxy.password);
      // Each of these keys is on another shard.
      const keys = ["b", "c", "d", "a"];
      for (const key of keys) await client.call("SET", key, "seen");
      await until(() => keys.every((key) => monitor.stdout.includes(`"SET" "${key}" "seen"`)));
      for (const secret of [TOKEN, proxy.password]) assert.ok(!monitor.stdout.includes(secret));
      await deployment.call(kind === "object" ? "object/monitor" : "object/monitor:2", "restart");
      await monitor.closed;
      assert.match(monitor.stdout, kind === "object" ? /lost the connection/ : /shard 2 restarted/);
    });

    test("redis-py works in both protocols", async (t) => {
      const proxy = await startProxy(t, [deployment.url(`${kind}/python`)]);
      const { python, env } = pythonWith(redisPy);
      const run = startProgram(t, python, ["-c", PYTHON, proxy.url], env);
      assert.equal((await run.closed)[0], 0, run.stderr);
    });

    test("ioredis works, and RedisInsight's commands find one server", async (t) => {
      const proxy = await startProxy(t, [deployment.url(`${kind}/insight`)]);
      await fill(await proxy.login(), KEYS);
      const redis = ioredis(t, proxy, { connectionName: "redisinsight-common-0a1b2c3d" });
      await assert.rejects(redis.call("cluster", "info"), /cluster support disabled/);
      await assert.rejects(redis.call("sentinel", "masters"), /unknown command/);
      assert.deepEqual(await redis.call("module", "list"), []);
      assert.deepEqual(await redis.config("GET", "databases"), ["databases", kind === "object" ? "16" : "1"]);
      assert.equal(await redis.select(0), "OK");
      assert.equal(await redis.client("GETNAME"), "redisinsight-common-0a1b2c3d");
      assert.equal(await redis.dbsize(), KEYS);
      assert.deepEqual(await redis.multi().get("key:1").expire("key:1", 1_000).exec(), [
        [null, "value"],
        [null, 1],
      ]);
      const info = await redis.info();
      assert.match(info, /^redis_mode:standalone\r$/m);
      assert.match(info, /^cluster_enabled:0\r$/m);
      assert.match(info, new RegExp(`^db0:keys=${KEYS},expires=1,`, "m"));
      assert.equal((await scanWithDoubles(redis)).size, KEYS);
      const details = redis.pipeline().memory("USAGE", "key:2", "SAMPLES", 0).type("key:2").ttl("key:2");
      const [size, ...rest] = (await details.exec()).map(([, reply]) => reply);
      assert.ok(size > 0);
      assert.deepEqual(rest, ["string", -1]);
      assert.ok(Array.isArray(await redis.slowlog("GET", 50)));

      const subscriber = ioredis(t, proxy);
      await subscriber.psubscribe("*");
      const received = once(subscriber, "pmessage");
      await redis.publish("news", "hello");
      assert.deepEqual(await received, ["*", "news", "hello"]);
      assert.equal(await subscriber.quit(), "OK");
    });
  });
}

test("a cluster's replies have the types of a single object's, in both protocols", async (t) => {
  const commands = [
    ["ZADD", "z", 1, "a", 1.5, "b", "1e20", "c", "-inf", "d", 7, "e"],
    ["ZMSCORE", "z", "a", "b", "c", "d", "none"],
    ["ZRANGE", "z", 0, -1, "WITHSCORES"],
    ["BZPOPMAX", "z", 1],
    ["BZPOPMAX", "z", 1],
    ["SADD", "s", "member"],
    ["SMEMBERS", "s"],
    ["EVAL", "return { { double = 2 }, { big_number = '12' } }", 0],
    ["EVAL", "return { verbatim_string = { format = 'txt', string = 'text' } }", 0],
    ["WATCH", "z"],
    ["ZSCORE", "z", "a"],
    ["MULTI"],
    ["ZINCRBY", "z", 1, "a"],
    ["EXEC"],
    ["ECHO", "the end"],
  ];
  async function output(kind, protocol) {
    const { port, password } = await startProxy(t, [deployment.url(`${kind}/types-${protocol}`)]);
    const socket = connect(port, "127.0.0.1");
    t.after(() => socket.destroy());
    let text = "";
    socket.on("data", (bytes) => (text += bytes));
    socket.write(encodeCommands([["HELLO", protocol, "AUTH", "default", password], ["ECHO", "start"], ...commands]));
    await until(() => text.includes("the end"));
    return text.slice(text.indexOf("start"));
  }
  for (const protocol of [2, 3]) assert.equal(await output("cluster", protocol), await output("object", protocol));
});

test("a cluster sums its INFO, and names the commands that it lacks", async (t) => {
  const proxy = await startProxy(t, [deployment.url("cluster/lacks")]);
  const client = await proxy.login();
  for (let key = 0; key < 20; key++) await client.call("GET", key);
  assert.match(await client.call("INFO", "stats"), /^keyspace_misses:20\r$/m);
  assert.match(await client.call("INFO", "memory"), /^maxmemory:201326592\r\nmaxmemory_human:192.00M\r$/m);
  assert.equal(await client.call("INFO", "keyspace"), "# Keyspace\r\n");
  assert.match(await client.call("INFO", "history"), /^# History/);
  for (const args of [
    ["CLIENT", "REPLY", "OFF"],
    ["CLIENT", "LIST"],
  ])
    assert.match((await client.call(...args)).message, /requires a connection to a single shard/);
  assert.match((await client.call("SELECT", 1)).message, /not allowed in cluster mode/);
});

test("after a reshard, cursors still fit redis-cli and RedisInsight", async (t) => {
  const proxy = await startProxy(t, [deployment.url("cluster/reshard")]);
  const client = await proxy.login();
  await fill(client, KEYS);
  const subscriber = await proxy.login();
  await subscriber.call("PSUBSCRIBE", "*");
  const notice = subscriber.read();
  const monitor = proxy.startRedisCli("MONITOR");
  await until(() => monitor.stdout.includes("OK"));
  await deployment.call("cluster/reshard", "reshard=5");
  await until(async () => {
    const { isBusy, shards } = await deployment.call("cluster/reshard", "status");
    return !isBusy && shards.length === 5;
  });
  await monitor.closed;
  assert.match(monitor.stdout, /MONITOR has stopped/);
  assert.match((await notice).message, /the subscription may have missed messages/);
  assert.match(await client.call("INFO", "keyspace"), new RegExp(`keys=${KEYS},`));
  assert.equal(new Set((await proxy.redisCli("--scan", "--count", "50")).trim().split("\n")).size, KEYS);
  assert.equal((await scanWithDoubles(ioredis(t, proxy))).size, KEYS);
  const [cursor] = await client.call("SCAN", 0);
  assert.match(await proxy.redisCli("SCAN", cursor), /^\d{16}\nkey:/, "another connection can continue");
  assert.match((await client.call("SCAN", Number(cursor) + 1_000)).message, /invalid cursor/);
});
