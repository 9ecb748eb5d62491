// cachelet/cache on a real Redis: round trips, restricted and full servers, timeouts, and other processes.
// needs: redis-server
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createCache } from "cachelet/cache";
import { connect } from "cachelet/remote";
import { Proxy } from "../contract/proxy.mjs";
import { until } from "../support/wait.mjs";
import { servedRedis } from "../clients/_redis.mjs";

const { redis } = servedRedis();

async function start(t, { login = "", settings = [], ...options } = {}) {
  const server = await redis(undefined, ...settings);
  const proxy = await Proxy.start(server.port);
  const client = await connect(`redis://${login}127.0.0.1:${proxy.port}`, options);
  t.after(() => client.close().finally(() => proxy.close()));
  const roundTrips = async (work) => {
    const before = proxy.roundTrips;
    await work();
    return proxy.roundTrips - before;
  };
  return { client, proxy, roundTrips, admin: server.link };
}

const STRICT = { timeout: "1m", onError: assert.ifError };

for (const cacheSize of [0, 1000]) {
  test(`a hit takes one round trip, a miss two and tags one more, with cacheSize ${cacheSize}`, async (t) => {
    const { client, proxy, roundTrips } = await start(t, { cacheSize });
    const cache = createCache(client, STRICT);
    const cases = [{}, { ttl: "1h", stale: "1h" }, { ttl: () => "1h", tags: ["a", "b"] }, { stale: 1, tags: ["a"] }];
    for (const [key, options] of cases.entries()) {
      const wrap = (load = () => 1) => roundTrips(() => cache.wrap(String(key), load, options).catch(() => {}));
      const miss = options.tags ? 3 : 2;
      assert.deepEqual([await wrap(() => undefined), await wrap(() => Promise.reject(new Error()))], [miss, miss]);
      assert.deepEqual([await wrap(), await wrap()], [miss, 1]);
      // The server's invalidation for the write may arrive after the first hit.
      assert.ok((await wrap()) <= 1);
      assert.equal(await wrap(), cacheSize > 0 && key === 0 ? 0 : 1);
      await (options.tags ? cache.deleteByTag("a") : cache.delete(String(key)));
      assert.deepEqual([await wrap(), await wrap()], [miss, 1]);
    }
    assert.deepEqual([cache.stats.hits, proxy.connections], [16, 1]);
  });
}

test("a hit changes nothing, and is served by a full or read-only server", async (t) => {
  const { client, proxy, admin } = await start(t, { cacheSize: 0 });
  const errors = [];
  const cache = createCache(client, { ...STRICT, tags: ["t"], onError: (error) => errors.push(error.code) });
  const changes = async () => /rdb_changes_since_last_save:(\d+)/.exec(await client.info("persistence"))[1];
  await cache.set("a", 1);
  const before = await changes();
  assert.deepEqual([await cache.wrap("a", () => 2), await changes()], [1, before]);
  for (const restriction of [
    ["CONFIG", "SET", "maxmemory", 1],
    ["ACL", "SETUSER", "default", "-@write"],
  ]) {
    await admin.call(...restriction);
    assert.deepEqual([await cache.wrap("a", () => 2), await cache.wrap("b", () => 2)], [1, 2]);
  }
  assert.deepEqual(errors, ["OOM", "NOPERM"]);
  const writes = proxy.count("SET");
  assert.deepEqual([await cache.wrap("a", () => 2), proxy.count("SET")], [1, writes]);
});

test("a server that refuses scripts caches too, and rejects an outdated load", async (t) => {
  const settings = ["--user", "app", "on", ">secret", "~*", "+@all", "-@scripting"];
  const { client, proxy } = await start(t, { login: "app:secret@", settings });
  const cache = createCache(client, STRICT);
  for (const key of "abc") assert.deepEqual([await cache.wrap(key, () => key), await cache.get(key)], [key, key]);
  await cache.wrap("d", () => cache.set("d", "newer").then(() => "older"));
  assert.deepEqual([await cache.get("d"), proxy.connections], ["newer", 2]);
});

test("an unresponsive server opens the circuit, gets one warning, and is used again when it recovers", async (t) => {
  const { client, proxy } = await start(t, { commandTimeout: 0 });
  const warn = t.mock.method(console, "warn", () => {});
  const wrap = (key, value) => createCache(client, { timeout: 400, lockTtl: "1h" }).wrap(key, () => value);
  proxy.freeze();
  assert.deepEqual(await Promise.all([wrap("a", 1), wrap("b", 2), wrap("c", 3)]), [1, 2, 3]);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  for (let at = 0; at < 100; at++) assert.equal(await wrap(`skipped:${at}`, at), at);
  await assert.rejects(createCache(client, { timeout: 400 }).delete("invalidated"), { name: "TimeoutError" });
  t.mock.timers.reset();

  proxy.thaw();
  // The late requests took their locks and released them. Only the invalidation was sent while the circuit was open.
  assert.deepEqual([await client.keys("*"), proxy.count("CACHE:K:SKIPPED:0")], [[], 0]);
  assert.equal(proxy.count("CACHE:K:INVALIDATED"), 1);
  await until("values are cached again", async () => (await wrap("a", "cached"), await wrap("a")) === "cached");
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[0]),
    [
      'cachelet: the cache "cache:" failed: the database did not respond within 400 ms. Pass onError to see further errors',
    ],
  );
});

test("a waiter in another process gets the name, message, code and status of the loader's error", async (t) => {
  const { client } = await start(t);
  // The CommonJS copy of the package shares no memory with this one.
  const other = createRequire(import.meta.url)("cachelet/cache").createCache(client, STRICT);
  const fields = { name: "NotFoundError", message: "no such user", code: "E404", status: 404 };
  let waiter;
  const load = async () => {
    waiter = other.wrap("a", () => "loaded again").catch((error) => error);
    await until(async () => (await client.keys("cache:o:*")).length > 0);
    throw Object.assign(new Error(), fields, { password: "secret" });
  };
  await assert.rejects(createCache(client, STRICT).wrap("a", load), fields);
  assert.ok((await waiter) instanceof Error);
  assert.deepEqual({ ...(await waiter) }, fields);
});

test("a Buffer stays a Buffer, and its pool is not stored", async (t) => {
  const { client } = await start(t);
  const cache = createCache(client, STRICT);
  await cache.set("a", { bytes: Buffer.from("abc") });
  assert.deepEqual(await cache.get("a"), { bytes: Buffer.from("abc") });
  assert.ok((await client.strlen("cache:k:a")) < 100);
});
