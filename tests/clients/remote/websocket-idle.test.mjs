// Idle WebSocket clients of a Durable Object. These tests wait for workerd's own hibernation, which polling would prevent.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, test } from "node:test";
import { liveKey } from "cachelet/live";
import { connect } from "cachelet/remote";
import WebSocket from "ws";
import { startDeployment, TOKEN } from "../../support/deployment.mjs";
import { sleep, until } from "../../support/wait.mjs";

const IDLE_SECONDS = 15;

const deployment = await startDeployment();
after(deployment.stop);

async function setUp(t, kind = "object") {
  const { url, ask, peer } = deployment.database(kind);
  const client = await connect(url, { token: TOKEN, cacheSize: 10_000 });
  t.after(() => client.close());
  /** Lets the object hibernate, and wakes it with `action`. */
  async function afterHibernation(action) {
    const before = await ask("each", "instanceId");
    await sleep(IDLE_SECONDS * 1000);
    await action();
    assert.notDeepEqual(await ask("each", "instanceId"), before, "the object has hibernated");
  }
  return { client, peer, afterHibernation };
}

describe("idle clients", { concurrency: true, timeout: 60_000 }, () => {
  test("a write that wakes the object runs once", async (t) => {
    const { client, afterHibernation } = await setUp(t);
    await client.get("n");
    await afterHibernation(async () => assert.equal(await client.incr("n"), 1));
  });

  test("cached reads, live stores and subscriptions see the change that wakes the object", async (t) => {
    const { client, peer, afterHibernation } = await setUp(t);
    const store = liveKey(client, "k");
    t.after(store.subscribe(() => {}));
    const news = await client.subscribe("news");
    await until(() => store.get().data === null);
    await client.get("k");
    await afterHibernation(() => peer("EVAL", "redis.call('SET', 'k', 'new') redis.call('PUBLISH', 'news', 'hi')", 0));
    assert.equal(await client.get("k"), "new");
    assert.equal((await news.next()).value.message, "hi");
    await until(() => store.get().data === "new");
  });

  test("a subscriber that has fallen behind and caught up survives hibernation", async (t) => {
    const { client, peer, afterHibernation } = await setUp(t);
    const news = await client.subscribe("news");
    await peer("PUBLISH", "news", "x".repeat(3_000_000));
    assert.equal((await news.next()).value.message.length, 3_000_000);
    await afterHibernation(async () => assert.equal(await peer("PUBLISH", "news", "hello"), 1));
    assert.equal((await news.next()).value.message, "hello");
  });

  for (const request of ["WATCH k\r\nMULTI\r\nINCR k\r\nEXEC", "WATCH k\r\nUNWATCH", "WATCH k\r\nMULTI\r\nDISCARD"])
    test(`a cluster's shard hibernates after ${request.replaceAll("\r\n", ", ")}`, async (t) => {
      const { url, ask } = deployment.database("cluster", 1);
      const socket = new WebSocket(url, { headers: { authorization: `Bearer ${TOKEN}` } });
      t.after(() => socket.terminate());
      let replies = "";
      socket.on("message", (bytes) => (replies += bytes));
      await once(socket, "open");
      socket.send(`${request}\r\nECHO done\r\n`);
      await until(() => replies.includes("done"));
      assert.doesNotMatch(replies, /^-/m);
      const before = await ask("each", "instanceId");
      await sleep(IDLE_SECONDS * 1000);
      assert.notDeepEqual(await ask("each", "instanceId"), before);
    });

  test("a live store sees a key expire during hibernation", async (t) => {
    const { client } = await setUp(t);
    await client.set("k", "v", { ex: IDLE_SECONDS });
    const store = liveKey(client, "k");
    t.after(store.subscribe(() => {}));
    await until(() => store.get().data === "v");
    await until(() => store.get().data === null, { timeoutMs: 40_000 });
  });

  for (const kind of ["object", "cluster"]) {
    test(`${kind}: a long blocking command reaches its timeout`, async (t) => {
      const { client } = await setUp(t, kind);
      assert.equal(await client.blpop("jobs", 25), null);
    });
  }
});
