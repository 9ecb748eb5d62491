// The read cache of cachelet/remote, against Redis and Cachelet: replies are cached until their keys change.
// needs: redis-server
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { open } from "../../../dist/platform/node.js";
import { connect } from "../../../dist/remote/index.js";
import { serve } from "../../../dist/server/index.js";
import { servedRedis } from "../_redis.mjs";
import { Proxy } from "../../contract/proxy.mjs";
import { until } from "../../support/wait.mjs";

const { redis } = servedRedis();
const ports = {};
const closing = [];
before(async () => {
  ports["redis-server"] = (await redis()).port;
  const db = await open();
  const server = await serve(db, { port: 0, httpPort: false });
  ports.cachelet = server.resp[0].port;
  closing.push(
    () => server.close(),
    () => db.close(),
  );
});
after(async () => {
  for (const close of closing) await close();
});

for (const name of ["redis-server", "cachelet"]) {
  const url = (rest = "") => `redis://127.0.0.1:${ports[name]}${rest}`;
  /** Returns a caching client, one without a cache, and a function that counts the server's calls of a command. */
  const begin = async (context, database = "") => {
    const [db, other] = [await connect(url(database), { cacheSize: 10_000 }), await connect(url(database))];
    context.after(() => Promise.all([db.close(), other.close()]));
    await other.flushall();
    const count = async (command) =>
      Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`).exec(await other.info("commandstats"))?.[1] ?? 0);
    return { db, other, count };
  };

  test(`${name}: by default, a read sees another client's delete, however late the network is`, async (context) => {
    const { other } = await begin(context);
    const proxy = await Proxy.start(ports[name]);
    const db = await connect(`redis://127.0.0.1:${proxy.port}`);
    context.after(() => db.close().finally(() => proxy.close()));
    await other.set("session", "ada");
    assert.deepEqual([await db.get("session"), await db.get("session")], ["ada", "ada"]);
    proxy.freeze();
    await other.del("session");
    const read = db.get("session");
    proxy.thaw();
    assert.deepEqual([await read, proxy.count("TRACKING")], [null, 0]);
  });

  test(`${name}: a cached read needs no round trip until another client changes the key`, async (context) => {
    const { db, other, count } = await begin(context);
    await other.set("a", "1");
    await other.hset("h", { f: "1" });
    // Caching starts once the server has enabled tracking.
    await until(async () => {
      const gets = await count("get");
      await Promise.all([db.get("a"), db.get("a")]);
      await db.get("a");
      return (await count("get")) <= gets + 1 && /flags=\S*t/.test(await other.clientList());
    });
    const gets = await count("get");
    for (let i = 0; i < 100; i++) assert.equal(await db.get("a"), "1");
    // The client asks again after a long silence from the server, which a stalled machine can cause.
    assert.ok((await count("get")) < gets + 10);
    const all = await db.hgetall("h");
    all.f = "changed by its reader";
    assert.equal((await db.hgetall("h")).f, "1");
    await other.multi().set("a", "2").hset("h", "f", "2").exec();
    await until(async () => (await db.get("a")) === "2" && (await db.hgetall("h")).f === "2");
    await other.flushall();
    await until(async () => (await db.get("a")) === null);
  });

  test(`${name}: a client sees its own writes at once, in call order`, async (context) => {
    const { db } = await begin(context, "/1");
    for (let i = 0; i < 200; i++) {
      const [, , after] = await Promise.all([db.get("n"), db.set("n", i), db.get("n")]);
      assert.equal(after, String(i));
      assert.equal(await db.incr("n"), i + 1);
      assert.equal(await db.get("n"), String(i + 1));
      await db.pipeline().set("n", "p").rpush("list", i).exec();
      assert.deepEqual([await db.get("n"), await db.llen("list")], ["p", 1]);
      assert.deepEqual(await db.blpop("list", 1), ["list", String(i)]);
      assert.equal(await db.llen("list"), 0);
    }
    await db.select(2);
    assert.equal(await db.get("n"), null);
    await db.set("n", "0");
    await Promise.all(
      Array.from({ length: 5 }, () =>
        db.transaction("n", async (client, multi) => multi.set("n", Number(await client.get("n")) + 1)),
      ),
    );
    assert.equal(await db.get("n"), "5");
  });

  test(`${name}: each database has its own replies, however it was selected`, async (context) => {
    const { db, other } = await begin(context, "/1");
    await other.set("a", "one");
    await other.select(3);
    await other.set("a", "three");
    const isKept = async () => {
      const gets = Number(/cmdstat_get:calls=(\d+)/.exec(await other.info("commandstats"))?.[1] ?? 0);
      for (let i = 0; i < 3; i++) await db.get("a");
      return /cmdstat_get:calls=(\d+)/.exec(await other.info("commandstats"))?.[1] === String(gets);
    };
    await until(isKept);
    assert.equal(await db.get("a"), "one");
    await db.pipeline().select(3).exec();
    assert.equal(await db.get("a"), "three");
    await until(isKept);
    const selected = db.select(1);
    assert.equal(await db.get("a"), "one");
    await selected;
    await until(isKept);
    await db.multi().select(3).exec();
    const client = db.client();
    context.after(() => client.close());
    assert.deepEqual([await db.get("a"), await client.get("a")], ["three", "three"]);
    await assert.rejects(db.select(99), /out of range/);
    // The next connection is in the same database.
    await other.call("CLIENT", "KILL", "ID", await db.clientId());
    await until(async () => (await db.get("a").catch(() => "lost")) !== "lost");
    assert.equal(await db.get("a"), "three");
    await assert.rejects(connect(url("/99")), /out of range/);
  });

  test(`${name}: the read cache has a limit in bytes`, async (context) => {
    const { other, count } = await begin(context);
    const db = await connect(url(), { cacheBytes: 10_000 });
    context.after(() => db.close());
    await other.mset({ small: "1", large: "x".repeat(20_000) });
    await until(async () => {
      const gets = await count("get");
      for (let i = 0; i < 3; i++) await db.get("small");
      return (await count("get")) === gets;
    });
    const gets = await count("get");
    for (let i = 0; i < 3; i++) assert.equal((await db.get("large")).length, 20_000);
    assert.ok((await count("get")) >= gets + 3);
    for (let i = 0; i < 100; i++) await other.set(`n:${i}`, "x".repeat(1000));
    for (let round = 0; round < 2; round++) for (let i = 0; i < 100; i++) await db.get(`n:${i}`);
    assert.ok((await count("get")) >= gets + 203);
  });

  test(`${name}: cached replies end with the key's TTL or the connection, and errors are passed on`, async (context) => {
    const { db, other } = await begin(context);
    await other.set("short", "1", { px: 60 });
    await until(async () => (await db.get("short")) === null);
    assert.equal(await other.get("short"), null);
    await other.set("a", "1");
    assert.equal(await db.get("a"), "1");
    await assert.rejects(db.lrange("a", 0, 1), { code: "WRONGTYPE" });
    const heard = [];
    const subscription = await db.subscribe("news", ({ message }) => heard.push(message));
    await until(async () => (await other.publish("news", "hello")) === 1);
    await until(() => heard.length > 0);
    await subscription.unsubscribe();
    const id = await db.clientId();
    await other.call("CLIENT", "KILL", "ID", id);
    await other.set("a", "2");
    await until(async () => (await db.get("a").catch(() => "lost")) === "2");
    await assert.rejects(db.call("CLIENT", "TRACKING", "OFF"), TypeError);
  });
}

test("connect() rejects wrong credentials and invalid URLs", async () => {
  await assert.rejects(connect(`redis://ada:secret@127.0.0.1:${ports.cachelet}`), /WRONGPASS|NOAUTH/);
  await assert.rejects(connect("http://127.0.0.1"), RangeError);
  await assert.rejects(
    connect("redis://u:secret@"),
    (error) => error instanceof RangeError && !error.message.includes("secret"),
  );
});
