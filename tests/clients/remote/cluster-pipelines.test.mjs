// Pipelines over a cluster's WebSocket, whose requests or replies do not fit in the Worker at once. The deployment fails a
// test if its isolate exceeds the memory limit.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { connect } from "cachelet/remote";
import WebSocket from "ws";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { FrameReader } from "../../../dist/resp/frames.js";
import { runsAllCases, sampledTest } from "../../memory/support/selection.mjs";
import { Random } from "../../simulator/random.mjs";
import { startDeployment, TOKEN } from "../../support/deployment.mjs";
import { sleep, until } from "../../support/wait.mjs";

const test = sampledTest(
  /120 GETs/,
  /seed 1:/,
  /several clients/,
  /WATCH/,
  /one call for each shard/,
  /disconnects/,
  /its scripts/,
);

const sequence = (length) => Array.from({ length }, (_, index) => index);
const valueOf = (name, size) => String(name).padEnd(size, ".");
const bulk = (text) => `$${text.length}\r\n${text}\r\n`;
const array = (items) => `*${items.length}\r\n${items.join("")}`;

/** Keeps short replies readable. */
const digest = (reply) => (reply.length < 100 ? String(reply) : createHash("md5").update(reply).digest("hex"));

async function setUp(t, shards = 4, production = {}) {
  const deployment = await startDeployment(production);
  const database = deployment.database("cluster", shards);
  const client = await connect(database.url, { token: TOKEN });
  t.after(() => client.close());
  t.after(deployment.stop);

  /** Opens a third-party WebSocket. `expect` sends one message, given pairs of a command and its reply. */
  async function openSocket() {
    // Compressed, the padding would fill no buffer.
    const socket = new WebSocket(database.url, ["cachelet.token"], { perMessageDeflate: false });
    t.after(() => socket.terminate());
    const replies = [];
    let closed;
    const frames = new FrameReader((bytes, start, end) => replies.push(digest(Buffer.from(bytes.slice(start, end)))));
    socket.on("message", (bytes) => frames.write(bytes));
    socket.on("close", (code, reason) => (closed = `closed with ${code}: ${reason}`));
    await once(socket, "open");
    async function expect(steps) {
      socket.send(encodeCommands(steps.map(([command]) => command)));
      await until(() => closed || replies.length >= steps.length, { timeoutMs: 300_000 });
      assert.equal(closed, undefined);
      const digests = new Map();
      for (const [, reply] of steps) if (!digests.has(reply)) digests.set(reply, digest(reply));
      assert.deepEqual(
        replies.splice(0),
        steps.map(([, reply]) => digests.get(reply)),
      );
    }
    await expect([[["AUTH", "default", TOKEN], "+OK\r\n"]]);
    return { socket, expect };
  }

  /** Stores values, and returns a function that makes so many steps that read them in turn. */
  async function store(keys, size, prefix = `size${size}`) {
    const steps = [];
    for (const index of sequence(keys)) {
      await client.set(`${prefix}:${index}`, valueOf(index, size));
      steps.push([["GET", `${prefix}:${index}`], bulk(valueOf(index, size))]);
    }
    return (count) => sequence(count).map((index) => steps[index % keys]);
  }

  const shardCalls = async () => (await database.ask("each", "runs")).reduce((sum, count) => sum + count);
  return { database, client, openSocket, store, shardCalls };
}

test("120 GETs of 500 KB get all their replies, in order", async (t) => {
  const { client, openSocket, store, shardCalls } = await setUp(t);
  const steps = (await store(24, 500_000))(120);
  const before = await shardCalls();
  await (await openSocket()).expect(steps);
  const calls = (await shardCalls()) - before;
  t.diagnostic(`${calls} calls`);
  assert.ok(calls < steps.length / 2, `${calls} calls`);
  const values = await Promise.all(steps.map(([[, key]]) => client.get(key)));
  assert.ok(values.every((value, at) => bulk(value) === steps[at][1]));
});

test("a pipeline of small commands costs one call for each shard", async (t) => {
  const { openSocket, shardCalls } = await setUp(t);
  const { expect } = await openSocket();
  const writes = sequence(2_000).map((at) => [["SET", `key:${at}`, valueOf(at, 300)], "+OK\r\n"]);
  const reads = sequence(10_000).map((at) => [["GET", `key:${at % 2_000}`], bulk(valueOf(at % 2_000, 300))]);
  for (const steps of [writes, reads]) {
    const before = await shardCalls();
    await expect(steps);
    assert.equal((await shardCalls()) - before, 4);
  }
});

test("a single command costs one call for each shard, however large its reply is", async (t) => {
  const { openSocket, store, shardCalls } = await setUp(t);
  const reads = (await store(24, 500_000))(24);
  const { expect } = await openSocket();
  const before = await shardCalls();
  await expect([[["MGET", ...reads.map(([[, key]]) => key)], array(reads.map(([, reply]) => reply))]]);
  assert.equal((await shardCalls()) - before, 4);
});

test("small replies may be followed by huge ones, also from writes", async (t) => {
  const { openSocket, store } = await setUp(t);
  const [small, huge] = [await store(50, 10), await store(2, 9_000_000)];
  const script = "redis.call('INCR', KEYS[1]); return string.rep('x', 1000000)";
  const reply = bulk("x".repeat(1_000_000));
  const writes = sequence(100).map((at) => [["EVAL", script, 1, `runs:${at % 10}`], reply]);
  const counts = sequence(10).map((at) => [["GET", `runs:${at}`], bulk("10")]);
  await (await openSocket()).expect([...small(2_000), ...huge(12), ...small(2_000), ...writes, ...counts]);
});

test("a pipeline may have 300,000 commands, or 2,000 large replies", async (t) => {
  const { openSocket, store } = await setUp(t);
  const { expect } = await openSocket();
  await expect(sequence(300_000).map((at) => [["INCR", `n:${at % 100}`], `:${Math.floor(at / 100) + 1}\r\n`]));
  await expect((await store(24, 500_000))(2_000));
});

test("a pipeline may have 30 MB of requests between large replies", async (t) => {
  const { openSocket } = await setUp(t);
  const steps = sequence(30).flatMap((at) => {
    const read = [["GET", `key:${at % 5}`], bulk(valueOf(at, 1_000_000))];
    return [[["SET", `key:${at % 5}`, valueOf(at, 1_000_000)], "+OK\r\n"], read, read, read];
  });
  await (await openSocket()).expect(steps);
});

test("connect() replaces its socket before large pipelines use up the subrequests", async (t) => {
  const { client, store } = await setUp(t, 4, { plan: "free" });
  const keys = (await store(24, 500_000))(120).map(([[, key]]) => key);
  for (const round of sequence(30)) {
    const [count] = await Promise.all([client.incr("rounds"), ...keys.map((key) => client.get(key))]);
    assert.equal(count, round + 1);
  }
});

test("several clients get long pipelines at once", async (t) => {
  const { openSocket, store } = await setUp(t);
  const [small, large] = [await store(50, 10), await store(4, 3_000_000)];
  const clients = await Promise.all(sequence(24).map(openSocket));
  await Promise.all(clients.map(({ expect }) => expect([...small(100), ...large(runsAllCases ? 20 : 4)])));
});

test("slow readers get all replies, while clients that have stopped give way", async (t) => {
  const { openSocket, store } = await setUp(t);
  const reads = await store(8, 2_000_000);
  for (const { socket } of await Promise.all(sequence(16).map(openSocket))) {
    socket.pause();
    socket.send(encodeCommands(reads(100).map(([command]) => command)));
  }
  const slow = await Promise.all(sequence(4).map(openSocket));
  for (const { socket } of slow)
    socket.on("message", () => {
      socket.pause();
      void sleep(50).then(() => socket.resume());
    });
  await Promise.all(slow.map(({ expect }) => expect(reads(30))));
});

test("a pipeline after WATCH gets all replies, and its transaction notices a change", async (t) => {
  const { client, openSocket, store } = await setUp(t, 2);
  const reads = await store(2, 1_000_000, "{tag}");
  const { expect } = await openSocket();
  const watch = [["WATCH", "{tag}:n"], "+OK\r\n"];
  const transaction = (reply) => [
    [["MULTI"], "+OK\r\n"],
    [["INCR", "{tag}:n"], "+QUEUED\r\n"],
    [["EXEC"], reply],
  ];
  await expect([watch, ...reads(60), ...transaction("*1\r\n:1\r\n")]);
  await expect([watch, ...reads(60)]);
  await client.set("{tag}:n", 5);
  await expect([...reads(10), ...transaction("$-1\r\n")]);
});

for (const how of ["close", "terminate"])
  test(`a client that disconnects with ${how}() has its writes run once, up to a blocking command`, async (t) => {
    const { client, openSocket, store } = await setUp(t);
    const reads = (await store(8, 500_000))(120).map(([command]) => command);
    const counters = sequence(10).map((at) => `n:${at}`);
    await client.rpush("jobs", "job");
    const { socket } = await openSocket();
    socket.once("message", () => socket[how]());
    socket.send(
      encodeCommands([
        ...reads,
        ...sequence(30_000).map((at) => ["INCR", counters[at % 10]]),
        ["WATCH", "{a}w"],
        ["SET", "{a}w", 1],
        ["MULTI"],
        ["SET", "{a}aborted", 1],
        ["EXEC"],
        ["MULTI"],
        ["INCR", "{a}done"],
        ["INCR", "{a}done"],
        ["EXEC"],
        ["BLPOP", "jobs", 0],
        ["SET", "after", 1],
      ]),
    );
    await until(() => client.get("{a}done"));
    assert.deepEqual(await client.mget(...counters), Array(10).fill("3000"));
    assert.deepEqual(await client.mget("{a}done", "{a}aborted", "after"), ["2", null, null]);
    assert.equal(await client.llen("jobs"), 1);
  });

test("a pipeline keeps its scripts although the shards lose them between windows", async (t) => {
  const { client, openSocket, store } = await setUp(t);
  const reads = (await store(8, 500_000))(120);
  const [loaded, evaluated] = ["return redis.call('GET', KEYS[1])", "return redis.call('INCR', KEYS[1])"];
  const shaOf = (source) => createHash("sha1").update(source).digest("hex");
  const count = ["EVALSHA", shaOf(evaluated), 1, "count"];
  const { socket, expect } = await openSocket();
  await expect([[["SCRIPT", "LOAD", loaded], bulk(shaOf(loaded))]]);
  socket.pause();
  const answered = expect([
    [["EVAL", evaluated, 1, "count"], ":1\r\n"],
    ...reads.map(([[, key], reply]) => [["EVALSHA", shaOf(loaded), 1, key], reply]),
    [["MULTI"], "+OK\r\n"],
    [count, "+QUEUED\r\n"],
    [["EXEC"], "*1\r\n:2\r\n"],
    [["SCRIPT", "FLUSH"], "+OK\r\n"],
    [count, "-NOSCRIPT No matching script. Please use EVAL.\r\n"],
  ]);
  await until(() => client.get("count"));
  // This has the effect of hibernation, which takes ten seconds.
  await client.call("SCRIPT", "FLUSH");
  socket.resume();
  await answered;
});

/** Generates commands of all kinds with the replies that they have if they run once each, in order. */
function randomSteps(random, count) {
  const values = new Map();
  const key = () => `key:${random.pick(sequence(12))}`;
  const read = (name) => (values.has(name) ? values.get(name) : "$-1\r\n");
  const write = (name, at) => {
    const value = valueOf(at, random.weighted({ 10: 2, 50_000: 1, 900_000: 2 }));
    values.set(name, bulk(value));
    return value;
  };
  const remove = (name) => Number(values.delete(name));
  const kinds = {
    get: (name) => [[["GET", name], read(name)]],
    swap(name, at) {
      const old = read(name);
      return [[["SET", name, write(name, at), "GET"], old]];
    },
    mget(name) {
      const names = [name, key(), key(), key()];
      return [[["MGET", ...names], array(names.map(read))]];
    },
    del(name) {
      const other = key();
      return [[["DEL", name, other], `:${remove(name) + remove(other)}\r\n`]];
    },
    dbsize: () => [[["DBSIZE"], `:${values.size}\r\n`]],
    transaction: (name) => [
      [["MULTI"], "+OK\r\n"],
      [["GET", name], "+QUEUED\r\n"],
      [["EXEC"], array([read(name)])],
    ],
    blocking: (_, at) => [
      [["RPUSH", "jobs", at], ":1\r\n"],
      [["BLPOP", "jobs", 0], array([bulk("jobs"), bulk(String(at))])],
    ],
  };
  const weights = { get: 120, swap: 16, mget: 30, del: 2, dbsize: 1, transaction: 1, blocking: 1 };
  return sequence(count).flatMap((at) => kinds[random.weighted(weights)](key(), at));
}

for (let seed = 1; seed <= 6; seed++)
  test(`seed ${seed}: mixed commands run once each and in order${seed % 2 === 0 ? ", while slots move" : ""}`, async (t) => {
    const { database, openSocket } = await setUp(t, 3);
    const steps = randomSteps(new Random(seed), 400);
    const { expect } = await openSocket();
    // The shards do not count at the same instant, so DBSIZE need not be exact while slots move.
    if (seed % 2 === 0) await database.ask("reshard", 5);
    await expect(seed % 2 === 0 ? steps.filter(([[name]]) => name !== "DBSIZE") : steps);
  });
