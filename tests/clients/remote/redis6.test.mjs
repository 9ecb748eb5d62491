// cachelet/remote and wrap() on Redis 6, the oldest server that they support.
// needs: redis6-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCache } from "cachelet/cache";
import { connect } from "cachelet/remote";
import { referenceServer } from "../../../scripts/servers.mjs";
import { servedRedis } from "../_redis.mjs";

const { redis } = servedRedis(await referenceServer("redis6"));

async function start(t) {
  const { port, link } = await redis();
  const client = await connect(`redis://127.0.0.1:${port}`, { cacheSize: 10_000 });
  t.after(() => client.close());
  return { client, admin: link };
}

test("a transaction that changes a key which the client has read gets its own replies", async (t) => {
  const { client, admin } = await start(t);
  const other = client.client();
  t.after(() => other.close());
  async function check(db, key) {
    assert.equal(await db.get(key), null);
    const replies = await Promise.all([db.multi().incr(key).incr(key).exec(), db.echo("next")]);
    assert.deepEqual([...replies, await db.get(key)], [[1, 2], "next", "2"]);
  }
  await check(client, "first connection");
  await check(other, "second client");
  await admin.call("CLIENT", "KILL", "TYPE", "normal");
  await check(client, "after reconnecting");
});

test("wrap() caches and refreshes values, and rejects an outdated load", async (t) => {
  const { client } = await start(t);
  const refreshes = [];
  const options = { ttl: "1h", stale: "1h", timeout: "1m", onError: assert.ifError };
  const cache = createCache(client, { ...options, waitUntil: (work) => refreshes.push(work) });
  assert.deepEqual([await cache.wrap("a", () => 1), await cache.wrap("a", () => 2)], [1, 1]);
  await client.expire("cache:k:a", 600);
  assert.equal(await cache.wrap("a", () => 3), 1);
  await Promise.all(refreshes);
  await cache.wrap("b", () => cache.delete("b").then(() => "outdated"));
  assert.deepEqual(
    [await cache.get("a"), await cache.get("b"), await cache.wrap("c", () => {})],
    [3, undefined, undefined],
  );
});
