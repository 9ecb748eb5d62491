// dataCenterCache() on the free plan, where a request has 50 calls for the Cache API and fetch() together.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { NEW_ISOLATE_SOURCE } from "../support/isolates.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker, WAIT_MODULE } from "../support/workerd.mjs";

const HOUR = 3_600_000;
const SOURCE = `
import { DurableObject, waitUntil } from "cloudflare:workers";
import { cacheletClient, CacheletObject, cluster, dataCenterCache, NextCacheObject, openNextCache } from "cachelet/durable-object";
import { until } from ${WAIT_MODULE};

export class Store extends CacheletObject {}
export class Site extends NextCacheObject {}

let clockOffset = 0;
Date.now = () => ${Date.now()} + clockOffset;

const calls = { match: 0, put: 0, delete: 0 };
for (const method in calls) {
  const original = Cache.prototype[method];
  Cache.prototype[method] = function (...args) {
    calls[method]++;
    return original.apply(this, args);
  };
}

// All background work of the isolate, so that a test can wait for it.
let pending = 0;
const track = (work) => (pending++, waitUntil(work.finally(() => pending--)));

const copy = ${NEW_ISOLATE_SOURCE}(caches);
const optionsOf = (ctx, api = { dataCenterCache }) => ({ readCache: { maxStale: ${HOUR}, shared: api.dataCenterCache(ctx, { timeout: 0 }) } });
const connect = (env, ctx) => cacheletClient(env.STORE, "main", optionsOf(ctx));
const next = openNextCache({ ...optionsOf(), timeout: 0 });
const shared = {};

const alternate = (...clients) => (key, at) => clients[at % clients.length].get(key);
const styles = {
  "one client for each request": (env, ctx) => alternate(connect(env, ctx)),
  "a client for each call": (env, ctx) => (key) => connect(env, ctx).get(key),
  "a client for each call, without ctx": (env) => (key) => connect(env, { waitUntil: track }).get(key),
  "a client at module scope": (env) => alternate((shared.plain ??= connect(env, { waitUntil: track }))),
  "a client with the first request's ctx": (env, ctx) => alternate((shared.first ??= connect(env, ctx))),
  "clients with and without ctx": (env, ctx) => alternate(connect(env, { waitUntil: track }), connect(env, ctx)),
  "two copies of the package": (env, ctx) => alternate(connect(env, ctx), copy.cacheletClient(env.STORE, "main", optionsOf(ctx, copy))),
  "a cluster": (env, ctx) => alternate(cluster(env.STORE, { name: "cluster", shards: 2, ...optionsOf(ctx) })),
  OpenNext(env, ctx) {
    globalThis[Symbol.for("__cloudflare-context__")] = { env: { NEXT_CACHE: env.SITE }, ctx };
    return (key) => next.incrementalCache.get(key, "fetch");
  },
};

async function read(env, ctx, { style, keys, isConcurrent }) {
  const get = styles[style](env, ctx);
  if (isConcurrent) return Promise.all(keys.map(get));
  const values = [];
  for (const [at, key] of keys.entries()) values.push(await get(key, at));
  return values;
}

export class App extends DurableObject {
  read(options) {
    return read(this.env, { waitUntil: track }, options);
  }
}

let arrived = 0;

export default {
  async fetch(request, env, ctx) {
    if (request.method === "GET") return Response.json({ ...calls, pending, peak: production.peaks.external });
    const { command, later = 0, fetches = 0, crowd, isInObject, ...options } = await request.json();
    if (command) return Response.json(await cacheletClient(env.STORE, "main").call(...command));
    clockOffset = later;
    ctx.waitUntil = track;
    if (crowd) {
      // Every request has made its first call before any of them continues.
      await read(env, ctx, { ...options, keys: [options.keys.shift()] });
      arrived++;
      await until(() => arrived % crowd === 0, { intervalMs: 100 });
    }
    const values = await (isInObject ? env.APP.getByName("app").read(options) : read(env, ctx, options));
    for (let left = fetches; left > 0; left--) await (await fetch("http://origin.test/")).text();
    return Response.json(values);
  },
};`;

const durableObjects = { STORE: { className: "Store", scriptName: "a" }, SITE: { className: "Site", scriptName: "a" } };
const workerd = startWorker(await bundleWorker(SOURCE), {
  production: { plan: "free" },
  workers: ["a", "b", "c", "crowd"].map((name) => ({
    name,
    routes: [`${name}.test/*`],
    durableObjects: { ...durableObjects, APP: "App" },
    outboundService: () => new Response("origin"),
  })),
});
after(() => workerd.dispose());

async function send(isolate, options) {
  const init = options && { method: "POST", body: JSON.stringify(options) };
  const response = await workerd.dispatchFetch(`http://${isolate}.test/`, init);
  if (!response.ok) assert.fail(await response.text());
  return response.json();
}

/** Runs requests at once, and returns their values and their calls to the Cache API, including those in the background. */
async function measure(isolate, ...requests) {
  const before = await send(isolate);
  const values = await Promise.all(requests.map((options) => send(isolate, options)));
  await until("the background work is done", async () => (await send(isolate)).pending === 0);
  const { match, put, delete: deleted, peak } = await send(isolate);
  const lookups = match - before.match;
  return { values, lookups, calls: lookups + put - before.put + deleted - before.delete, peak };
}

let nextKey = 0;
const newKeys = (count) => Array.from({ length: count }, () => `key:${nextKey++}`);
const store = (keys, value) => send("a", { command: ["MSET", ...keys.flatMap((key) => [key, value])] });

const PER_REQUEST = "one client for each request";
const AT_MODULE_SCOPE = "a client at module scope";

for (const style of [
  PER_REQUEST,
  "a client for each call",
  "a client for each call, without ctx",
  AT_MODULE_SCOPE,
  "a client with the first request's ctx",
  "clients with and without ctx",
  "two copies of the package",
  "a cluster",
  "OpenNext",
])
  test(`${style}: after 40 misses, each request has 30 calls left for fetch()`, async () => {
    const request = (isConcurrent) => ({ style, keys: newKeys(40), fetches: 30, isConcurrent });
    for (const isConcurrent of [false, true]) {
      const { values, calls } = await measure("b", request(isConcurrent));
      // OpenNext does not share misses.
      assert.deepEqual([values, calls], [[Array(40).fill(null)], style === "OpenNext" ? 12 : 20]);
    }
    // The OpenNext context of this test is a global variable.
    if (style !== "OpenNext") assert.equal((await measure("b", request(), request(), request())).calls, 60);
  });

test("misses are shared although the lookups have run out, and later reads come from the object", async () => {
  const keys = newKeys(30);
  await store(keys, "old");
  const request = { style: PER_REQUEST, keys, isConcurrent: true };
  assert.equal((await measure("b", request)).lookups, 12);
  await store(keys, "new");
  assert.deepEqual(await send("c", request), [...Array(8).fill("old"), ...Array(22).fill("new")]);
});

test("refreshes count too, and those beyond the limit still replace their entries", async () => {
  const keys = newKeys(30);
  await store(keys, "old");
  await measure("b", { style: PER_REQUEST, keys });
  await store(keys, "new");
  const request = { style: PER_REQUEST, keys, fetches: 30, later: 0.95 * HOUR };
  const { values, calls } = await measure("b", request);
  assert.deepEqual([values, calls], [[Array(30).fill("old")], 20]);
  assert.deepEqual(await send("b", request), Array(30).fill("new"));
});

test("a Durable Object's requests share the limit, which starts again after a minute", async () => {
  const callsAt = async (later) =>
    (await measure("c", { style: PER_REQUEST, keys: newKeys(30), isInObject: true, later })).calls;
  assert.deepEqual([await callsAt(0), await callsAt(0), await callsAt(60_000)], [20, 0, 20]);
});

test("20 concurrent requests on one client each keep their count, and later requests have their own", async () => {
  const requests = Array.from({ length: 20 }, () => ({ style: AT_MODULE_SCOPE, keys: newKeys(12), crowd: 20 }));
  const { calls, peak } = await measure("crowd", ...requests);
  assert.deepEqual([calls, peak], [20 * 20, 20]);
  // This is more than an isolate tracks.
  const keys = newKeys(1);
  await store(keys, "value");
  for (let at = 0; at < 240; at++) await send("crowd", { style: PER_REQUEST, keys: newKeys(1) });
  await measure("crowd");
  assert.equal((await measure("crowd", { style: PER_REQUEST, keys: newKeys(30) })).calls, 20);
  const untracked = await measure("crowd", { style: AT_MODULE_SCOPE, keys });
  assert.deepEqual([untracked.values, untracked.calls], [[["value"]], 0]);
  assert.equal((await measure("crowd", { style: AT_MODULE_SCOPE, keys: newKeys(30), later: 2_000 })).calls, 20);
});
