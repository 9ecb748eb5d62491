// The decisions of cachelet/rate-limit, on an in-process database with a manual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { connectingIp, ipKey, rateLimiter } from "cachelet/rate-limit";
import { open as openSlim } from "cachelet/slim";
import { LIMIT, MODELS, WINDOW } from "./models.mjs";

async function start(t, options) {
  const clock = { now: 1_800_000_000_000 };
  const db = await open({ now: () => clock.now });
  t.after(() => db.close());
  return { db, clock, limiter: rateLimiter(db, { onError: assert.ifError, ...options }) };
}

for (const [algorithm, model] of Object.entries(MODELS)) {
  test(`${algorithm}: decisions match a model, retryAfter is exact, and refusals write nothing`, async (t) => {
    const { db, clock, limiter } = await start(t, { algorithm, limit: LIMIT, window: WINDOW });
    let seed = 1;
    const random = (end) => (seed = (seed * 48_271) % 0x7fffffff) % end;
    const changes = () => /rdb_changes_since_last_save:(\d+)/.exec(db.info("persistence"))[1];
    const history = [];
    let retries = 0;
    for (let step = 0; step < 2_000; step++) {
      clock.now += random(100) === 0 ? random(2 * WINDOW) : random(150);
      const cost = 1 + random(6);
      const [least, most] = model(history, clock.now);
      const { remaining } = await limiter.check("ada");
      assert.ok(remaining >= LIMIT - most && remaining <= LIMIT - least, `step ${step}`);
      const before = changes();
      const result = await limiter.limit("ada", { cost });
      assert.equal(result.allowed, cost <= remaining);
      assert.equal(result.remaining, result.allowed ? remaining - cost : remaining);
      assert.equal(changes() !== before, result.allowed);
      if (result.allowed) history.push({ at: clock.now, cost });
      else if (random(5) === 0) {
        retries++;
        clock.now += Math.round(result.retryAfter * 1000) - 1;
        assert.equal((await limiter.check("ada", { cost })).allowed, false);
        clock.now++;
        assert.equal((await limiter.check("ada", { cost })).allowed, true);
      }
    }
    assert.ok(retries > 20);
    clock.now += WINDOW + 1;
    assert.deepEqual(db.keys("*"), []);
  });

  test(`${algorithm}: extreme limits and costs, and a clock that is set back`, async (t) => {
    const limit = Number.MAX_SAFE_INTEGER;
    const { db, clock, limiter } = await start(t, { algorithm, limit, window: "36500d" });
    const closed = await rateLimiter(db, { algorithm, limit: 0, window: 1 }).limit(7);
    assert.deepEqual([closed.allowed, closed.retryAfter], [false, Infinity]);
    assert.deepEqual([(await limiter.limit(7, { cost: 0 })).remaining, db.dbsize()], [limit, 0]);
    assert.equal((await limiter.limit(7, { cost: limit - 1 })).remaining, 1);
    clock.now -= 5_000;
    assert.deepEqual([(await limiter.limit(7)).allowed, (await limiter.limit("7")).allowed], [true, false]);
  });
}

test("a request counts against all limits or none, and waits for the slowest", async (t) => {
  const limits = [
    { limit: 2, window: "1s" },
    { limit: 3, window: "1d" },
  ];
  const { clock, limiter } = await start(t, { limits });
  await limiter.limit("ada", { cost: 2 });
  assert.deepEqual(await limiter.limit("ada"), {
    allowed: false,
    remaining: 0,
    retryAfter: 1,
    limits: [
      { limit: 2, window: 1, remaining: 0, refillAfter: 1 },
      { limit: 3, window: 86_400, remaining: 1, refillAfter: 86_400 },
    ],
  });
  assert.equal((await limiter.limit("ada", { cost: 2 })).retryAfter, 86_400);
  clock.now += 1_000;
  assert.deepEqual([(await limiter.limit("ada")).allowed, (await limiter.limit("ada")).allowed], [true, false]);
});

test("a long identifier and a busy sliding window take bounded space", async (t) => {
  const { db, clock, limiter } = await start(t, { limit: 1e6, window: "1m" });
  for (let step = 0; step < 500; step++, clock.now += 300) await limiter.limit("x".repeat(5_000));
  const [key] = db.keys("*");
  assert.ok(key.length < 100 && db.strlen(key) < 700);
});

test("a full database counts known identifiers, and leaves new ones to the fallback with one warning", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { db, limiter } = await start(t, { limit: 2, window: "1m", onError: undefined });
  await limiter.limit("ada");
  db.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
  assert.equal((await limiter.limit("ada")).allowed, true);
  assert.equal((await limiter.limit("ada")).retryAfter, 60);
  for (const id of ["bob", "eve"])
    for (const expected of [true, true, false]) {
      const { allowed, failure } = await limiter.limit(id);
      assert.deepEqual([allowed, failure], [expected, "error"]);
    }
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /OOM/);
});

test("mistakes throw instead of allowing every request", async (t) => {
  const valid = { limit: 1, window: "1m" };
  const { db, limiter } = await start(t, valid);
  const invalid = {
    limit: [-1, 0.5, "1", undefined],
    window: [0, Infinity, "1 m", undefined],
    algorithm: ["toString"],
    fallback: [true],
  };
  for (const [name, values] of Object.entries(invalid))
    for (const value of values)
      assert.throws(() => rateLimiter(db, { ...valid, [name]: value }), new RegExp(`${name} must`));
  assert.throws(() => rateLimiter(db, { limits: [] }), /non-empty/);
  assert.throws(() => rateLimiter(db, { ...valid, limits: [valid] }), /either/);
  assert.throws(() => rateLimiter(Promise.resolve(db), valid), /database or client/);
  for (const id of [undefined, null, {}, NaN]) await assert.rejects(limiter.limit(id), /identifier/);
  for (const cost of [-1, 0.5, NaN, "1"]) await assert.rejects(limiter.limit("ada", { cost }), /cost must/);
  await assert.rejects(limiter.limit("ada", 5), /{ cost }/);
  const slim = await openSlim();
  t.after(() => slim.close());
  await assert.rejects(rateLimiter(slim, valid).limit("ada"), { name: "ReplyError" });
});

test("ipKey() gives every spelling of an address or IPv6 network one identifier, and throws for others", () => {
  const spellings = {
    "192.0.2.1": [" 192.0.2.1", "192.0.2.1:80", "::ffff:192.0.2.1", "::FFFF:c000:201", "64:ff9b::192.0.2.1"],
    "2001:db8:0:100::/56": [
      "2001:DB8:0:1ff::1",
      "2001:0db8:0:100:1:2:3:4",
      "[2001:db8:0:123::]:80",
      "2001:db8:0:100::1%eth0",
    ],
    "::/56": ["::", "::1"],
  };
  for (const [key, addresses] of Object.entries(spellings))
    for (const address of addresses) assert.equal(ipKey(address), key);
  for (const address of [undefined, null, "", "192.0.2.256", "1::2::3", "192.0.2.1, 192.0.2.2"])
    assert.throws(() => ipKey(address), { name: "TypeError", message: /keyGenerator/ });
  assert.equal(ipKey("2001:db8:0:1ff::1", 64), "2001:db8:0:1ff::/64");
  assert.throws(() => ipKey("::1", 129), RangeError);
});

test("connectingIp() reads CF-Connecting-IPv6 only in place of a Pseudo IPv4 address", () => {
  const read = (address, ipv6) => {
    const headers = Object.entries({ "CF-Connecting-IP": address, "CF-Connecting-IPv6": ipv6 });
    return connectingIp(new Request("http://localhost/", { headers: headers.filter(([, value]) => value) }));
  };
  for (const pseudo of ["240.0.0.0", "249.1.2.3", "250.1.2.3", "255.255.255.255"])
    assert.deepEqual([read(pseudo, "2001:db8::1"), read(pseudo)], ["2001:db8::1", pseudo]);
  for (const real of ["239.255.255.255", "24.0.0.1", "25.0.0.1", "192.0.2.240", "2400:cb00::1", "240::1", null])
    assert.equal(read(real, "2001:db8::1"), real);
});
