// Mistaken calls fail at once, and all entry points share their conventions. tests/contract covers each client.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as cachelet from "cachelet";
import { openCluster } from "cachelet/cluster";
import { restHandler, upgradeWebSocket } from "cachelet/http";
import { connectionTo, serverAt } from "cachelet/ioredis";
import { connect } from "cachelet/remote";
import { listen, serve } from "cachelet/server";
import { workersKV } from "cachelet/storage/workers-kv";
import { unstorageDriver } from "cachelet/unstorage";

async function openForTest(t) {
  const db = await cachelet.open();
  t.after(() => db.close());
  return db;
}

async function listenForTest(t, db) {
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close());
  return listener.port;
}

test("a number in place of a script's keys is their count, and a wrong count throws", async (t) => {
  const db = await openForTest(t);
  const script = "return { KEYS, ARGV }";
  const sha = db.scriptLoad(script);
  db.functionLoad(`#!lua name=lib
    redis.register_function{ function_name = "both", callback = function(...) return { ... } end, flags = { "no-writes" } }`);
  const methods = { eval: script, evalRo: script, evalsha: sha, evalshaRo: sha, fcall: "both", fcallRo: "both" };
  for (const [method, first] of Object.entries(methods)) {
    const expected = [["lock"], ["token"]];
    for (const args of [
      [1, "lock", "token"],
      [1n, ["lock"], ["token"]],
      [["lock"], "token"],
      ["lock", "token"],
    ]) {
      assert.deepEqual(db[method](first, ...args), expected);
      assert.deepEqual(await db.asyncClient()[method](first, ...args), expected);
      assert.deepEqual(
        db
          .multi()
          [method](first, ...args)
          .exec(),
        [expected],
      );
    }
    assert.deepEqual(db[method](first, 0), [[], []]);
    assert.deepEqual(db[method](first, [1], 2), [["1"], ["2"]]);
    const error = { name: "TypeError", message: /expects an array of keys, or their number from 0 to 1, got/ };
    for (const count of [2, -1, 0.5, NaN, "1"]) {
      assert.throws(() => db[method](first, count, "lock"), error);
      await assert.rejects(db.asyncClient()[method](first, count, "lock"), error);
    }
  }
  db.hset("hash", 1, "value");
  assert.deepEqual(db.hexpire("hash", 10, 1), [1]);
});

test("a cluster routes a script by the keys that follow their count", async (t) => {
  const client = await openCluster({ workers: 2 });
  t.after(() => client.close());
  await client.mset({ a: "1", b: "2" });
  for (const key of ["a", "b"]) assert.equal(await client.eval("return redis.call('DEL', KEYS[1])", 1, key, "x"), 1);
});

test("transaction() rejects if its callback queues commands and returns nothing", async (t) => {
  const client = (await openForTest(t)).asyncClient();
  assert.equal(await client.transaction("n", async () => {}), null);
  assert.equal(await client.transaction("n", async (_, multi) => (multi.incr("n"), null)), null);
  const forgetful = client.transaction("n", async (_, multi) => void multi.incr("n"));
  await assert.rejects(forgetful, { name: "TypeError", message: /Return multi/ });
  assert.equal(await client.get("n"), null);
  const eager = client.transaction("n", async (_, multi) => multi.incr("n").exec());
  await assert.rejects(eager, { name: "TypeError", message: /do not call exec/ });
});

test("multi() and pipeline() refuse ioredis' array of commands", async (t) => {
  const db = await openForTest(t);
  for (const client of [db, db.asyncClient()])
    for (const method of ["multi", "pipeline"])
      assert.throws(() => client[method]([["set", "a", "1"]]), { name: "TypeError", message: /Chain the commands/ });
});

test("the synchronous client refuses a second channel in place of the listener", async (t) => {
  const db = await openForTest(t);
  assert.throws(() => db.subscribe("a", "b"), TypeError);
  assert.equal(db.publish("a", "message"), 0);
});

test("functions that need the engine refuse an async client", async (t) => {
  const client = (await openForTest(t)).asyncClient();
  const request = new Request("https://cache.test/ping");
  const expected = { name: "TypeError", message: /expects an in-process database from open.*got an async client/ };
  await assert.rejects(serve(client, { port: "none", httpPort: "none" }), expected);
  await assert.rejects(listen(client, { port: 0 }), expected);
  assert.throws(() => restHandler(client, { token: null }), expected);
  assert.throws(() => upgradeWebSocket(request, client), expected);
  assert.throws(() => connectionTo(client), expected);
  assert.throws(() => restHandler(Promise.resolve(), { token: null }), /got a promise/);
  assert.match(await (await restHandler(() => client, { token: null })(request)).text(), expected.message);
});

test("an in-process pipeline runs before exec() returns, up to a command that blocks", async (t) => {
  const db = await openForTest(t);
  const client = db.asyncClient();
  const replies = client.pipeline().rpush("q", 1).blpop("q", 0).incr("n").blpop("q", 0).incr("n").exec();
  assert.equal(db.get("n"), "1");
  assert.equal(await client.rpush("q", 2), 1);
  assert.deepEqual(await replies, [1, ["q", "1"], 1, ["q", "2"], 2]);

  const queued = client.pipeline().call("MULTI").blpop("q", 0).call("EXEC");
  assert.deepEqual(await queued.exec(), ["OK", "QUEUED", [null]]);
  assert.throws(() => client.pipeline().blpop("q", 0, { signal: AbortSignal.abort() }), /takes no signal/);
  const blocked = client.pipeline().blpop("q", 0).incr("n").exec();
  await client.close();
  await assert.rejects(blocked, cachelet.ClosedError);
  assert.equal(db.get("n"), "2");
});

test("MIGRATE works on an in-process async client", async (t) => {
  const [source, target] = [await openForTest(t), await openForTest(t)];
  const port = await listenForTest(t, target);
  const client = source.asyncClient();
  source.mset({ a: 1, b: 2, c: 3 });
  assert.equal(await client.call("MIGRATE", "127.0.0.1", port, "a", 0, 5_000), "OK");
  assert.equal(await client.migrate("127.0.0.1", port, "b", 0, 5_000), "OK");
  assert.deepEqual(await client.pipeline().migrate("127.0.0.1", port, "c", 0, 5_000).dbsize().exec(), ["OK", 0]);
  assert.deepEqual(target.mget("a", "b", "c"), ["1", "2", "3"]);
});

test("WAIT on an in-process async client counts the client's own writes", async (t) => {
  const master = await openForTest(t);
  const replica = await cachelet.open({ replicaOf: `redis://127.0.0.1:${await listenForTest(t, master)}` });
  t.after(() => replica.close());
  const client = master.asyncClient();
  for (const value of ["1", "2", "3"]) {
    assert.deepEqual(await client.pipeline().set("a", value).wait(1, 10_000).exec(), ["OK", 1]);
    assert.equal(replica.get("a"), value);
    await client.set("b", value);
    assert.equal(await client.wait(1, 10_000), 1);
    assert.equal(replica.get("b"), value);
  }
});

test("commands that fail together each get their own caller's stack", async (t) => {
  const db = await openForTest(t);
  const listener = await listen(db, { port: 0 });
  t.after(() => listener.close());
  const client = await connect(`redis://127.0.0.1:${listener.port}`, { connectTimeout: "1s" });
  t.after(() => client.close());
  await listener.close();
  const firstCaller = async () => void (await client.exists("a"));
  const secondCaller = async () => void (await client.exists("b"));
  const [first, second] = (await Promise.allSettled([firstCaller(), secondCaller()])).map(({ reason }) => reason);
  assert.match(first.stack, /^ClosedError: .*firstCaller/s);
  assert.match(second.stack, /^ClosedError: .*secondCaller/s);
  assert.ok(second instanceof cachelet.ClosedError && second.cause !== undefined);
});

test("the synchronous client's errors have the caller's stack", async (t) => {
  const db = await openForTest(t);
  db.set("text", "text");
  for (const call of [() => db.incr("text"), () => db.call("INCR", "text"), () => db.multi().incr("text").exec()])
    assert.throws(call, ({ stack }) => stack.includes(import.meta.url));
});

test("options that are times accept a Duration", async (t) => {
  const db = await openForTest(t);
  const url = `redis://127.0.0.1:${await listenForTest(t, db)}`;
  await (await connect(url, { connectTimeout: "5s", commandTimeout: "1m" })).close();
  await assert.rejects(connect(url, { commandTimeout: "soon" }), /commandTimeout must be .* a duration/);

  await unstorageDriver(db, { base: "s:", ttl: "2h" }).setItem("unit", "value");
  await unstorageDriver(db, { base: "s:", ttl: 7_200 }).setItem("seconds", "value");
  for (const key of ["s:unit", "s:seconds"]) assert.equal(Math.round(db.ttl(key) / 3_600), 2);

  const never = () => new Promise(() => {});
  const storage = workersKV({ get: never, list: never, put: never, delete: never }, { timeout: "20ms" });
  await assert.rejects(cachelet.open({ storage }), /no response within 0.02 s/);

  const server = serverAt("durations");
  t.after(() => server.close());
  server.db.set("a", 1, { ex: 3_000 });
  server.advance("1h");
  assert.equal(server.db.get("a"), null);
});

for (const entry of ["remote", "cluster", "tabs", "slim/tabs", "session", "deno", "durable-object/client"]) {
  test(`cachelet/${entry} exports the error classes`, async () => {
    const exports = await import(`cachelet/${entry}`);
    const names = Object.keys(cachelet).filter((name) => name.endsWith("Error"));
    assert.ok(names.length >= 7);
    for (const name of names) assert.equal(exports[name], cachelet[name], name);
  });
}

test("after an async client was closed, asyncClient() returns a new one", async (t) => {
  const db = await openForTest(t);
  await db.asyncClient().close();
  assert.equal(await db.asyncClient().ping(), "PONG");
  assert.equal(db.asyncClient(), db.asyncClient());
});

test("a cluster routes MIGRATE by its KEYS, and runs nothing behind a refused MULTI", async (t) => {
  const target = await openForTest(t);
  const port = await listenForTest(t, target);
  const client = await openCluster({ workers: 2 });
  t.after(() => client.close());
  for (const key of ["a", "b"]) {
    await client.set(key, key);
    assert.equal(await client.call("MIGRATE", "127.0.0.1", port, "", 0, 10_000, "REPLACE", "KEYS", key), "OK");
  }
  assert.deepEqual(target.mget("a", "b"), ["a", "b"]);
  const pipeline = client.pipeline().call("MULTI").incr("n").call("DISCARD").get("n");
  const [, incremented, , value] = await pipeline.exec({ keepErrors: true });
  assert.match(incremented.message, /MULTI requires a connection/);
  assert.equal(value, null);
});
