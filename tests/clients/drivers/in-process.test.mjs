// Tests cachelet/ioredis and cachelet/node-redis, which connect the published client libraries to an in-process server,
// and packages that are built on those libraries.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Queue, QueueEvents, Worker } from "bullmq";
import { RedisStore as SessionStore } from "connect-redis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { Redis as Redis6 } from "ioredis";
import { Redis as Redis5 } from "ioredis5";
import * as redis6 from "redis";
import * as redis5 from "redis5";
import { open } from "../../../dist/platform/node.js";
import * as ioredis from "../../../dist/drivers/ioredis.js";
import * as nodeRedis from "../../../dist/drivers/node-redis.js";
import { root } from "../_server.mjs";
import { until } from "../../support/wait.mjs";

const { Redis, serverAt } = ioredis;
const require = createRequire(import.meta.url);

test("clients with the same address share keys, in any notation, and other addresses are separate", async () => {
  const first = new Redis("redis://cache.internal/2");
  await first.set("greeting", "hello");
  const clients = [
    new Redis(6379, "cache.internal", { db: 2 }),
    new Redis({ host: "cache.internal", db: 2 }),
    first.duplicate(),
    new Redis({ sentinels: [], name: "cache.internal", db: 2 }),
  ];
  const required = require("../../../dist/cjs/drivers/ioredis.js");
  clients.push(
    new required("rediss://cache.internal:6379/2"),
    new required.Redis({ host: "cache.internal", port: "6379", db: 2 }),
  );
  for (const client of clients) {
    assert.equal(await client.get("greeting"), "hello");
    assert.ok(client instanceof Redis && client instanceof Redis6);
  }
  const other = await nodeRedis.createClient({ url: "redis://cache.internal:6379/2" }).connect();
  assert.equal(await other.get("greeting"), "hello");
  const elsewhere = [
    new Redis(),
    new Redis(6380, "cache.internal", { db: 2 }),
    new Redis("/cache.internal", { db: 2 }),
  ];
  for (const client of elsewhere) assert.equal(await client.get("greeting"), null);
  // The colons of an IPv6 address are not a port separator.
  await new Redis({ host: "2001:db8::1" }).set("a", 1);
  assert.deepEqual(
    [serverAt("redis://[2001:db8::1]:6379").db.get("a"), serverAt("redis://[2001:db8::2]").db.get("a")],
    ["1", null],
  );
  const { db } = serverAt("redis://cache.internal");
  db.select(2);
  assert.equal(db.get("greeting"), "hello");
  await Promise.all([first, ...clients, ...elsewhere, other].map((client) => client.quit()));
});

test("advance() expires keys and times out blocking commands, and reset() restores the initial state", async (context) => {
  context.mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
  const server = serverAt("clock");
  const client = new Redis("clock");
  await client.set("session", "ada", "EX", 3600);
  server.advance(3_599_000);
  assert.equal(await client.ttl("session"), 1);
  const wait = client.blpop("jobs", 5_000);
  await until(() => /blocked_clients:1/.test(server.db.info("clients")));
  server.advance(5_000_000);
  assert.equal(await wait, null);
  assert.equal(await client.exists("session"), 0);
  await client.set("a", 1);
  server.reset();
  assert.equal(await client.dbsize(), 0);
  assert.equal(Number((await client.time())[0]), 1_800_000_000);
  assert.throws(() => server.advance(-1), RangeError);
  await client.quit();
  await server.close();
  assert.notEqual(serverAt("clock"), server);
});

/** A small adapter for each major version of each library. */
const libraries = {
  "ioredis 5": {
    client: async (db) => new Redis5(ioredis.connectionTo(db)),
    call: (client, ...args) => client.call(...args),
    hear: (client, heard) => (client.on("message", (_, text) => heard(text)), client.subscribe("news")),
  },
  "node-redis 6": {
    client: (db) => redis6.createClient(nodeRedis.connectionTo(db)).connect(),
    call: (client, ...args) => client.sendCommand(args),
    hear: (client, heard) => client.subscribe("news", heard),
  },
};
libraries["ioredis 6"] = { ...libraries["ioredis 5"], client: async (db) => new Redis6(ioredis.connectionTo(db)) };
libraries["node-redis 5"] = {
  ...libraries["node-redis 6"],
  client: (db) => redis5.createClient(nodeRedis.connectionTo(db)).connect(),
};

for (const [name, { client: connect, call, hear }] of Object.entries(libraries)) {
  test(`${name} on an open database: transactions, messages, large values, blocking commands and reconnection`, async () => {
    const db = await open();
    const client = await connect(db);
    assert.deepEqual(
      await client
        .multi()
        .set("a", "1")
        .incr("a")
        .exec()
        .then((replies) => replies.flat().at(-1)),
      2,
    );
    assert.equal(db.get("a"), "2");
    const large = "ü".repeat(3 << 20);
    await client.set("large", large);
    assert.equal(await client.get("large"), large);
    const listener = client.duplicate();
    listener.on("error", () => {});
    if (!listener.status) await listener.connect();
    const heard = [];
    await hear(listener, (text) => heard.push(text));
    db.publish("news", "hello");
    const other = client.duplicate();
    if (!other.status) await other.connect();
    const wait = call(other, "BLPOP", "jobs", "0");
    await until(() => /blocked_clients:1/.test(db.info("clients")));
    await call(client, "RPUSH", "jobs", "one");
    assert.deepEqual(await wait, ["jobs", "one"]);
    await until(() => heard.length >= 1);
    // The client resubscribes after it loses its connection.
    await call(client, "CLIENT", "KILL", "TYPE", "PUBSUB");
    await until(() => db.publish("news", "again") !== 0);
    await until(() => heard.length >= 2);
    assert.deepEqual(heard, ["hello", "again"]);
    const quit = (one) => (one.close ? one.close() : one.quit());
    await Promise.all([client, listener, other].map(quit));
    await db.close();
  });
}

test("many databases share one process exit listener", async () => {
  const databases = await Promise.all(Array.from({ length: 12 }, () => open()));
  const before = process.listenerCount("exit");
  for (const db of databases) ioredis.connectionTo(db);
  assert.ok(process.listenerCount("exit") <= before + 1);
  await Promise.all(databases.map((db) => db.close()));
  assert.ok(process.listenerCount("exit") <= before);
});

test("BullMQ workers and events work with connection options, or a client of either library", async () => {
  const db = await open();
  const raw = await redis6.createClient(nodeRedis.connectionTo(db)).connect();
  for (const [at, connection] of [
    ioredis.connectionTo(db),
    new Redis("jobs", { maxRetriesPerRequest: null }),
    raw,
  ].entries()) {
    const name = `mail-${at}`;
    const queue = new Queue(name, { connection });
    const events = new QueueEvents(name, { connection });
    await events.waitUntilReady();
    const worker = new Worker(name, async (job) => job.data * 2, { connection });
    const jobs = await queue.addBulk([1, 2, 3].map((data) => ({ name: "double", data })));
    assert.deepEqual(await Promise.all(jobs.map((job) => job.waitUntilFinished(events))), [2, 4, 6]);
    await worker.close();
    await events.close();
    await queue.close();
    if (connection instanceof Redis) await connection.quit();
  }
  await raw.close();
  await db.close();
});

test("connect-redis sessions and rate-limiter-flexible limits expire when the clock advances", async () => {
  const server = serverAt("web");
  const client = await nodeRedis.createClient({ socket: { host: "web" } }).connect();
  const sessions = new SessionStore({ client, ttl: 60 });
  await sessions.set("id", { cookie: {}, user: "ada" });
  assert.equal((await sessions.get("id")).user, "ada");
  const limiter = new RateLimiterRedis({ storeClient: new Redis("web"), points: 1, duration: 60 });
  await limiter.consume("ada");
  await assert.rejects(limiter.consume("ada"), { remainingPoints: 0 });
  server.advance(60_000);
  await limiter.consume("ada");
  assert.equal(await client.exists("sess:id"), 0);
  await client.close();
});

test("the application's credentials are accepted, and a different password for the same user is refused", async (context) => {
  const warn = context.mock.method(console, "warn");
  for (const url of ["redis://:secret@guarded", "redis://ada:secret@guarded"]) {
    const client = new Redis(url);
    assert.equal(await client.ping(), "PONG");
    await client.quit();
    for (const RESP of [2, 3]) {
      const other = await nodeRedis.createClient({ url, RESP }).connect();
      assert.equal(await other.ping(), "PONG");
      await other.close();
    }
  }
  assert.equal(warn.mock.callCount(), 0);
  const wrong = new Redis("redis://ada:wrong@guarded", { retryStrategy: null });
  const [error] = await once(wrong, "error");
  assert.match(error.message, /WRONGPASS/);
  wrong.disconnect();
});

const programs = {
  "an idle client of ioredis keeps no program": [
    `import { Redis } from "cachelet/ioredis"; console.log(await new Redis().ping());`,
    "PONG\n",
  ],
  "a command that waits does": [
    `import { Redis } from "cachelet/ioredis"; const redis = new Redis(); console.log(await Promise.all([redis.ping(), redis.blpop("none", 0.2)]));`,
    "[ 'PONG', null ]\n",
  ],
  "a program ends when its clients of node-redis have quit": [
    `import { createClient } from "cachelet/node-redis"; const redis = await createClient().connect(); console.log(await redis.ping()); await redis.close();`,
    "PONG\n",
  ],
};

test("processes exit on their own, with either major version of each library installed", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "cachelet-versions-"));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const modules = join(root, "node_modules");
  for (const [version, packages] of Object.entries({
    older: { ioredis: "ioredis5", redis: "redis5" },
    newer: { ioredis: "ioredis", redis: "redis" },
  })) {
    const here = join(folder, version, "node_modules");
    mkdirSync(join(here, "cachelet"), { recursive: true });
    writeFileSync(join(folder, version, "package.json"), "{}");
    cpSync(join(root, "package.json"), join(here, "cachelet/package.json"));
    symlinkSync(join(root, "dist"), join(here, "cachelet/dist"));
    for (const [name, from] of Object.entries(packages)) symlinkSync(join(modules, from), join(here, name));
    for (const [meaning, [program, output]] of Object.entries(programs)) {
      const options = ["--preserve-symlinks", "--input-type=module", "--eval", program];
      const { status, stdout, stderr } = spawnSync(process.execPath, options, {
        cwd: join(folder, version),
        encoding: "utf8",
        timeout: 60_000,
        env: { ...process.env, NODE_PATH: `${join(modules, packages.redis, "node_modules")}:${modules}` },
      });
      assert.deepEqual([status, stdout], [0, output], `${meaning}, ${version}: ${stderr}`);
    }
  }
});
