// Tests rate limiter and lock libraries, which rely on Lua scripts, against the server process.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { Ratelimit } from "@upstash/ratelimit";
import { Redis as Upstash } from "@upstash/redis";
import express from "express";
import { rateLimit } from "express-rate-limit";
import { Redis } from "ioredis";
import { BurstyRateLimiter, RateLimiterQueue, RateLimiterRedis } from "rate-limiter-flexible";
import { RedisStore } from "rate-limit-redis";
import Redlock, { ExecutionError } from "redlock";
import { startServer } from "../_server.mjs";
import { sleep, until } from "../../support/wait.mjs";

const token = "a-token-of-the-test";
let server;
let redis;
before(async () => {
  server = await startServer({ args: ["--http-token", token] });
  redis = new Redis(server.port);
});
after(async () => {
  await redis.quit();
  assert.equal(await server.stop(), 0);
});

for (const [name, limiter] of [
  ["fixed window", () => Ratelimit.fixedWindow(3, "1000 d")],
  ["sliding window", () => Ratelimit.slidingWindow(3, "1000 d")],
  ["token bucket", () => Ratelimit.tokenBucket(1, "1000 d", 3)],
]) {
  test(`@upstash/ratelimit: ${name}`, async () => {
    const limit = new Ratelimit({
      redis: new Upstash({ url: server.url, token, enableTelemetry: false }),
      limiter: limiter(),
      prefix: name,
      ephemeralCache: false,
    });
    const asked = [];
    for (let i = 0; i < 4; i++) asked.push(await limit.limit("ada"));
    assert.deepEqual(
      asked.map(({ success, remaining }) => [success, remaining]),
      [
        [true, 2],
        [true, 1],
        [true, 0],
        [false, 0],
      ],
    );
    assert.ok(asked[3].reset > Date.now());
    assert.equal((await limit.limit("bob")).success, true);
    assert.equal((await limit.getRemaining("ada")).remaining, 0);
    await limit.resetUsedTokens("ada");
    assert.equal((await limit.limit("ada", { rate: 2 })).remaining, 1);
  });
}

test("rate-limiter-flexible: points, blocks, penalties, a queue", async () => {
  const limiter = new RateLimiterRedis({
    storeClient: redis,
    points: 3,
    duration: 3600,
    blockDuration: 7200,
    keyPrefix: "flexible",
  });
  assert.equal((await limiter.consume("ada", 2)).remainingPoints, 1);
  assert.equal((await limiter.penalty("ada")).consumedPoints, 3);
  const refused = await limiter.consume("ada").catch((refusal) => refusal);
  assert.equal(refused.remainingPoints, 0);
  assert.ok(refused.msBeforeNext > 3_600_000);
  assert.equal((await limiter.reward("bob")).consumedPoints, -1);
  assert.equal(await limiter.delete("ada"), true);
  assert.equal(await limiter.get("ada"), null);
  const bursty = new BurstyRateLimiter(
    limiter,
    new RateLimiterRedis({ storeClient: redis, points: 1, duration: 3600, keyPrefix: "burst" }),
  );
  for (let i = 0; i < 4; i++) await bursty.consume("eve");
  await assert.rejects(bursty.consume("eve"));
  const queue = new RateLimiterQueue(
    new RateLimiterRedis({ storeClient: redis, points: 1, duration: 1, keyPrefix: "queue" }),
  );
  assert.deepEqual(await Promise.all([queue.removeTokens(1, "q"), queue.removeTokens(1, "q")]), [0, 0]);
});

test("rate-limit-redis behind express-rate-limit", async () => {
  const app = express();
  app.use(
    rateLimit({
      windowMs: 3_600_000,
      limit: 2,
      standardHeaders: "draft-8",
      legacyHeaders: false,
      store: new RedisStore({ sendCommand: (...args) => redis.call(...args) }),
    }),
  );
  app.get("/", (_, response) => response.send("hello"));
  const listening = app.listen(0, "127.0.0.1");
  await once(listening, "listening");
  const ask = async () => (await fetch(`http://127.0.0.1:${listening.address().port}/`)).status;
  assert.deepEqual([await ask(), await ask(), await ask()], [200, 200, 429]);
  // The store loads its scripts again after SCRIPT FLUSH, as it would after a server restart.
  await redis.script("FLUSH");
  assert.equal(await ask(), 429);
  listening.close();
  listening.closeAllConnections();
});

test("redis.log writes to the server's log", async () => {
  await redis.eval("redis.log(redis.LOG_WARNING, 'this is', 'told') redis.log(redis.LOG_DEBUG, 'this is not')", 0);
  await until(() => server.output().includes("# this is told\n"));
  assert.ok(!server.output().includes("this is not"));
});

test("redlock: a lock has one holder at a time, until it is released or expires", async () => {
  const locks = new Redlock([redis], { retryCount: 0 });
  const lock = await locks.acquire(["a", "b"], 60_000);
  await assert.rejects(locks.acquire(["b", "c"], 60_000), ExecutionError);
  const longer = await lock.extend(60_000);
  await longer.release();
  await assert.rejects(longer.extend(60_000), ExecutionError);
  await locks.acquire(["c"], 50);
  await until(() => locks.acquire(["c"], 60_000).catch(() => null));
  const order = [];
  const patient = new Redlock([redis], { retryCount: -1, retryDelay: 10 });
  await Promise.all(
    [1, 2].map((number) =>
      patient.using(["d"], 60_000, async () => {
        order.push(number);
        await sleep(5);
        order.push(number);
      }),
    ),
  );
  assert.ok(order[0] === order[1] && order[2] === order[3], `${order}`);
});
