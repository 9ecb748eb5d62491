// cachelet/rate-limit when the database's clock is set back, also beside the limiter of 0.4.0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { rateLimiter } from "cachelet/rate-limit";
import { importBuild } from "../js/released/builds.mjs";
import { LIMIT, MODELS, usedSince, WINDOW } from "./models.mjs";

const released = await importBuild("7b237e98", "rate-limit");

const ALGORITHMS = Object.keys(MODELS);
const STEPS = [1, 500, 1_000, 1_500, 11_000, 59_000, 61_000, 3_600_000, 365 * 86_400_000];

async function start(t, limits) {
  const clock = { now: 1_800_000_000_000 };
  const db = await open({ now: () => clock.now });
  t.after(() => db.close());
  const options = { limits, onError: assert.ifError };
  const changes = () => /rdb_changes_since_last_save:(\d+)/.exec(db.info("persistence"))[1];
  return {
    db,
    clock,
    changes,
    limiter: rateLimiter(db, options),
    old: released.rateLimiter(db.asyncClient(), options),
  };
}

const randomOf = (seed) => (end) => (seed = (seed * 48_271) % 0x7fffffff) % end;

for (const algorithm of ALGORITHMS) {
  test(`${algorithm}: a visitor below the limits is never refused, whatever the step`, async (t) => {
    const { clock, limiter } = await start(t, [
      { algorithm, limit: 5, window: "1s" },
      { algorithm, limit: 63, window: "1m" },
    ]);
    for (const step of STEPS) {
      for (let second = 0; second < 150; second++) {
        clock.now += second === 50 ? 1_000 - step : 1_000;
        assert.ok((await limiter.limit(step)).allowed, `step ${step}, second ${second}`);
      }
    }
  });

  test(`${algorithm}: a visitor at the limit is not refused after a step of more than the window`, async (t) => {
    const { clock, limiter } = await start(t, [{ algorithm, limit: 1, window: "1s" }]);
    for (let second = 0; second < 30; second++) {
      clock.now += second === 10 ? -10_000 : 1_000;
      assert.ok((await limiter.limit("ada")).allowed, `second ${second}`);
    }
  });

  test(`${algorithm}: a shorter step neither ends nor prolongs a refusal, and costs one write`, async (t) => {
    const { db, clock, changes, limiter, old } = await start(t, [{ algorithm, limit: 1, window: "1m" }]);
    for (const writer of [limiter, old]) {
      for (const method of ["limit", "check"]) {
        await writer.limit("ada");
        clock.now -= 50_000;
        // A full database must store the correction too.
        db.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1);
        assert.equal((await limiter[method]("ada")).retryAfter, 60);
        db.call("CONFIG", "SET", "maxmemory", 0);
        assert.equal(db.pttl(db.keys("*")[0]), 60_000);
        const before = changes();
        clock.now += 59_999;
        for (const reader of [limiter, old]) assert.equal((await reader[method]("ada")).retryAfter, 0.001);
        assert.equal(changes(), before);
        clock.now++;
        assert.equal((await limiter.check("ada")).allowed, true);
      }
    }
  });
}

/** The second window is a multiple of the first, so the models apply to it with times divided by this factor. */
const SCALES = [1, 4];

for (const seed of [1, 2, 3, 4, 5, 6, 7, 8, 9]) {
  const algorithms = [ALGORITHMS[seed % 3], ALGORITHMS[Math.floor(seed / 3) % 3]];
  test(`seed ${seed}: ${algorithms.join(" with ")} matches a model while the clock steps back`, async (t) => {
    const rules = algorithms.map((algorithm, at) => ({ algorithm, limit: LIMIT, window: WINDOW * SCALES[at] }));
    const { db, clock, changes, limiter } = await start(t, rules);
    const random = randomOf(seed);
    /** For each rule, the allowed requests, with times that move back with the clock. */
    let histories = [[], []];
    let writtenAt = 0;
    const seen = { moved: 0, dropped: 0, refused: 0 };

    function usedRange(at) {
      const history = histories[at].map((entry) => ({ ...entry, at: entry.at / SCALES[at] }));
      const now = clock.now / SCALES[at];
      if (algorithms[at] !== "sliding-window") return MODELS[algorithms[at]](history, now);
      // Each move can put a request into another slice of the window.
      const delayed = history.map((entry) => ({ ...entry, at: entry.at + (entry.slices * WINDOW) / 60 }));
      return [history, delayed].map((entries) => usedSince(entries, now - WINDOW));
    }

    for (let turn = 0; turn < 1_000; turn++) {
      clock.now += random(100) === 0 ? random(8 * WINDOW) : random(900);
      if (db.keys("*").length === 0) {
        assert.deepEqual([usedRange(0)[0], usedRange(1)[0]], [0, 0], `turn ${turn}: the key expired early`);
        histories = [[], []];
        writtenAt = 0;
      }
      if (random(15) === 0) clock.now -= random([1_000, 2 * WINDOW, 8 * WINDOW][random(3)]);
      const step = writtenAt - clock.now;
      if (step > 0) {
        const move = ({ at, cost, slices }) => ({ at: at - step, cost, slices: slices + 1 });
        histories = histories.map((history, at) => (step < rules[at].window ? history.map(move) : []));
        seen[step < WINDOW ? "moved" : "dropped"]++;
      }

      const cost = 1 + random(6);
      const before = changes();
      const { allowed, retryAfter, limits } = await limiter.limit("ada", { cost });
      const used = limits.map(({ remaining }) => LIMIT - remaining - (allowed ? cost : 0));
      for (const [at, amount] of used.entries()) {
        const [least, most] = usedRange(at);
        assert.ok(amount >= least && amount <= most, `turn ${turn}: ${amount} used, not ${least} to ${most}`);
      }
      assert.equal(allowed, Math.max(...used) + cost <= LIMIT);
      assert.ok(retryAfter * 1000 <= rules[1].window);
      assert.equal(changes() !== before, allowed || step > 0);
      if (allowed || step > 0) writtenAt = clock.now;
      if (allowed) for (const history of histories) history.push({ at: clock.now, cost, slices: 1 });
      else seen.refused++;
    }
    assert.ok(Math.min(...Object.values(seen)) >= 10, JSON.stringify(seen));
  });
}

test("limiters of 0.4.0 and current ones share a key, and decide as 0.4.0 does alone", async (t) => {
  const rules = ALGORITHMS.map((algorithm, at) => ({ algorithm, limit: 20 + 10 * at, window: 3_000 * (at + 1) }));
  const { clock, limiter, old } = await start(t, rules);
  const random = randomOf(1);
  for (let turn = 0; turn < 1_000; turn++) {
    clock.now += random(50) === 0 ? random(12_000) : random(400);
    const options = { cost: random(4) };
    const shared = await [limiter, old][random(2)].limit("shared", options);
    assert.deepEqual(shared, await old.limit("alone", options), `turn ${turn}`);
  }
});
