// cachelet/intercept redirects every copy of ioredis and node-redis, whether it was loaded earlier or later.
import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import EarlyRedis, { Cluster as EarlyCluster } from "ioredis5";
import * as earlyNodeRedis from "redis5";
import { startDecoy } from "../../support/decoy.mjs";

const decoy = await startDecoy();
const { host, port, url } = decoy;
const earlyClient = earlyNodeRedis.createClient({ url });

const { serverAt } = await import("cachelet/intercept");
const { default: Redis, Cluster } = await import("ioredis");
const nodeRedis = await import("redis");

serverAt(url).db.set("server", "in process");
afterEach(() => assert.equal(decoy.connections, 0));

test("ioredis clients run in process", async () => {
  const { default: Deep } = (await import("ioredis5/built/Redis.js")).default;
  const clients = [
    new EarlyRedis(url),
    new Redis(port, host, { tls: {}, username: "ada", password: "hers" }),
    new Deep(url).duplicate({ Connector: undefined }),
    new Redis({ host, port, sentinels: [{ host, port }], name: url }),
    new Cluster([url]),
    new Redis.Cluster([url]),
    new (await import("cachelet/ioredis")).Cluster([url]),
  ];
  for (const client of clients) assert.equal(await client.get("server"), "in process");
});

test("node-redis clients run in process", async () => {
  for (const library of [earlyNodeRedis, nodeRedis, await import("cachelet/node-redis")]) {
    const clients = [
      library.createClient({ url }),
      library.createClient({ url }).duplicate({ socket: { host, port } }),
    ];
    // Older versions have no pools, and the cluster client of version 4 is not redirected.
    if (library.createClientPool)
      clients.push(library.createClientPool({ url }), library.createCluster({ rootNodes: [{ url }] }).duplicate());
    for (const client of clients) {
      await client.connect();
      assert.equal(await client.get("server"), "in process");
      await (client.close ? client.close() : client.quit());
    }
  }
});

test("BullMQ and @keyv/redis, which load the libraries themselves, run in process", async () => {
  const { Queue } = await import("bullmq");
  const queue = new Queue("mail", { connection: { host, port } });
  await queue.add("welcome", {});
  await queue.close();
  assert.equal(serverAt(url).db.llen("bull:mail:wait"), 1);

  const store = new (await import("@keyv/redis")).default(url);
  assert.equal(await store.get("server"), "in process");
  await store.disconnect();
});

test("clients that cannot be redirected are refused", async () => {
  assert.throws(() => new EarlyCluster([url]), /would connect to real servers/);
  await assert.rejects(earlyClient.connect(), /would connect to a real server/);
  await assert.rejects(new earlyClient.constructor({ url }).connect(), /would connect to a real server/);
  const sentinel = { name: "main", sentinelRootNodes: [{ host, port }] };
  assert.throws(() => earlyNodeRedis.createSentinel(sentinel), /do not support/);
});
