// betterAuthStorage() in Node: TTLs, full databases, and clients whose GET is stale.
// needs: redis-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadEngine, open } from "cachelet";
import { betterAuthStorage } from "cachelet/cache";
import { openShared } from "cachelet/deno";
import { connect } from "cachelet/remote";
import { serve } from "cachelet/server";
import { open as openSlim } from "cachelet/slim";
import { typed } from "cachelet/typed";
import { servedRedis } from "../clients/_redis.mjs";
import { Proxy } from "../contract/proxy.mjs";
import { freePort } from "../js/ports.mjs";
import { attempt } from "../support/attempt.mjs";
import { FakeKv } from "../support/fake-kv.mjs";
import { until } from "../support/wait.mjs";

const { redis } = servedRedis();
const KEY = "better-auth:token";

async function closing(t, opening) {
  const resource = await opening;
  t.after(() => resource.close());
  return resource;
}

function fill(db) {
  for (let at = 0; attempt(db, "SET", `filler:${at}`, "x".repeat(100));) at++;
  // Smaller writes may still fit.
  for (let at = 0; attempt(db, "SET", at, "");) at++;
}

/** Serves a database that is quick to fill. The result has the shape of that of `redis()`. */
async function smallServer(t) {
  const link = await open({ memoryLimit: "8mb" });
  const server = await serve(link, { port: 0, httpPort: false });
  t.after(() => server.close().finally(() => link.close()));
  return { link, port: server.resp[0].port };
}

for (const [build, openBuild] of Object.entries({ full: open, slim: openSlim })) {
  test(`${build}: TTLs are seconds, and may be fractional, zero or absent`, async (t) => {
    const db = await closing(t, openBuild({ now: () => 1e12 }));
    const { get, getAndDelete, set } = betterAuthStorage(db);
    for (const [ttl, pttl] of [
      [60, 60_000],
      [1.5, 1_500],
      [0.0001, 1],
      [undefined, -1],
      [null, -1],
      [Infinity, -1],
      [0, -2],
      [-1, -2],
    ]) {
      await set("token", "old", 5);
      await set("token", "new", ttl);
      const value = pttl === -2 ? null : "new";
      assert.deepEqual(
        [await get("token"), db.pttl(KEY), await getAndDelete("token")],
        [value, pttl, value],
        `ttl ${ttl}`,
      );
    }
    await assert.rejects(set("token", "new", NaN), RangeError);
    assert.equal(db.dbsize(), 0);
  });

  test(`${build}: only the first increment starts the window`, async (t) => {
    let now = 1e12;
    const db = await closing(t, openBuild({ now: () => now }));
    const { increment } = betterAuthStorage(db);
    for (const expected of [
      [1, 1_500],
      [2, 500],
      [1, 1_500],
    ]) {
      assert.deepEqual([await increment("token", 1.5), db.pttl(KEY)], expected);
      now += 1_000;
    }
    for (const ttl of [0, -1, NaN, undefined]) await assert.rejects(increment("token", ttl), RangeError);
    assert.equal(db.get(KEY), "1");
  });
}

test("values stay strings below the prefix, and anything but a client is refused", async (t) => {
  const db = await closing(t, open());
  const storage = betterAuthStorage(db.binary(), { prefix: "app:" });
  const json = '{"name":"Zoë"}';
  await storage.set("token", json);
  assert.deepEqual(
    [db.get("app:token"), await storage.get("token"), await storage.getAndDelete("token")],
    [json, json, json],
  );
  for (const other of [typed(db), Promise.resolve(db), undefined])
    assert.throws(() => betterAuthStorage(other), /expects a Cachelet client/);
});

test("a database that evicts causes one warning", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const local = (policy, openBuild = open) => closing(t, openBuild({ config: { "maxmemory-policy": policy } }));
  const remote = async (policy, denied) => {
    const server = await redis(undefined, "--maxmemory-policy", policy);
    const db = await closing(t, connect(`redis://127.0.0.1:${server.port}`));
    await db.call("ACL", "SETUSER", "default", denied);
    return db;
  };
  for (const db of [
    await local("noeviction"),
    await remote("noeviction", "-config"),
    await remote("volatile-random", "-info"),
    await local("allkeys-lru"),
    (await local("volatile-ttl", openSlim)).binary(),
    await remote("volatile-lru", "-config"),
  ])
    for (const key of ["first", "second"]) await betterAuthStorage(db).set(key, "ada", 60);
  const policies = mock.calls.map(({ arguments: [message] }) => /maxmemory-policy ([\w-]+)/.exec(message)?.[1]);
  assert.deepEqual(policies, ["allkeys-lru", "volatile-ttl", "volatile-lru"]);
});

test("an increment that the application's WATCH aborts is an error", async (t) => {
  const db = await closing(t, open());
  await db.asyncClient().watch("other");
  db.set("other", 1);
  await assert.rejects(betterAuthStorage(db).increment("token", 1), /WATCH/);
});

for (const [limit, options] of Object.entries({
  memoryLimit: { memoryLimit: "8mb" },
  maxmemory: { config: { maxmemory: "2mb" } },
})) {
  test(`at ${limit}, reads and deletions work and other writes reject`, async (t) => {
    const db = await closing(t, open(options));
    const storage = betterAuthStorage(db);
    for (const key of ["token", "once"]) await storage.set(key, "ada", 3600);
    fill(db);
    await assert.rejects(storage.set("new", "x".repeat(1000), 60), { code: "OOM" });
    await assert.rejects(storage.increment("x".repeat(1000), 60), (error) => (error.cause ?? error).code === "OOM");
    assert.deepEqual([await storage.get("token"), await storage.getAndDelete("once")], ["ada", "ada"]);
    await storage.delete("token");
    assert.equal(await storage.get("token"), null);
  });
}

for (const [name, create] of Object.entries({
  "the cache of connect()": (url) => connect(url, { cacheSize: 10_000 }),
  "an in-process replica": (url) => open({ replicaOf: url }),
})) {
  for (const isFull of [false, true])
    test(`a read bypasses ${name}, on ${isFull ? "a server at its memoryLimit" : "Redis"}`, async (t) => {
      const server = await (isFull ? smallServer(t) : redis());
      await server.link.call("CONFIG", "SET", "repl-diskless-sync-delay", "0");
      await server.link.call("SET", KEY, "ada");
      const proxy = await closing(t, Proxy.start(server.port));
      const db = await closing(t, create(`redis://127.0.0.1:${proxy.port}`));
      const storage = betterAuthStorage(db);
      assert.deepEqual([await storage.get("token"), await db.get(KEY)], ["ada", "ada"]);
      proxy.freeze();
      await server.link.call("DEL", KEY);
      if (isFull) {
        fill(server.link);
        assert.throws(() => server.link.call("GETEX", KEY, "EX", 60), { code: "OOM" });
      }
      assert.equal(await db.get(KEY), "ada");
      const read = storage.get("token");
      proxy.thaw();
      assert.equal(await read, null);
    });
}

test("a read-only replica server refuses the read instead of answering from its copy", async (t) => {
  const [master, replica] = [await redis(), await redis()];
  await replica.link.call("REPLICAOF", "127.0.0.1", String(master.port));
  const db = await closing(t, connect(`redis://127.0.0.1:${replica.port}`));
  await assert.rejects(betterAuthStorage(db).get("token"), { code: "READONLY" });
});

test("a Redis Cluster node accepts every request for its slots", async (t) => {
  const server = await redis(undefined, "--cluster-enabled", "yes", "--cluster-port", String(await freePort()));
  const db = await closing(t, connect(`redis://127.0.0.1:${server.port}`));
  await db.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383);
  await until(async () => (await db.call("CLUSTER", "INFO")).includes("cluster_state:ok"));
  const { get, getAndDelete, set, increment } = betterAuthStorage(db);
  await set("token", "ada", 60);
  assert.deepEqual(await Promise.all([get("token"), increment("attempts", 60), getAndDelete("token")]), [
    "ada",
    1,
    "ada",
  ]);
});

for (const shards of [1, 3]) {
  test(`a read bypasses maxStale and commits nothing on Deno KV, with shards: ${shards}`, async (t) => {
    const [kv, module] = [new FakeKv(), await loadEngine()];
    const writer = betterAuthStorage(await closing(t, openShared("auth", { kv, module, shards })));
    await writer.set("token", "ada", 3600);
    let commits = 0;
    const counted = kv.handle({ before: ({ kind }) => void (commits += kind === "commit" ? 1 : 0) });
    const db = await closing(t, openShared("auth", { kv: counted, module, maxStale: "1h" }));
    const storage = betterAuthStorage(db);
    commits = 0;
    assert.equal(await storage.get("token"), "ada");
    await writer.delete("token");
    assert.deepEqual([await db.get(KEY), await storage.get("token"), commits], ["ada", null, 0]);
  });
}
