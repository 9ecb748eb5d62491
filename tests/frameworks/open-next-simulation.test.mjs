// Three isolates render pages from "use cache" results, and those from fetched data, while the data changes. To run more
// seeds, or to repeat one: `CACHELET_SEEDS=500 CACHELET_SEED=1 node tests/frameworks/open-next-simulation.test.mjs`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { dataCenterCache } from "../../dist/cloudflare/durable-object-client.js";
import { randomOf } from "../cloudflare/slot-migration/world.mjs";
import { drain, FakeCaches } from "../support/fake-caches.mjs";
import { advance, Deployment, page } from "./open-next-fixtures.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 8);
const FIRST = Number(process.env.CACHELET_SEED ?? 1);
const STEPS = 600;
const MAX_STALE = 40;
const NAMES = ["a", "b"];
const LAYERS = ["cache", "composable", "fetch"];

async function simulate(t, seed, hits, shared) {
  globalThis.caches = new FakeCaches();
  // Isolates skip the shared level for five seconds after a write, and use it most when they are new.
  const timeUnit = shared ? 1_000 : 1;
  const restarts = shared ? 20 : 2;
  const random = randomOf(seed);
  const pick = (choices) => choices[Math.floor(random() * choices.length)];
  /** The times at which each name changed. Its version is their number. */
  const changes = Object.fromEntries(NAMES.map((name) => [name, []]));
  const tagsOf = (name) => [name, `path-${name}`];
  const prerender = () =>
    Object.fromEntries(NAMES.map((name) => [`/${name}`, page(`${changes[name].length}`, tagsOf(name))]));
  const site = await Deployment.start(t, prerender());
  const start = (maxStale = pick([0, MAX_STALE, MAX_STALE]) * timeUnit) => ({
    maxStale,
    request: site.isolate(maxStale && { readCache: { maxStale, shared } }),
  });
  const isolates = [start(), start(), start()];
  const running = new Set();
  let nextBuild = prerender();
  let beganAt = Date.now();

  /** Reads a layer or renders it from those below, and yields wherever other events may come between. */
  async function* load(request, name, [type, ...below], oldestAllowed) {
    if (!type) return `${changes[name].length}`;
    const key = type === "cache" ? `/${name}` : `${type}-${name}`;
    const shown = await request.show(key, type, type === "fetch" ? tagsOf(name) : [`path-${name}`]);
    if (/^\d/.test(shown)) {
      hits[type]++;
      assert.ok(Number(shown) >= oldestAllowed, `seed ${seed}: ${key} has version ${shown}, not ${oldestAllowed}`);
      // Time-based revalidation renders fresh values too.
      if (random() < 0.7) return shown;
    }
    yield;
    const timestamp = Date.now();
    const html = yield* load(request, name, below, oldestAllowed);
    yield;
    const values = { cache: page(html, tagsOf(name)), composable: { html, tags: [name], timestamp }, fetch: { html } };
    await request.set(key, values[type], type);
    return html;
  }

  const actions = {
    request({ request, maxStale }, name) {
      const oldestAllowed = changes[name].filter((time) => time + maxStale <= Date.now()).length;
      running.add(load(request(), name, LAYERS.slice(pick([0, 0, 1, 2])), oldestAllowed));
    },
    async proceed() {
      const steps = pick([...running]);
      site.intercept = () => random() < 0.02 && Promise.reject(new Error("lost"));
      if ((await steps?.next())?.done) running.delete(steps);
      site.intercept = () => {};
    },
    async change({ request }, name) {
      changes[name].push(Date.now());
      await request().revalidate(pick(tagsOf(name)), pick([0, 0, 60]));
    },
    evict() {
      const share = pick([0.1, 0.3, 1]);
      for (const key of site.db.keys("*").sort()) if (random() < share) site.db.del(key);
    },
    restart() {
      if (random() < 0.5) site.restart();
      else isolates[pick([0, 1, 2])] = start();
    },
    deploy() {
      running.clear();
      site.deploy(nextBuild, { beganAt });
      beganAt = Date.now();
      nextBuild = prerender();
    },
  };
  const weights = { request: 25, proceed: 90, change: 4, restart: restarts, evict: 1, deploy: 1 };
  const weighted = Object.entries(weights).flatMap(([name, weight]) => Array(weight).fill(actions[name]));
  for (let step = 0; step < STEPS; step++) {
    advance(pick([0, 1, 2]) * timeUnit);
    await pick(weighted)(pick(isolates), pick(NAMES));
    await drain(site.background);
  }
  assert.deepEqual(
    site.errors.filter(({ message }) => message !== "lost"),
    [],
  );
  await site.db.close();
}

for (const shared of [undefined, dataCenterCache(undefined, { timeout: 0 })])
  test(`no value is served later than maxStale after its data was revalidated${shared ? ", with a shared level" : ""}`, async (t) => {
    const hits = { cache: 0, composable: 0, fetch: 0 };
    for (let seed = FIRST; seed < FIRST + SEEDS; seed++) await simulate(t, seed, hits, shared);
    t.diagnostic(`hits: ${JSON.stringify(hits)}`);
    for (const type of LAYERS) assert.ok(hits[type] > 0, type);
  });
