// Eviction never brings back a page that was revalidated. To run more seeds, or to repeat one:
// `CACHELET_SEEDS=2000 CACHELET_SEED=1 node tests/frameworks/next-eviction.test.mjs`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { randomOf } from "../cloudflare/slot-migration/world.mjs";
import { build, DAY, describe, entry, fetched, instance, ON_DEMAND, PAGE, page, textOf } from "./next-fixtures.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 6);
const FIRST = Number(process.env.CACHELET_SEED ?? 1);
const STEPS = 250;

const TAGS = ["a", "b", "c", "path-1", "path-2"];
/** The first three are prerendered. */
const PAGES = { "/1": ["a"], "/2": ["b", "c"], "/3": [], "/4": ["a", "b"], "/5": [] };

/**
 * Three instances with skewed clocks that mostly stand still. Each value is the step at which its rendering began, and
 * the build output is step 0.
 */
async function simulate(db, site, seed, setClock, served) {
  const random = randomOf(seed);
  const pick = (choices) => choices[Math.floor(random() * choices.length)];
  const errors = [];
  const start = () => ({
    ...instance(db, site, { onError: (error) => errors.push(error) }),
    skew: pick([0, 0, -3_600_000, 5, 3_600_000]),
  });
  const instances = [start(), start(), start()];
  /** By tag or page, the step before which values must not be served, or must be marked as stale. */
  const [expired, stale] = [{}, {}];
  const renders = [];
  let elapsed = 0;

  function check(shown, names) {
    if (shown === "miss" || shown === "must render") return;
    const step = Number(shown.replace("stale ", ""));
    served[step === 0 ? "built" : "rendered"]++;
    for (const name of names) {
      assert.ok(step >= (expired[name] ?? 0), `seed ${seed}: ${shown} is served after ${name} expired`);
      assert.ok(
        step >= (stale[name] ?? 0) || shown.startsWith("stale"),
        `seed ${seed}: ${shown} hides that ${name} is stale`,
      );
    }
  }

  const actions = {
    async page(one, step) {
      const key = pick(Object.keys(PAGES));
      const handler = one.request();
      const shown = describe(await handler.get(key, PAGE));
      check(shown, [key, ...PAGES[key]]);
      // Time-based revalidation renders fresh pages too.
      if (/^\d/.test(shown) && random() < 0.9) return;
      renders.push([
        one,
        async () => {
          await handler.set(key, page(`${step}`, PAGES[key]), PAGE);
          if (db.exists(`next:seeded:${key}`)) expired[key] ??= 1;
        },
      ]);
    },
    async fetch(one, step) {
      const context = { kind: "FETCH", tags: ["a"], softTags: [pick(["path-1", "path-2"])] };
      const handler = one.request();
      const shown = describe(await handler.get("fetch", context));
      check(shown, ["a", ...context.softTags]);
      if (!/^\d/.test(shown))
        renders.push([one, () => handler.set("fetch", fetched(`${step}`), { fetchCache: true, tags: ["a"] })]);
    },
    async directive(one, step) {
      const softTags = [pick(["path-1", "path-2"])];
      const found = await one.directive.get("part", softTags);
      const shown = found ? `${found.revalidate === -1 ? "stale " : ""}${await textOf(found)}` : "miss";
      check(shown, ["b", ...softTags]);
      const result = entry(`${step}`, { tags: ["b"] });
      if (!/^\d/.test(shown)) renders.push([one, () => one.directive.set("part", result)]);
    },
    async finish() {
      const [[one, finish] = []] = renders.splice(Math.floor(random() * renders.length), 1);
      if (!one) return;
      setClock(elapsed + one.skew);
      await finish();
    },
    async revalidate(one, step) {
      const [tag, isSoft] = [pick(TAGS), random() < 0.4];
      await one.revalidate([tag], isSoft ? { expire: 86_400 } : undefined);
      (isSoft ? stale : expired)[tag] = step;
    },
    async onDemand(one, step) {
      const key = pick(["/3", "/5"]);
      await one.render(key, page(`${step}`, []), PAGE, ON_DEMAND);
      expired[key] = step;
    },
    evict() {
      const keys = db.keys("*").sort();
      // Without any key, the database cannot be told from a new one.
      const [kept, share] = [pick(keys), pick([0.1, 0.3, 1])];
      for (const key of keys) if (random() < share && key !== kept) db.del(key);
    },
    restart() {
      instances[pick([0, 1, 2])] = start();
    },
    tick() {
      elapsed += pick([1, 1000]);
    },
  };
  const weights = {
    page: 14,
    fetch: 4,
    directive: 4,
    finish: 16,
    revalidate: 3,
    onDemand: 1,
    evict: 1,
    restart: 1,
    tick: 1,
  };
  const weighted = Object.entries(weights).flatMap(([name, weight]) => Array(weight).fill(actions[name]));
  for (let step = 1; step <= STEPS; step++) {
    const one = pick(instances);
    setClock(elapsed + one.skew);
    await pick(weighted)(one, step);
  }
  assert.deepEqual(errors, []);
}

test("no sequence of renders, revalidations, evictions and restarts revives a value", async (t) => {
  const began = Date.now();
  let offset = 0;
  const { now } = Date;
  // Not t.mock, which records every call.
  Date.now = () => began + offset;
  t.after(() => (Date.now = now));
  const prerendered = Object.entries(PAGES)
    .slice(0, 3)
    .map(([key, tags]) => [key, page("0", tags)]);
  const site = build(Object.fromEntries(prerendered), { id: "seeded", time: began - DAY });
  const served = { built: 0, rendered: 0 };
  for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
    const db = await open({ now: () => began });
    await simulate(db, site, seed, (ms) => (offset = ms), served).finally(() => db.close());
  }
  t.diagnostic(`served ${served.built} values from the build and ${served.rendered} rendered ones`);
  assert.ok(served.rendered > 0 && (SEEDS === 1 || served.built > 0));
});

test("with 8 MB and allkeys-lru, none of 200 revalidated pages is served again", async (t) => {
  const ids = Array.from({ length: 200 }, (_, id) => id);
  const post = (id, html) => page(html.padEnd(20_000), [`post-${id}`, "_N_T_/layout"]);
  const isOld = (shown) => /^(stale )?old/.test(shown);
  const prerendered = build(Object.fromEntries(ids.map((id) => [`/${id}`, page("old", [`post-${id}`])])));
  for (const site of [build(), prerendered]) {
    const db = await open({ config: { maxmemory: "8mb", "maxmemory-policy": "allkeys-lru" } });
    t.after(() => db.close());
    const errors = [];
    const start = () => instance(db, site, { onError: (error) => errors.push(error) });
    const running = start();
    for (const id of ids) {
      if (site !== prerendered) await running.render(`/${id}`, post(id, "old"));
      assert.ok(isOld(await running.show(`/${id}`)));
      await running.revalidate(`post-${id}`);
    }
    // Other keys first push out the records while the outdated pages are in use, and finally push out everything.
    for (const [round, fillers] of [200, 200, 1000].entries()) {
      for (let count = 0; count < fillers; count++) {
        db.set(`filler:${round}:${count}`, "x".repeat(20_000));
        if (round < 2 && count % 50 === 0) db.touch("none", ...db.keys("next:build-*"));
      }
      const reader = round === 1 ? running : start();
      const shown = await Promise.all(ids.map((id) => reader.show(`/${id}`)));
      assert.equal(shown.filter(isOld).length, 0, `round ${round}`);
    }
    assert.ok(db.keys("next:tag:post-*").length < ids.length, "records were evicted");
    assert.deepEqual(errors, []);
  }
});

test('a page that joins an outdated "use cache" call of another request is not stored', async (t) => {
  const db = await open();
  t.after(() => db.close());
  const site = instance(db, build());
  await site.directive.get("part");
  const result = entry("old");
  await site.revalidate("a");
  const joiner = site.request();
  await joiner.get("/", PAGE);
  await site.directive.set("part", result);
  await joiner.set("/", page("old"), PAGE);
  assert.equal(await site.show("/"), "miss");
  await site.render("/", page("new"));
  assert.equal(await site.show("/"), "new");
});
