// Tests session, cache and storage libraries against the server process, each in a small typical application.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import KeyvRedis, { createKeyv } from "@keyv/redis";
import { createCache } from "cache-manager";
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import Keyv from "keyv";
import { createClient } from "redis";
import { createStorage } from "unstorage";
import redisDriver from "unstorage/drivers/redis";
import upstashDriver from "unstorage/drivers/upstash";
import { startServer } from "../_server.mjs";
import { until } from "../../support/wait.mjs";

const token = "a-token-of-the-test";
let server;
let url;
before(async () => {
  server = await startServer({ args: ["--http-token", token] });
  url = `redis://127.0.0.1:${server.port}`;
});
after(async () => assert.equal(await server.stop(), 0));

/** Polls until a read returns null or undefined, as it does after expiry. */
async function gone(ask) {
  await until(async () => (await ask()) == null);
}

test("connect-redis: sessions survive a restart of an Express application", async () => {
  async function start() {
    const client = await createClient({ url }).connect();
    const app = express();
    app.use(
      session({
        store: new RedisStore({ client, prefix: "app:", ttl: 60 }),
        secret: "keyboard cat",
        resave: false,
        saveUninitialized: false,
      }),
    );
    app.get("/", (request, response) => {
      request.session.views = (request.session.views ?? 0) + 1;
      response.json(request.session.views);
    });
    app.get("/leave", (request, response, next) =>
      request.session.destroy((error) => (error ? next(error) : response.json("bye"))),
    );
    const listening = app.listen(0, "127.0.0.1");
    await once(listening, "listening");
    const ask = async (path, cookie) => {
      const response = await fetch(`http://127.0.0.1:${listening.address().port}${path}`, {
        headers: cookie ? { cookie } : {},
      });
      return [await response.json(), response.headers.get("set-cookie")?.split(";")[0]];
    };
    const stop = async () => {
      listening.close();
      listening.closeAllConnections();
      await client.close();
    };
    return { client, ask, stop };
  }

  const first = await start();
  const [views, cookie] = await first.ask("/");
  assert.equal(views, 1);
  assert.equal((await first.ask("/", cookie))[0], 2);
  assert.equal((await first.ask("/"))[0], 1);
  await first.stop();
  const { client, ask, stop } = await start();
  assert.equal((await ask("/", cookie))[0], 3);
  const [key] = await client.keys(`app:${decodeURIComponent(cookie).replace(/^.*?=s:|\..*$/g, "")}`);
  assert.ok((await client.ttl(key)) > 0);
  assert.equal((await ask("/leave", cookie))[0], "bye");
  assert.equal((await ask("/", cookie))[0], 1);
  await stop();
});

test("@keyv/redis: values of any type, namespaces, expiry", async () => {
  const users = new Keyv({ store: new KeyvRedis(url), namespace: "users" });
  const teams = new Keyv({ store: new KeyvRedis(url), namespace: "teams" });
  const ada = { name: "Ada", tags: ["ü", 1] };
  assert.equal(await users.set("1", ada), true);
  assert.equal(await teams.set("1", "red"), true);
  assert.deepEqual(await users.get("1"), ada);
  assert.deepEqual(await users.get(["1", "2"]), [ada, undefined]);
  await users.set("short", "lived", 50);
  await gone(() => users.get("short"));
  const met = [];
  for await (const [key] of users.iterator()) met.push(key);
  assert.deepEqual(met, ["1"]);
  await users.clear();
  assert.deepEqual([await users.has("1"), await teams.get("1")], [false, "red"]);
  assert.equal(await teams.delete("1"), true);
  await Promise.all([users.disconnect(), teams.disconnect()]);
});

test("cache-manager: concurrent callers share one load", async () => {
  const cache = createCache({ stores: [createKeyv(url, { namespace: "cache" })], ttl: 60_000 });
  let done = 0;
  const slow = () => cache.wrap("answer", async () => ({ answer: 42, done: ++done }));
  assert.deepEqual(await Promise.all([slow(), slow()]), Array(2).fill({ answer: 42, done: 1 }));
  assert.deepEqual(await slow(), { answer: 42, done: 1 });
  await cache.mset([
    { key: "a", value: 1 },
    { key: "b", value: "two", ttl: 50 },
  ]);
  await gone(() => cache.get("b"));
  assert.deepEqual(await cache.mget(["a", "b"]), [1, undefined]);
  await cache.clear();
  assert.equal(await cache.get("answer"), undefined);
  await cache.disconnect();
});

for (const [name, driver] of [
  ["redis", () => redisDriver({ url, base: "files" })],
  ["upstash", () => upstashDriver({ url: server.url, token, base: "files-over-http" })],
]) {
  test(`unstorage with the ${name} driver: items, folders and expiry`, async () => {
    const storage = createStorage({ driver: driver() });
    await storage.setItem("docs:a.json", { title: "A" });
    await storage.setItem("docs:b.txt", "text", { ttl: 60 });
    await storage.setItem("other", 5);
    assert.deepEqual(await storage.getItem("docs:a.json"), { title: "A" });
    assert.equal(await storage.getItem("other"), 5);
    assert.equal(await storage.getItem("none"), null);
    assert.deepEqual((await storage.getKeys("docs")).sort(), ["docs:a.json", "docs:b.txt"]);
    assert.deepEqual(
      (await storage.getItems(["docs:b.txt", "other"])).map(({ value }) => value),
      ["text", 5],
    );
    await storage.removeItem("docs:a.json");
    assert.equal(await storage.hasItem("docs:a.json"), false);
    await storage.clear();
    assert.deepEqual(await storage.getKeys(), []);
    await storage.dispose();
  });
}
