// withLock(): waiting, renewal and loss. tests/contract/features/lock.mjs runs it on every client.
// needs: redis-server
import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, test } from "node:test";
import { withLock } from "cachelet/cache";
import { connect } from "cachelet/remote";
import { open } from "cachelet/slim";
import { locks } from "../../examples/recipes/lock.mjs";
import { servedRedis } from "../clients/_redis.mjs";
import { Proxy } from "../contract/proxy.mjs";
import { sleep, until } from "../support/wait.mjs";

const { redis } = servedRedis();
const LOST = { name: "LockLostError" };

async function slim(t) {
  const db = await open();
  t.after(() => db.close());
  return { client: db.asyncClient() };
}

async function remote(t) {
  const proxy = await Proxy.start((await redis()).port);
  const client = await connect(`redis://127.0.0.1:${proxy.port}`, { cacheSize: 0 });
  t.after(() => client.close().finally(() => proxy.close()));
  return { client, proxy };
}

async function withoutScripts(t) {
  const { client } = await remote(t);
  await client.call("ACL", "SETUSER", "default", "-eval");
  return { client };
}

describe("withLock()", { concurrency: true, timeout: 60_000 }, () => {
  for (const start of [slim, remote, withoutScripts]) {
    test(`${start.name}: renewals outlast the TTL and a lost reply`, async (t) => {
      const { client, proxy } = await start(t);
      const cut = proxy?.intercept("EVAL", "reply").then(() => proxy.cut());
      const work = async (signal) => {
        await Promise.all([cut, sleep(6_100)]);
        await assert.rejects(withLock(client, "a", assert.fail, { wait: 30 }), { name: "LockTimeoutError" });
        return signal.aborted;
      };
      assert.equal(await withLock(client, "a", work, { ttl: "6s" }), false);
      assert.equal(await client.dbsize(), 0);
    });

    test(`${start.name}: a renewal or the release reports a loss, and leaves the next holder's lock`, async (t) => {
      const { client } = await start(t);
      const untilLost = (signal) => Promise.all([once(signal, "abort"), client.set("lock:a", "next")]);
      await assert.rejects(withLock(client, "a", untilLost, { ttl: "6s" }), LOST);
      await assert.rejects(
        withLock(client, "b", () => client.set("lock:b", "next")),
        LOST,
      );
      assert.deepEqual(await client.mget("lock:a", "lock:b"), ["next", "next"]);
    });

    test(`${start.name}: a full database renews its locks`, async (t) => {
      const { client } = await start(t);
      const work = async () => {
        await client.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
        await sleep(6_100);
        return client.exists("lock:a");
      };
      assert.equal(await withLock(client, "a", work, { ttl: "6s" }), 1);
      assert.equal(await client.dbsize(), 0);
    });

    test(`${start.name}: a full database releases its locks, and refuses new ones`, async (t) => {
      const { client } = await start(t);
      await withLock(client, "a", () => client.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1));
      assert.equal(await client.dbsize(), 0);
      await assert.rejects(withLock(client, "b", assert.fail), { code: "OOM" });
    });
  }

  test("the signal aborts while the server is silent", async (t) => {
    const { client, proxy } = await remote(t);
    const work = async (signal) => {
      proxy.freeze();
      await once(signal, "abort");
      proxy.thaw();
    };
    await assert.rejects(withLock(client, "a", work, { ttl: "5s" }), { ...LOST, message: /not renewed in time/ });
  });

  for (const part of ["request", "reply"]) {
    test(`a release that loses its ${part} is not a lost lock`, async (t) => {
      const { client, proxy } = await remote(t);
      const cut = proxy.intercept("EVAL", part).then(() => proxy.cut());
      assert.equal(await withLock(client, "a", () => "done"), "done");
      await cut;
      assert.equal(await client.dbsize(), 0);
    });
  }

  test("it waits for the lock of a crashed holder, and excludes the lock recipe", async (t) => {
    const { client } = await remote(t);
    const acquire = locks(client, { ttl: 200 });
    await acquire("a");
    assert.equal(await withLock(client, "a", () => acquire("a")), null);
  });

  test("the caller's signal stops a waiter and reaches the holder, whose error releases the lock", async (t) => {
    const { client } = await slim(t);
    const controller = new AbortController();
    const options = { signal: controller.signal, wait: Infinity };
    const work = async (signal) => {
      const waiter = withLock(client, "a", assert.fail, options);
      controller.abort(new Error("stop"));
      await assert.rejects(waiter, /stop/);
      assert.equal(await client.dbsize(), 1);
      signal.throwIfAborted();
    };
    await assert.rejects(withLock(client, "a", work, options), { message: "stop" });
    assert.equal(await client.dbsize(), 0);
  });

  test("the caller's signal ends a request that hangs, and the late lock is released", async (t) => {
    const { client, proxy } = await remote(t);
    const controller = new AbortController();
    proxy.freeze();
    const waiter = withLock(client, "a", assert.fail, { signal: controller.signal, ttl: "1h" });
    controller.abort(new Error("stop"));
    await assert.rejects(waiter, /stop/);
    proxy.thaw();
    await until("the lock is released", async () => (await client.dbsize()) === 0);
    assert.match(await client.info("commandstats"), /cmdstat_del:calls=1,/);
  });

  test("invalid arguments are rejected", async (t) => {
    const { client } = await slim(t);
    await assert.rejects(withLock(client, undefined, assert.fail), TypeError);
    for (const options of [{ ttl: 0 }, { ttl: Infinity }, { wait: -1 }])
      await assert.rejects(withLock(client, "a", assert.fail, options), RangeError);
  });
});

test("work that lets no timer fire keeps its lock, or sees that it is lost", async (t) => {
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  const { client } = await slim(t);
  for (const step of [() => client.incr("rows"), (signal) => signal.throwIfAborted()]) {
    const work = async (signal) => {
      for (const end = now + 30_000; now < end; now += 100) await step(signal);
      return client.exists("lock:a");
    };
    assert.equal(await withLock(client, "a", work), 1);
  }
  const block = (signal) => {
    now += 10_001;
    assert.equal(signal.aborted, true);
  };
  await assert.rejects(withLock(client, "a", block), LOST);
});
