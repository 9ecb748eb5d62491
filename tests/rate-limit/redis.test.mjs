// cachelet/rate-limit on a real Redis: remembered refusals, timeouts and lost replies. This process has a manual clock.
// needs: redis-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { rateLimiter } from "cachelet/rate-limit";
import { connect } from "cachelet/remote";
import { servedRedis } from "../clients/_redis.mjs";
import { Proxy } from "../contract/proxy.mjs";

const { redis } = servedRedis();

const OPTIONS = { limit: 5, window: "1h", timeout: "1m", onError: assert.ifError };

async function start(t) {
  const server = await redis();
  const proxy = await Proxy.start(server.port);
  const client = await connect(`redis://127.0.0.1:${proxy.port}`);
  const { now } = Date;
  const clock = { now: now() };
  Date.now = () => clock.now;
  t.after(() => {
    Date.now = now;
    return client.close().finally(() => proxy.close());
  });
  const limiter = (options) => rateLimiter(client, { ...OPTIONS, ...options });
  /** Returns whether a new limiter allows the cost, and how many round trips that took. */
  async function decide(cost, options, id = "ada") {
    const before = proxy.roundTrips;
    return [(await limiter(options).limit(id, { cost })).allowed, proxy.roundTrips - before];
  }
  return { client, proxy, clock, limiter, decide };
}

test("a refusal is remembered only for the same database and limits, and an equal or higher cost", async (t) => {
  const { client, decide } = await start(t);
  assert.deepEqual(
    [await decide(3), await decide(3), await decide(3), await decide(4)],
    [
      [true, 1],
      [false, 1],
      [false, 0],
      [false, 0],
    ],
  );
  for (const options of [{ limit: 4 }, { window: "2h" }, { algorithm: "token-bucket" }, { prefix: "other:" }])
    assert.deepEqual(await decide(3, options), [true, 1]);
  const other = await connect(`redis://127.0.0.1:${(await redis()).port}`);
  t.after(() => other.close());
  assert.equal((await rateLimiter(other, OPTIONS).limit("ada", { cost: 3 })).allowed, true);
  await client.select(1);
  assert.deepEqual(await decide(3), [true, 1]);
  await client.select(0);
  assert.deepEqual(
    [await decide(3), await decide(2)],
    [
      [false, 0],
      [true, 1],
    ],
  );
});

test("another process's reset is seen after ten seconds, and an own reset at once", async (t) => {
  const { client, clock, limiter, decide } = await start(t);
  await decide(5);
  const { retryAfter } = await limiter().limit("ada");
  await client.flushall();
  clock.now += 9_999;
  assert.equal(Math.round(1000 * (retryAfter - (await limiter().limit("ada")).retryAfter)), 9_999);
  clock.now++;
  assert.deepEqual(await decide(5), [true, 1]);
  const [[wasAllowed]] = await Promise.all([decide(1), limiter().reset("ada")]);
  assert.deepEqual([wasAllowed, await decide(5), await decide(5)], [false, [true, 1], [false, 1]]);
  await limiter().reset("ada");
  assert.deepEqual(await decide(5), [true, 1]);
});

test("a refusal is forgotten after its wait, when the clock is set back, and after 5,000 others", async (t) => {
  const { clock, decide } = await start(t);
  const calls = async (id) => (await decide(1, { limit: 0, window: "1s" }, id))[1];
  for (const jump of [0, 1_000, -1]) {
    clock.now += jump;
    assert.deepEqual([await calls("ada"), await calls("ada")], [1, 0]);
  }
  await Promise.all(Array.from({ length: 5_000 }, (_, id) => calls(id)));
  assert.deepEqual([await calls(0), await calls("ada")], [0, 1]);
});

test("a clock that is set back during a call or a refusal does not prolong the refusal", async (t) => {
  const { client, clock, limiter, decide } = await start(t);
  await decide(5);
  const pending = limiter().limit("ada");
  clock.now -= 11_000;
  assert.equal((await pending).allowed, false);
  assert.deepEqual(await decide(1), [false, 1]);
  clock.now += 9_000;
  assert.deepEqual(await decide(1), [false, 0]);
  await client.flushall();
  clock.now -= 8_000;
  assert.deepEqual(await decide(1), [true, 1]);
});

test("counters that are ahead of the server's clock move back with it", async (t) => {
  const { client, limiter } = await start(t);
  const limits = ["sliding-window", "fixed-window", "token-bucket"].map((algorithm) => ({
    algorithm,
    limit: 5,
    window: "1h",
  }));
  const several = limiter({ limit: undefined, window: undefined, limits });
  const postpone = `local states = cmsgpack.unpack(redis.call('GET', KEYS[1]))
    for i = 1, 3 do states[i][1] = states[i][1] + ARGV[1] end
    states[4] = states[4] + ARGV[1]
    redis.call('SET', KEYS[1], cmsgpack.pack(states))`;
  await several.limit("ada", { cost: 4 });
  const [key] = await client.keys("*");
  for (const [stepMs, remaining] of [
    [1_800_000, 1],
    [7_200_000, 5],
  ]) {
    await client.call("EVAL", postpone, 1, key, stepMs);
    for (const status of (await several.check("ada")).limits)
      assert.deepEqual([status.remaining, status.refillAfter <= 3_600], [remaining, true]);
  }
});

test("after a timeout, the fallback decides and is not remembered", async (t) => {
  const { proxy, limiter } = await start(t);
  const errors = [];
  const onError = (error, id) => errors.push(`${error.name} ${id}`);
  proxy.freeze();
  for (const fallback of [undefined, "allow", "refuse", "refuse", "refuse"]) {
    const { allowed, failure } = await limiter({ timeout: 20, fallback, onError }).limit("ada");
    assert.deepEqual([allowed, failure], [fallback !== "refuse", "timeout"]);
  }
  proxy.thaw();
  assert.deepEqual(errors, Array(5).fill("TimeoutError ada"));
  // All five requests arrive late.
  assert.equal((await limiter().check("ada")).remaining, 0);
});

test("every request of a burst is counted, even right after several timeouts", async (t) => {
  const { proxy, limiter } = await start(t);
  const impatient = limiter({ limit: 100, timeout: 20, onError() {} });
  const burst = (size) => Promise.all(Array.from({ length: size }, () => impatient.limit("ada")));
  proxy.freeze();
  await burst(3);
  const decisions = burst(20);
  proxy.thaw();
  await decisions;
  assert.equal((await limiter({ limit: 100 }).check("ada")).remaining, 77);
});

test("a full database keeps counting known identifiers, and stores no new ones", async (t) => {
  const { client, limiter, decide } = await start(t);
  await decide(1);
  await client.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
  assert.deepEqual([...(await decide(4)), ...(await decide(1))], [true, 1, false, 1]);
  assert.equal((await limiter({ onError() {} }).limit("bob")).failure, "error");
  assert.equal(await client.dbsize(), 1);
});

test("while the database is full, the clients of one server share the local counters", async (t) => {
  const { client, proxy } = await start(t);
  await client.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
  const allowed = [];
  for (let request = 0; request < 3; request++) {
    const own = await connect(`redis://127.0.0.1:${proxy.port}`);
    allowed.push((await rateLimiter(own, { ...OPTIONS, limit: 2, onError() {} }).limit("per request")).allowed);
    await own.close();
  }
  assert.deepEqual(allowed, [true, true, false]);
});

test("while the server is silent or gone, the limit holds and includes the earlier requests", async (t) => {
  const { proxy, limiter } = await start(t);
  await limiter().limit("earlier", { cost: 2 });
  proxy.freeze();
  const impatient = () => limiter({ timeout: 20, onError() {} });
  const results = await Promise.all(Array.from({ length: 100 }, () => impatient().limit("earlier")));
  assert.equal(results.filter(({ allowed }) => allowed).length, 3);
  await proxy.close();
  assert.equal((await impatient().limit("earlier")).allowed, false);
});

test("a wrong type of key, a denied key and a changed password throw, whatever the fallback", async (t) => {
  const server = await redis();
  await server.link.call("ACL", "SETUSER", "app", "on", ">secret", "~rate:*", "+@all");
  const client = await connect(`redis://app:secret@127.0.0.1:${server.port}`);
  t.after(() => client.close());
  const decide = (options) => rateLimiter(client, { ...OPTIONS, fallback: "allow", ...options }).limit("ada");
  await client.rpush("rate:{s/5/3600000:ada}", "a list");
  await assert.rejects(decide(), { code: "WRONGTYPE" });
  await assert.rejects(decide({ prefix: "denied:" }), { code: "NOPERM" });
  await server.link.call("ACL", "SETUSER", "app", "resetpass", ">changed");
  await server.link.call("CLIENT", "KILL", "USER", "app");
  await assert.rejects(client.ping(), { code: "WRONGPASS" });
  await assert.rejects(decide(), { code: "WRONGPASS" });
});

test("a decision whose reply is lost counts once", async (t) => {
  const { proxy, limiter } = await start(t);
  const cut = proxy.intercept("EVAL", "reply").then(() => proxy.cut());
  assert.equal((await limiter({ onError() {} }).limit("ada")).failure, "error");
  await cut;
  assert.equal((await limiter().check("ada")).remaining, 4);
});

test("large limits and windows are exact, and a user without scripts gets an error", async (t) => {
  const { client, limiter } = await start(t);
  const large = limiter({ limit: Number.MAX_SAFE_INTEGER, window: "36500d" });
  await large.limit("ada", { cost: Number.MAX_SAFE_INTEGER - 2 });
  assert.equal((await large.limit("ada")).remaining, 1);
  await client.call("ACL", "SETUSER", "default", "-eval");
  await assert.rejects(limiter({ onError() {} }).limit("ada"), { code: "NOPERM" });
});
