// Rules of the client core that the contract matrix does not reach: the pool, connection state, and errors that
// a local workerd never produces.
// needs: redis-server
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { SessionExecutor } from "../../../dist/client/core/executor.js";
import { Pool } from "../../../dist/client/core/pool.js";
import { Scatter } from "../../../dist/client/scatter.js";
import { cacheletClient } from "../../../dist/cloudflare/client.js";
import { ClosedError } from "../../../dist/errors/index.js";
import { open } from "../../../dist/platform/node.js";
import { connect } from "../../../dist/remote/index.js";
import { serve } from "../../../dist/server/index.js";
import { memory } from "../../../dist/storage/memory.js";
import { openCluster } from "../../../dist/threads/node.js";
import { until } from "../../support/wait.mjs";
import { folder, servedRedis } from "../_redis.mjs";
import { freePort } from "../_server.mjs";
import { Proxy } from "../../contract/proxy.mjs";

const { redis } = servedRedis();
let server;
before(async () => (server = await redis(folder(), "--appendonly", "yes", "--appendfsync", "no")));

async function client(t, options) {
  const db = await connect(`redis://127.0.0.1:${server.port}`, options);
  t.after(() => db.close());
  return db;
}

const info = async (field) => Number(new RegExp(`^${field}:(\\d+)`, "m").exec(await server.link.call("INFO"))[1]);
const disconnectAll = () => server.link.call("CLIENT", "KILL", "TYPE", "normal");

/** Runs a module in a new process, and returns what it printed. It must exit by itself. */
async function program(source) {
  const imports = `import { connect } from "${new URL("../../../dist/remote/index.js", import.meta.url)}";`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", imports + source]);
  return stdout.trim();
}

/** Starts a loopback server that handles each connection with `handle`. Returns its URL. */
async function fakeServer(t, handle) {
  const sockets = [];
  const fake = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket.on("error", () => {}));
    handle(socket);
  });
  await once(fake.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    fake.close();
    for (const socket of sockets) socket.destroy();
  });
  return `redis://127.0.0.1:${fake.address().port}`;
}

test("transactions and blocking commands reuse their connections", async (t) => {
  const db = await client(t);
  const first = await info("total_connections_received");
  for (let round = 0; round < 50; round++) {
    await db.transaction("reused", async (_, multi) => (round % 2 ? multi.rpush("reused", round) : null));
    if (round % 2) assert.deepEqual(await db.blpop("reused", 0), ["reused", String(round)]);
  }
  assert.equal((await info("total_connections_received")) - first, 2);
});

test("a reused connection has none of the previous transaction's state", async (t) => {
  const db = await client(t);
  await db.transaction("abandoned", async () => null);
  await db.set("abandoned", "changed");
  let leaked;
  const options = { tries: 1 };
  await db.transaction("other", async (reader, multi) => ((leaked = reader), multi.get("other")), options);
  await assert.rejects(leaked.multi().set("other", 1).exec(), { name: "ClosedError" });
  await db.transaction("other", async (reader) => void (await reader.select(3)));
  assert.deepEqual(await db.transaction("other", async (_, multi) => multi.get("abandoned")), ["changed"]);
});

test("maxConnections bounds the pool, and further callers wait their turn", async (t) => {
  const db = await client(t, { maxConnections: 3 });
  const first = await info("total_connections_received");
  const count = (key) => db.transaction(key, async (_, multi) => multi.incr(key));
  const counts = await Promise.all(Array.from({ length: 100 }, (_, at) => count(`bounded:${at}`)));
  assert.deepEqual(new Set(counts.flat()), new Set([1]));
  assert.equal((await info("total_connections_received")) - first, 3);
});

test("a caller that gets no connection from the pool is rejected, aborted or closed", async (t) => {
  const db = await client(t, { maxConnections: 1, commandTimeout: 1_500 });
  const holder = db.blpop("held", 0);
  const abort = new AbortController();
  const aborted = db.blpop("held", 0, { signal: abort.signal });
  abort.abort();
  await assert.rejects(aborted, { name: "AbortError" });
  await assert.rejects(db.blpop("held", 0), { name: "ClosedError", message: /Increase maxConnections/ });
  const outcomes = Promise.allSettled([holder, db.blpop("held", 0)]);
  await db.close();
  assert.deepEqual(
    (await outcomes).map(({ reason }) => reason.message),
    ["this client is closed", "this client is closed"],
  );
});

for (const kind of ["Redis", "Cachelet", "Redis without CLIENT LIST"]) {
  test(`${kind}: a healthy blocking command outlasts its probes`, async (t) => {
    let url = `redis://127.0.0.1:${server.port}`;
    if (kind === "Cachelet") {
      const engine = await open();
      const listening = await serve(engine, { port: 0, httpPort: false });
      t.after(() => listening.close().then(() => engine.close()));
      url = `redis://127.0.0.1:${listening.resp[0].port}`;
    } else if (kind !== "Redis") {
      await server.link.call("ACL", "SETUSER", "plain", "on", ">secret", "~*", "+@all", "-client|list");
      url = url.replace("//", "//plain:secret@");
    }
    const db = await connect(url, { commandTimeout: 500 });
    t.after(() => db.close());
    const pings = async () => Number(/cmdstat_ping:calls=(\d+)/.exec(await db.info("commandstats"))[1]);
    const first = await pings();
    let hasSettled = false;
    const job = db.blpop("probed", 0).finally(() => (hasSettled = true));
    await until(async () => hasSettled || (await pings()) >= first + 3);
    await db.rpush("probed", "job");
    assert.deepEqual(await job, ["probed", "job"]);
  });
}

test("the login applies to pooled connections, and survives a reconnection", async (t) => {
  await server.link.call("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "&app:*", "+@all");
  const db = await client(t, { cacheSize: 10 });
  await db.set("private", "cached");
  await db.get("private");
  await db.call("AUTH", "app", "secret");
  await disconnectAll();
  await assert.rejects(db.get("private"), { code: "NOPERM" });
  await assert.rejects(db.blpop("private", 0), { code: "NOPERM" });
  await assert.rejects(db.subscribe("private"), { code: "NOPERM" });
});

test("a subscription ends with an error when its permission is revoked", async (t) => {
  await server.link.call("ACL", "SETUSER", "listener", "on", ">secret", "&news", "+@all");
  const db = await connect(`redis://listener:secret@127.0.0.1:${server.port}`);
  t.after(() => db.close());
  const ended = assert.rejects((await db.subscribe("news", () => {})).done, { code: "NOPERM" });
  await server.link.call("ACL", "SETUSER", "listener", "resetchannels");
  await ended;
});

test("a transaction opened with MULTI is restored, unless its watch was lost", async (t) => {
  const db = await client(t);
  const reconnected = async () => {
    await disconnectAll();
    assert.equal(await db.call("GET", "raw"), "QUEUED");
  };
  await db.get("raw");
  await db.call("MULTI");
  await db.call("INCR", "raw");
  await reconnected();
  assert.deepEqual(await db.call("EXEC"), [1, "1"]);

  await db.watch("raw");
  await db.call("MULTI");
  await db.call("INCR", "raw");
  await reconnected();
  assert.equal(await db.call("EXEC"), null);
  assert.deepEqual(await db.multi().incr("raw").exec(), [2]);
});

test("WAITAOF counts the client's own writes", async (t) => {
  const db = await client(t);
  await db.set("unsynced", 1);
  assert.deepEqual(await db.waitaof(1, 0, 50), [0, 0]);
});

test("a buffer may be reused as soon as its command was called", async (t) => {
  const db = (await client(t)).client();
  t.after(() => db.close());
  const buffer = Uint8Array.of(65);
  const written = db.set("buffer", buffer);
  buffer[0] = 66;
  await written;
  assert.equal(await db.get("buffer"), "A");
});

test("tracking cannot be turned off behind the cache, not even in a pipeline", async (t) => {
  const db = await client(t, { cacheSize: 10 });
  await assert.rejects(db.pipeline().call("CLIENT", "TRACKING", "OFF").exec(), /CLIENT TRACKING is not supported/);
});

test("a client of an intended replica gets READONLY, without a connection for each write", async (t) => {
  const replica = await redis(folder(), "--replicaof", "127.0.0.1", server.port);
  const db = await connect(`redis://127.0.0.1:${replica.port}`);
  t.after(() => db.close());
  const first = await db.clientId();
  const outcomes = await Promise.allSettled(Array.from({ length: 50 }, () => db.set("a", 1)));
  assert.deepEqual(new Set(outcomes.map(({ reason }) => reason.code)), new Set(["READONLY"]));
  assert.ok((await db.clientId()) - first < 10);
});

test("connect() reports why it failed", async (t) => {
  await assert.rejects(
    connect(`redis://127.0.0.1:${await freePort()}`),
    (error) => error.cause.code === "ECONNREFUSED",
  );
  const http = await fakeServer(t, (socket) => socket.write("HTTP/1.1 400 Bad Request\r\n\r\n"));
  await assert.rejects(connect(http), { name: "ClosedError", message: /invalid RESP reply/ });
  await assert.rejects(connect(http, { commandTimeout: -1 }), /commandTimeout must be a number of milliseconds/);
});

test("a connection that timed out does not keep the process alive", async (t) => {
  const silent = await fakeServer(t, () => {});
  const source = `await connect("${silent}", { connectTimeout: 100 }).catch((error) => console.log(error.cause.name));`;
  assert.equal(await program(source), "TimeoutError");
});

/** A namespace whose first `failures` stubs fail with an error that has `properties`, as Cloudflare's do. */
function failingNamespace(properties, failures = 1) {
  const error = Object.assign(new Error("from the platform"), properties);
  const namespace = { error, stubs: 0, calls: 0, idFromName: (name) => name };
  namespace.get = () => {
    const isBroken = ++namespace.stubs <= failures;
    const execute = async () => {
      namespace.calls++;
      if (isBroken) throw error;
      return new TextEncoder().encode(":1\r\n");
    };
    return { execute };
  };
  return namespace;
}

test("Durable Objects: a retryable error retries a read on a new stub, a limited number of times", async () => {
  const twice = failingNamespace({ retryable: true }, 2);
  assert.equal(await cacheletClient(twice, "a").exists("key"), 1);
  assert.deepEqual([twice.stubs, twice.calls], [3, 3]);
  const always = failingNamespace({ retryable: true }, Infinity);
  await assert.rejects(cacheletClient(always, "a").exists("key"), { name: "ClosedError", cause: always.error });
  assert.equal(always.calls, 4);
});

test("Durable Objects: nothing else is retried, and the next command uses a new stub", async () => {
  const read = (db) => db.exists("key");
  const write = (db) => db.incr("key");
  for (const [properties, command, isInterrupted] of [
    [{ retryable: true }, write, true],
    [{ retryable: true, overloaded: true }, read, false],
    [{ overloaded: true }, write, false],
    [{ remote: true }, write, false],
    [{}, read, false],
    [{}, write, true],
  ]) {
    const namespace = failingNamespace(properties);
    const db = cacheletClient(namespace, "a");
    const { error } = namespace;
    await assert.rejects(command(db), isInterrupted ? { name: "InterruptedError", cause: error } : error);
    assert.equal(namespace.calls, 1);
    assert.equal(await command(db), 1);
  }
});

test("a write that spans nodes is interrupted if one of them is unreachable", async () => {
  const unreachable = new ClosedError("the connection", new Error("timed out"));
  const scatter = new Scatter({
    owner: (slot) => slot >> 13,
    all: () => [0, 1],
    send: async (node, commands) => (node === 0 ? Promise.reject(unreachable) : commands.map(() => "OK")),
  });
  await assert.rejects(scatter.run([["MSET", "a", 1, "b", 2]], false), {
    name: "InterruptedError",
    cause: unreachable,
  });
  await assert.rejects(scatter.run([["MGET", "a", "b"]], false), unreachable);
  await assert.rejects(scatter.run([["SET", "b", 1]], false), unreachable);
});

test("closing a client closes all of its connections", async () => {
  const db = await connect(`redis://127.0.0.1:${server.port}`);
  await db.transaction("a", async (_, multi) => multi.get("a"));
  await db.subscribe("a");
  const blocked = assert.rejects(db.blpop("nothing", 0), { name: "ClosedError" });
  await until(async () => (await info("blocked_clients")) === 1);
  await db.close();
  await blocked;
  await until(async () => (await info("connected_clients")) === 1);
});

const untilBlocked = (count) => until(async () => (await info("blocked_clients")) === count);

test("without permission for CLIENT UNBLOCK, a cancelled pop reports that its outcome is unknown", async (t) => {
  await server.link.call("ACL", "SETUSER", "worker", "on", ">secret", "~*", "+@all", "-@dangerous");
  const db = await connect(`redis://worker:secret@127.0.0.1:${server.port}`);
  t.after(() => db.close());
  const controller = new AbortController();
  const { signal } = controller;
  const outcomes = Promise.allSettled([
    db.blpop("nothing", 0, { signal }),
    db.xread({ stream: "$" }, { block: 0, signal }),
    db.blpop("nothing", 0),
  ]);
  await untilBlocked(3);
  controller.abort();
  await db.close();
  const [popped, read, closed] = (await outcomes).map(({ reason }) => reason);
  assert.deepEqual([popped.name, popped.command, popped.cause], ["InterruptedError", "BLPOP", signal.reason]);
  assert.equal(read, signal.reason);
  assert.deepEqual([closed.name, closed.cause.name], ["InterruptedError", "ClosedError"]);
  await untilBlocked(0);
});

test("close() gives up on a server that does not confirm the cancellation", { timeout: 8_000 }, async (t) => {
  const proxy = await Proxy.start(server.port);
  t.after(() => proxy.close());
  const db = await connect(`redis://127.0.0.1:${proxy.port}`);
  const blocked = assert.rejects(db.blpop("nothing", 0), { name: "InterruptedError" });
  await untilBlocked(1);
  proxy.freeze();
  await db.close();
  await blocked;
});

test("close() waits for the reply to a write that was sent, or reports that it may have run", async (t) => {
  const proxy = await Proxy.start(server.port);
  t.after(() => proxy.close());
  const [db, frozen] = [
    await connect(`redis://127.0.0.1:${server.port}`),
    await connect(`redis://127.0.0.1:${proxy.port}`),
  ];
  await db.rpush("sent", ["a", "b"]);
  const popped = db.lpop("sent");
  await db.close();
  assert.equal(await popped, "a");
  proxy.freeze();
  const outcomes = Promise.allSettled([frozen.lpop("sent"), frozen.llen("sent")]);
  await frozen.close();
  assert.deepEqual(
    (await outcomes).map(({ reason }) => reason.name),
    ["InterruptedError", "ClosedError"],
  );
});

test("a busy event loop does not use up the time that close() waits for replies", async (t) => {
  const db = await client(t);
  await db.rpush("stalled", "a");
  const blocked = db.blpop("stalled:later", 0);
  await untilBlocked(1);
  const other = await client(t);
  await other.ping();
  // From here, the event loop runs its timers before it reads from sockets.
  await new Promise(setImmediate);
  const popped = other.lpop("stalled");
  const outcomes = Promise.allSettled([blocked, popped, db.close(), other.close()]);
  // close() starts its timers after a few microtasks.
  for (let i = 0; i < 20; i++) await undefined;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);
  const [cancelled, written] = await outcomes;
  assert.deepEqual([cancelled.reason.name, written.value], ["ClosedError", "a"]);
});

test("closing the threads lets the writes and pipelines of all their clients finish", async () => {
  const db = await openCluster({ workers: 2 });
  const worker = db.client();
  await db.rpush("{b}jobs", ["a", "b", "c"]);
  const pipeline = worker.pipeline().blpop("{b}jobs", 0).blpop("{c}jobs", 0).incr("{c}n").exec();
  await until(async () => (await db.llen("{b}jobs")) === 2);
  const [replies, ...popped] = await Promise.all([pipeline, worker.lpop("{b}jobs"), db.lpop("{b}jobs"), db.close()]);
  assert.deepEqual(replies, [["{b}jobs", "a"], null, 1]);
  assert.deepEqual(popped.sort(), ["b", "c", undefined]);
});

test("closing a replica returns the reply to a write that was sent", async () => {
  const db = await open({ replicaOf: `redis://127.0.0.1:${server.port}` });
  const worker = db.asyncClient();
  await worker.rpush("replicated", "a");
  const popped = worker.pipeline().lpop("replicated").exec();
  popped.catch(() => {});
  await new Promise(setImmediate);
  await db.close();
  assert.deepEqual(await popped, ["a"]);
});

test("a pipeline that close() finishes does not write after the database was cleared", async () => {
  const clears = { count: 0 };
  const sent = [];
  const send = (batch) => {
    for (const { commands, resolve } of batch) {
      sent.push(...commands.map(([name]) => name));
      if (commands[0][0] !== "XREAD") resolve(commands.map(() => 1));
    }
  };
  const endpoint = { name: "a mock", traits: { clears }, open: () => ({ send, close() {} }) };
  const executor = new SessionExecutor(new Pool(endpoint));
  const commands = [
    ["INCR", "n"],
    ["XREAD", "BLOCK", 0, "STREAMS", "s", "$"],
    ["SET", "k", "old"],
  ];
  const rejected = assert.rejects(executor.batch(commands, false, false), { name: "InterruptedError" });
  await until(() => sent.includes("XREAD"));
  clears.count++;
  await Promise.all([executor.close(), rejected]);
  assert.ok(!sent.includes("SET"));
});

test("in process, a popped element whose reply waits for the store survives an abort and close()", async () => {
  const inner = memory();
  const openStore = async (...args) => {
    const store = await inner.open(...args);
    const write = store.write.bind(store);
    const slowWrite = (...batch) => new Promise((resolve) => setTimeout(resolve, 2)).then(() => write(...batch));
    return Object.defineProperties(store, { synchronous: { value: false }, write: { value: slowWrite } });
  };
  const storage = { description: "a slow store", open: openStore };
  const db = await open({ storage, config: { appendonly: "yes", appendfsync: "always" } });
  const worker = db.asyncClient();
  const controller = new AbortController();
  const { signal } = controller;
  const popped = [worker.blpop("jobs", 0, { signal }), worker.blpop("jobs", 0)];
  db.rpush("jobs", ["a", "b"]);
  // The reply to its SELECT is held back too, although this command is still blocked.
  void worker.select(1);
  const blocked = assert.rejects(worker.blpop("jobs", 0), { name: "ClosedError" });
  controller.abort();
  await worker.close();
  await db.close();
  assert.deepEqual((await Promise.all(popped)).flat(), ["jobs", "a", "jobs", "b"]);
  await blocked;
});
