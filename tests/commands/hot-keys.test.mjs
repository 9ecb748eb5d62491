// HOTKEYS beside Redis 8.8, and on the paths of an in-process client. hotkeys.transcript has the basic replies.
// needs: redis8-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { referenceServer } from "../../scripts/servers.mjs";
import { startRedis } from "../js/oracle/server.mjs";
import { Random } from "../simulator/random.mjs";
import { ask, EngineConnection, RedisConnection } from "../simulator/wire.mjs";

const START = ["HOTKEYS", "START", "METRICS", 1, "NET"];

function open(t, options) {
  const db = openSync(options);
  t.after(() => db.close());
  return db;
}

/** The listed keys and their sums. */
function hottest(db, field = "by-net-bytes") {
  const flat = db.call("HOTKEYS", "GET")[0][field];
  return Object.fromEntries(flat.flatMap((name, at) => (at % 2 ? [] : [[name, flat[at + 1]]])));
}

test("an export or a backup makes no key hot", (t) => {
  const db = open(t);
  db.set("large", "x".repeat(100_000));
  db.call(...START);
  db.call("DUMPUPTO", "large", 1_000_000);
  db.call("DUMPPART", "large", 0);
  assert.deepEqual(hottest(db), {});
});

/** Returns a function that checks that Cachelet and Redis give the same reply, apart from measured times. */
async function besideRedis(t, isCluster) {
  const options = isCluster ? ["--cluster-enabled", "yes", "--cluster-require-full-coverage", "no"] : [];
  const server = await startRedis(await referenceServer("redis8"), { options });
  t.after(server.stop);
  const redis = await RedisConnection.open(server.port);
  t.after(() => redis.close());
  const db = open(t, isCluster ? { config: { "cluster-enabled": "yes" } } : {});
  const own = new EngineConnection(db);
  const untimed = ({ text }) =>
    text.replace(/(-[um]s\r\n):\d+/g, "$1").replace(/(by-cpu-time-us\r\n)[^]*?(?=\$12\r\nby-net|$)/, "$1");
  const same = async (...words) => {
    const commands = [words.map(String)];
    const [[actual], [expected]] = [await own.send(commands), await redis.send(commands)];
    assert.equal(untimed(actual), untimed(expected), words.join(" "));
    return actual.text;
  };
  return { same, own, redis };
}

for (const isCluster of [false, true]) {
  test(`generated sessions get Redis' replies ${isCluster ? "in" : "without"} cluster mode`, async (t) => {
    const { same } = await besideRedis(t, isCluster);
    if (isCluster) await same("CLUSTER", "ADDSLOTSRANGE", 0, 2, 64, 65, 16383, 16383);
    const random = new Random(1);
    const number = () => random.pick([1, 1, 2, 2, 64, 64, 0, -1, 65, 16383, 16384, 1000001, 2 ** 31, "x", ""]);
    const options = [
      () => [random.pick(["COUNT", "SAMPLE", "sample"]), number()],
      () => ["DURATION", random.pick([0, 1000, 1000000, 1000001, "x"])],
      () => ["SLOTS", 2, number(), number()],
      () => ["SLOTS", number(), number()],
      () => [random.pick(["COUNT", "SLOTS", "NET", "METRICS", "other"])],
    ];
    const metrics = ["1 NET", "1 cpu", "2 CPU NET", "2 NET x", "2 NET NET", "2 CPU", "1 x", "0", "x"];
    let started = 0;
    for (let round = 0; round < 600; round++) {
      const rest = Array.from({ length: random.below(3) }, () => random.pick(options)()).flat();
      const reply = await same("HOTKEYS", "START", "METRICS", ...random.pick(metrics).split(" "), ...rest);
      if (reply === "+OK\r\n") started++;
      for (const name of ["GET", "STOP", random.pick(["GET", "RESET"])]) await same("HOTKEYS", name);
    }
    assert.ok(started > 50, `${started} sessions`);
  });
}

test("the declarations and the traffic of data commands equal Redis'", async (t) => {
  const { same, own, redis } = await besideRedis(t, false);
  for (const name of ["get", "help", "reset", "start", "stop"]) await same("COMMAND", "INFO", `hotkeys|${name}`);
  for (const protocol of [2, 3]) {
    for (const side of [own, redis]) await ask(side, "HELLO", protocol);
    await same("HOTKEYS", "START", "METRICS", 2, "CPU", "NET");
    await same("SET", "large", "x".repeat(100_000));
    await same("GET", "large");
    await same("HSET", "hash", ...Array(20).keys());
    await same("HGETALL", "hash");
    await same("LPUSH", "hash", "wrong type");
    await same("RENAME", "hash", "large");
    await same("EVAL", "return redis.call('INCR', KEYS[1])", 1, "counter");
    await same("HOTKEYS", "STOP");
    assert.match(await same("HOTKEYS", "GET"), /large[^]*hash[^]*counter/);
  }
});

test("reads count although the client had cached the key, until the duration ends", (t) => {
  let now = 1_700_000_000_000;
  const db = open(t, { now: () => now });
  const read = () => Array.from({ length: 100 }, () => db.get("a"));
  db.set("a", "1");
  read();
  db.call(...START, "DURATION", 5);
  read();
  now += 5_000;
  read();
  assert.deepEqual(hottest(db), { a: 100 * 27 });
  const [fields] = db.call("HOTKEYS", "GET");
  assert.deepEqual([fields["tracking-active"], fields["collection-duration-ms"]], [0, 5_000]);
});

test("transactions, served blocking commands and undeclared keys of scripts count once", async (t) => {
  const db = open(t);
  const client = db.asyncClient().client();
  db.call(...START);
  db.multi().incr("m").incr("m").exec();
  const popped = client.blpop("q", 0);
  await db.asyncClient().rpush("q", "x");
  await popped;
  await client.close();
  const script = "redis.call('GET', KEYS[1]) redis.call('GET', 'u')";
  db.call("EVAL", script, 1, "d");
  assert.deepEqual(hottest(db), { d: 35 + script.length + 3, q: 29 + 4 + (29 + 18), m: 2 * 25, u: 20 + 5 });
});

test("a script that runs in slices counts for CPU", async (t) => {
  const db = open(t, { scriptSteps: 1_000 });
  const connection = new EngineConnection(db);
  db.call("HOTKEYS", "START", "METRICS", 1, "CPU");
  await ask(connection, "EVAL", "for i = 1, 1e6 do end", 1, "slow");
  assert.ok(hottest(db, "by-cpu-time-us").slow > 0);
});

test("SAMPLE counts a share of the commands towards their keys", (t) => {
  const db = open(t, { seed: 1, now: () => 1_700_000_000_000 });
  db.call(...START, "SAMPLE", 10);
  for (let step = 0; step < 10_000; step++) db.get("a");
  assert.equal(db.call("HOTKEYS", "GET")[0]["net-bytes-all-commands-all-slots"], 10_000 * 23);
  assert.ok(Math.abs(hottest(db).a / 23 - 1_000) < 150);
});

test("a long name is truncated", (t) => {
  const db = open(t);
  db.call(...START);
  db.get("k".repeat(1_000_512));
  assert.deepEqual(Object.keys(hottest(db)), [`${"k".repeat(512)}... (1000000 more bytes)`]);
});
