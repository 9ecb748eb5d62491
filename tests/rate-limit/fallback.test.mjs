// The "local" fallback, on in-process databases that are full. This process has a manual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { rateLimiter } from "cachelet/rate-limit";

const clock = { now: 1_800_000_000_000 };
Date.now = () => clock.now;

async function start(t, options) {
  const db = await open({ now: () => clock.now });
  t.after(() => db.close());
  const setFull = (isFull) => db.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", Number(isFull));
  return { db, setFull, limiter: rateLimiter(db, { onError() {}, ...options }) };
}

const ALGORITHMS = ["sliding-window", "fixed-window", "token-bucket"];
const RULES = ALGORITHMS.map((algorithm, at) => ({ algorithm, limit: 70 - at, window: 6_000 + 600 * at }));

for (const limits of [...RULES.map((rule) => [rule]), RULES]) {
  test(`${limits.map(({ algorithm }) => algorithm)}: the fallback decides exactly as the database does`, async (t) => {
    const [working, failing] = [await start(t, { limits }), await start(t, { limits })];
    await failing.db.close();
    let seed = 1;
    const random = (end) => (seed = (seed * 48_271) % 0x7fffffff) % end;
    const outcomes = new Set();
    for (let step = 0; step < 1_000; step++) {
      clock.now += random(100) === 0 ? random(12_000) : random(150);
      const method = random(5) === 0 ? "check" : "limit";
      const cost = random(50) === 0 ? 71 : random(7);
      const expected = await working.limiter[method]("ada", { cost });
      assert.deepEqual(await failing.limiter[method]("ada", { cost }), { ...expected, failure: "error" }, `${step}`);
      outcomes.add(expected.allowed);
    }
    assert.equal(outcomes.size, 2);
  });
}

test("a database that recovers in the middle of a burst does not grant the quota again", async (t) => {
  const { setFull, limiter } = await start(t, { limit: 2, window: "1h" });
  setFull(true);
  await limiter.limit("ada", { cost: 2 });
  setFull(false);
  assert.equal((await limiter.limit("ada")).allowed, false);
  await limiter.reset("ada");
  assert.equal((await limiter.limit("ada", { cost: 2 })).allowed, true);
});

test("databases have separate local counters, which a clock that is set back does not prolong", async (t) => {
  const options = { limit: 1, window: "1m" };
  const [first, second] = [await start(t, options), await start(t, options)];
  for (const { setFull, limiter } of [first, second]) {
    setFull(true);
    assert.equal((await limiter.limit("ada")).allowed, true);
  }
  clock.now -= 3_600_000;
  assert.equal((await first.limiter.limit("ada")).retryAfter, 60);
  clock.now += 60_000;
  assert.equal((await first.limiter.limit("ada")).allowed, true);
});

test("a flood of identifiers resets no counter, and takes a bounded number of them", async (t) => {
  // The counters of the other tests expire.
  clock.now += 86_400_000;
  const { db, limiter } = await start(t, { limit: 2, window: "1m" });
  await db.close();
  await limiter.limit("limited", { cost: 2 });
  await limiter.limit("half");
  let admitted = 2;
  for (let id = 0; id < 21_000; id++) if ((await limiter.limit(id)).allowed) admitted++;
  assert.equal(admitted, 20_000);
  const allows = async (id) => (await limiter.limit(id)).allowed;
  assert.deepEqual([await allows("limited"), await allows("half"), await allows("half")], [false, true, false]);
  clock.now += 60_000;
  assert.equal(await allows("new"), true);
});
