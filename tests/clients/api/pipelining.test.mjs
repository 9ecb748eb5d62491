// Automatic pipelining: the commands of one tick travel together, and behave as if they had been sent singly.
import assert from "node:assert/strict";
import { test } from "node:test";
import FakeTimers from "@sinonjs/fake-timers";
import { dialNode } from "../../../dist/database/sockets.js";
import { open } from "../../../dist/platform/node.js";
import { connect } from "../../../dist/remote/index.js";
import { serve } from "../../../dist/server/index.js";
import { mockObject, outcomes, platformError } from "../../cloudflare/mock-object.mjs";

async function setUp(t) {
  const object = await mockObject(t);
  return { object, client: object.client() };
}

const namesOf = ({ calls }) => calls.map((call) => (Array.isArray(call) ? call.map(([name]) => name).join(" ") : call));

test("one call keeps the order, the errors and the text or binary mode of each command", async (t) => {
  const { object, client } = await setUp(t);
  const results = await outcomes(
    client.set("n", 1),
    client.binary().get("n"),
    client.lpop("n"),
    client.set("n", () => {}),
    client.pipeline().incr("n").incr("n").exec(),
    client.get("n"),
  );
  assert.deepEqual(results, ["OK", Uint8Array.of(49), "WRONGTYPE", "TypeError", [2, 3], "3"]);
  assert.equal(object.calls.length, 1);
});

test("a loop of concurrent workers takes one call for each round", async (t) => {
  const { object, client } = await setUp(t);
  const work = async () => {
    for (let round = 0; round < 3; round++) await client.incr("n");
  };
  await Promise.all(Array.from({ length: 50 }, work));
  assert.deepEqual(
    object.calls.map(({ length }) => length),
    [50, 50, 50],
  );
});

test("SELECT, transactions, blocking and large commands travel alone", async (t) => {
  const { object, client } = await setUp(t);
  const results = await outcomes(
    client.incr("n"),
    client.select(1),
    client.incr("n"),
    client.multi().incr("n").exec(),
    client.rpush("list", "a"),
    client.pipeline().call("BLPOP", "list", 1).exec(),
    client.get("n"),
    client.set("large", "x".repeat(1 << 20)),
    client.get("n"),
  );
  assert.deepEqual(results, [1, "OK", 1, [2], 1, [["list", "a"]], "2", "OK", "2"]);
  const expected = ["INCR", "SELECT", "INCR", "MULTI INCR EXEC", "RPUSH", "BLPOP", "GET", "SET", "GET"];
  assert.deepEqual(namesOf(object), expected);
});

test("many values are divided among calls that stay below the RPC limit", async (t) => {
  const { object, client } = await setUp(t);
  const value = "x".repeat(400_000);
  await Promise.all(Array.from({ length: 6 }, () => client.set("key", value)));
  assert.deepEqual(namesOf(object), ["SET SET", "SET SET", "SET SET"]);
});

test("WATCH and a transaction opened with MULTI work within one tick", async (t) => {
  const { client } = await setUp(t);
  const raw = [client.call("MULTI"), client.incr("n"), client.incr("n"), client.call("EXEC")];
  assert.deepEqual(await outcomes(...raw), ["OK", "QUEUED", "QUEUED", [1, 2]]);
  const watched = [client.watch("n"), client.incr("n"), client.multi().incr("n").exec(), client.get("n")];
  assert.deepEqual(await outcomes(...watched), ["OK", 3, null, "3"]);
});

test("after a restart, the reads of a call are retried and its writes are interrupted", async (t) => {
  const { object, client } = await setUp(t);
  object.once((execute) => (execute(), Promise.reject(platformError({ retryable: true }))));
  const results = await outcomes(client.incr("n"), client.get("n"), client.incr("m"), client.exists("m"));
  assert.deepEqual(results, ["InterruptedError", "1", "InterruptedError", 1]);
  assert.deepEqual(namesOf(object), ["INCR GET INCR EXISTS", "GET EXISTS"]);
});

test("after a timeout, the reads of a call are retried and its writes are interrupted", async (t) => {
  const object = await mockObject(t);
  const client = object.client({ commandTimeout: 50 });
  object.hold();
  assert.deepEqual(await outcomes(client.incr("n"), client.get("n")), ["InterruptedError", "1"]);
});

test("a command that cannot be serialized fails alone", async (t) => {
  const { object, client } = await setUp(t);
  object.intercept = (execute, commands) =>
    commands.flat().includes("bad") ? Promise.reject(platformError({ name: "DataCloneError" })) : execute();
  assert.deepEqual(await outcomes(client.incr("n"), client.incr("bad"), client.incr("n")), [1, "DataCloneError", 2]);
});

test("if the object throws, reads are repeated and writes are not", async (t) => {
  const { object, client } = await setUp(t);
  object.once((execute) => (execute(), Promise.reject(platformError({ remote: true }))));
  assert.deepEqual(await outcomes(client.incr("n"), client.get("n")), ["Error", "1"]);
  object.once(() => Promise.reject(platformError({ overloaded: true })));
  assert.deepEqual(await outcomes(client.incr("n"), client.get("n")), ["Error", "Error"]);
});

test("a command that the object skipped is sent again, but a script cannot claim that", async (t) => {
  const { object, client } = await setUp(t);
  object.once(() =>
    new TextEncoder().encode("-ERR it would block\r\n-ERR not run: an earlier command would block\r\n"),
  );
  assert.deepEqual(await outcomes(client.incr("m"), client.incr("n")), ["ERR", 1]);
  const forge = "redis.call('INCR', 'n') return redis.error_reply('ERR not run: forged')";
  assert.deepEqual(await outcomes(client.ping(), client.call("EVAL", forge, 0)), ["PONG", "ERR"]);
  assert.equal(object.db.get("n"), "2");
});

test("durable(), close(), blocking commands and subscriptions do not overtake earlier commands", async (t) => {
  const { object, client } = await setUp(t);
  await Promise.all([client.set("a", 1), client.durable()]);
  assert.deepEqual(namesOf(object), ["SET", "durable"]);
  const queue = [client.rpush("jobs", "old"), client.del("jobs"), client.rpush("jobs", "new"), client.blpop("jobs", 0)];
  assert.deepEqual(await outcomes(...queue), [1, 1, 1, ["jobs", "new"]]);
  const [receivers] = await Promise.all([client.publish("news", "early"), client.subscribe("news")]);
  assert.equal(receivers, 0);
  assert.deepEqual(await outcomes(client.incr("n"), client.close()), [1, undefined]);
});

test("fake timers do not hold commands back", async (t) => {
  const { object, client } = await setUp(t);
  const clock = FakeTimers.install({ toFake: ["setTimeout", "setImmediate", "queueMicrotask", "Date"] });
  try {
    assert.deepEqual(await outcomes(client.incr("n"), client.incr("n")), [1, 2]);
  } finally {
    clock.uninstall();
  }
  assert.equal(object.calls.length, 1);
});

test("a remote client writes the commands of one tick to its socket at once", async (t) => {
  const db = await open();
  const server = await serve(db, { port: 0, httpPort: false });
  t.after(() => server.close().then(() => db.close()));
  let writes = 0;
  const dial = async (...address) => {
    const { readable, writable } = await dialNode(...address);
    const writer = writable.getWriter();
    const write = (bytes) => (writes++, writer.write(bytes));
    return { readable, writable: new WritableStream({ write, close: () => writer.close() }) };
  };
  const client = await connect(`redis://127.0.0.1:${server.resp[0].port}`, { dial });
  writes = 0;
  const counts = await Promise.all(Array.from({ length: 50 }, () => client.incr("n")));
  await client.close();
  assert.deepEqual([counts.at(-1), writes], [50, 1]);
});
