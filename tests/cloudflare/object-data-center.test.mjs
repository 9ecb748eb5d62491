// dataCenterCache() in workerd: three isolates share its Cache API, and a fourth holds the objects.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const HOUR = 3_600_000;
const SOURCE = `
import { waitUntil } from "cloudflare:workers";
import { Hono } from "hono";
import { createCache } from "cachelet/cache";
import { cache } from "cachelet/hono";
import { rateLimiter } from "cachelet/rate-limit";
import { cacheletClient, CacheletObject, cluster, dataCenterCache, NextCacheObject, openNextCache, withSyncToken } from "cachelet/durable-object";
import { drain } from ${JSON.stringify(join(import.meta.dirname, "../support/fake-caches.mjs"))};

export class Store extends CacheletObject {
  restart() { this.ctx.abort("restart"); }
}
export class OtherStore extends CacheletObject {}
export class Site extends NextCacheObject {}
export class OtherSite extends NextCacheObject {}

let calls = 0;
let clockOffset = 0;
const { now } = Date;
Date.now = () => now() + clockOffset;

const urls = [];
const { put } = Cache.prototype;
Cache.prototype.put = function (url, response) {
  urls.push(url);
  return put.call(this, url, response);
};

const readCache = (ctx) => ({ maxStale: ${HOUR}, shared: dataCenterCache(ctx, { timeout: 0 }) });
const atModuleScope = readCache({ waitUntil });
const next = openNextCache({ readCache: readCache(), timeout: 0 });

const actions = {
  call: ({ db }, ...command) => db.call(...command),
  bytes: async ({ db }, key) => Array.from(await db.binary().get(key)),
  getFrom: ({ db }, database, key) => db.select(database).then(() => db.get(key)),
  getMany: ({ db }, count) => Promise.all(Array.from({ length: count }, (_, at) => db.get("key:" + at))),
  wrap: ({ db }, value) => createCache(db, { ttl: "1d", tags: ["tag"], timeout: 0 }).wrap("entry", () => value),
  deleteByTag: ({ db }) => createCache(db, { timeout: 0 }).deleteByTag("tag"),
  limit: ({ db }) => rateLimiter(db, { limit: 10, window: "1m", timeout: "1m" }).limit("visitor"),
  reshard: ({ db }, shards) => db.reshard(shards),
  restart: ({ env, name }) => env.STORE.getByName(name).restart().catch(() => {}),
  async synced({ db }, token, ...command) {
    const client = withSyncToken(db, token);
    return [await client.call(...command), client.syncToken()];
  },
  async hono({ db, env, ctx }, text) {
    const app = new Hono().use(cache(db, { ttl: "1d", timeout: 0 })).get("/", (c) => c.text(text));
    return (await app.fetch(new Request("http://site.test/"), env, ctx)).text();
  },
  async next({ env, ctx }, binding, rendered) {
    globalThis[Symbol.for("__cloudflare-context__")] = { env: { NEXT_CACHE: env[binding] }, ctx };
    const found = await next.incrementalCache.get("data", "fetch");
    if (!found) await next.incrementalCache.set("data", { rendered }, "fetch");
    return found?.value.rendered ?? rendered;
  },
  puts: () => urls.length,
  async lastUrl() {
    return { url: urls.at(-1), isInDefaultCache: Boolean(await caches.default.match(urls.at(-1))) };
  },
};

export default {
  async fetch(request, env) {
    const { kind, name, binding = "STORE", later = 0, isDetached, action, args } = await request.json();
    clockOffset = later;
    calls = 0;
    production.dropCalls(1, () => void calls++);
    const background = [];
    const ctx = { waitUntil: (work) => background.push(work) };
    const options = { readCache: isDetached ? atModuleScope : readCache(ctx) };
    const db = kind === "cluster" ? cluster(env[binding], { name, shards: 2, ...options }) : cacheletClient(env[binding], name, options);
    const value = await actions[action]({ db, env, ctx, name }, ...args);
    await drain(background);
    return Response.json({ value, calls });
  },
};`;

const CLASSES = { STORE: "Store", OTHER: "OtherStore", SITE: "Site", OTHER_SITE: "OtherSite" };
const ISOLATES = ["a", "b", "c"];
const remote = Object.entries(CLASSES).map(([binding, className]) => [binding, { className, scriptName: "objects" }]);
const workerd = startWorker(await bundleWorker(SOURCE), {
  production: { plan: "free" },
  workers: [
    { name: "objects", durableObjects: CLASSES },
    ...ISOLATES.map((name) => ({ name, routes: [`${name}.test/*`], durableObjects: Object.fromEntries(remote) })),
  ],
});
after(() => workerd.dispose());

/** For each isolate, a function that runs an action in a request. Its `calls` counts that request's calls to objects. */
const isolatesFor = (target) =>
  ISOLATES.map(
    (isolate) =>
      async function run(action, ...args) {
        const body = JSON.stringify({ ...target, action, args });
        const response = await workerd.dispatchFetch(`http://${isolate}.test/`, { method: "POST", body });
        if (!response.ok) assert.fail(await response.text());
        const { value, calls } = await response.json();
        run.calls = calls;
        return value;
      },
  );

const get = (isolate) => isolate("call", "GET", "key");

/** Isolate `a` writes "old", `b` reads and shares it, and `a` writes "new". */
async function shareOldValue(target) {
  const [a, b, c] = isolatesFor(target);
  await a("call", "SET", "key", "old");
  assert.deepEqual([await get(b), b.calls > 0], ["old", true]);
  const [, token] = await a("synced", null, "SET", "key", "new");
  return { a, b, c, token, target };
}

for (const kind of ["object", "cluster"]) {
  test(`${kind}: another isolate hits without a call, until the total age is maxStale`, async () => {
    const { c, target } = await shareOldValue({ kind, name: "age" });
    target.later = HOUR / 2;
    assert.deepEqual([await get(c), c.calls], ["old", 0]);
    target.later = HOUR;
    assert.equal(await get(c), "new");
  });

  test(`${kind}: the writing isolate skips the shared entry`, async () => {
    const { a, target } = await shareOldValue({ kind, name: "own" });
    target.later = 60_000;
    assert.equal(await get(a), "new");
  });

  test(`${kind}: a rate limiter's decision leaves shared entries usable`, async () => {
    const { c } = await shareOldValue({ kind, name: "limiter" });
    assert.equal((await c("limit")).remaining, 9);
    assert.deepEqual([await get(c), c.calls], ["old", 0]);
  });

  test(`${kind}: a sync token skips the shared entry`, async () => {
    const { c, token, target } = await shareOldValue({ kind, name: "token" });
    target.later = 60_000;
    assert.deepEqual(await c("synced", token, "GET", "key"), ["new", token]);
  });

  test(`${kind}: an entry is not served past its key's TTL`, async () => {
    const target = { kind, name: "ttl" };
    const [a, b, c] = isolatesFor(target);
    await a("call", "SET", "key", "old", "EX", 600);
    await get(b);
    await a("call", "DEL", "key");
    target.later = 600_000;
    assert.equal(await get(c), null);
  });

  test(`${kind}: a refresh continues after the response`, async () => {
    const { b, target } = await shareOldValue({ kind, name: "refresh" });
    const puts = await b("puts");
    Object.assign(target, { later: 0.9 * HOUR, isDetached: true });
    assert.equal(await get(b), "old");
    await until("the claim and the entry are stored", async () => (await b("puts")) === puts + 2);
    assert.deepEqual([await get(b), b.calls], ["new", 0]);
  });

  for (const action of ["wrap", "hono"])
    test(`${kind}: ${action} hits without a call in a new isolate`, async () => {
      const [a, b, c] = isolatesFor({ kind, name: action });
      assert.deepEqual([await a(action, "a"), await b(action, "b"), await c(action, "c"), c.calls], ["a", "a", "a", 0]);
      if (action !== "wrap") return;
      await c("deleteByTag");
      assert.equal(await c("wrap", "c"), "c");
    });

  test(`${kind}: other names, classes and reply modes have their own entries`, async () => {
    const { c, target } = await shareOldValue({ kind, name: "separate" });
    for (const other of [{ name: "another" }, { binding: "OTHER" }])
      assert.equal(await get(isolatesFor({ ...target, ...other })[2]), null);
    if (kind === "object") assert.equal(await c("getFrom", 1, "key"), null);
    assert.deepEqual([await c("bytes", "key"), await get(c)], [[...Buffer.from("new")], "old"]);
  });
}

test("keys that would be equal as URLs stay apart, and the zone's default cache has no entry", async () => {
  const [a, b, c] = isolatesFor({ name: "urls" });
  const keys = ["a", "A", "%61", "a#b", "a?b", "b/../a", "é".repeat(1_000)];
  await a("call", "MSET", ...keys.flatMap((key) => [key, key]));
  for (const key of keys) await b("call", "GET", key);
  for (const key of keys) assert.deepEqual([await c("call", "GET", key), c.calls], [key, 0]);
  const { url, isInDefaultCache } = await b("lastUrl");
  assert.match(url, /^https:\/\/cachelet\.invalid\/1\/[0-9a-f]{64}$/);
  assert.equal(isInDefaultCache, false);
});

for (const [name, kind, ...event] of [
  ["a restart", "object", "restart"],
  ["a reshard", "cluster", "reshard", 3],
  ["a full database", "object", "call", "CONFIG", "SET", "maxmemory", 1],
])
  test(`entries are served and refreshed after ${name}`, async () => {
    const { a, b, c, target } = await shareOldValue({ kind, name: event[0] });
    await a(...event);
    target.later = 0.9 * HOUR;
    assert.equal(await get(c), "old");
    target.later = HOUR;
    assert.deepEqual([await get(b), b.calls], ["new", 0]);
  });

test("600 concurrent misses stay within the free plan's subrequests", async () => {
  const [a] = isolatesFor({ name: "many" });
  assert.deepEqual(await a("getMany", 600), Array(600).fill(null));
  assert.ok(a.calls <= 2, `${a.calls} calls`);
});

test("OpenNext hits without a call in a new isolate, but not for another site with the same options", async () => {
  const [a, b, c] = isolatesFor({ name: "next" });
  assert.deepEqual([await a("next", "SITE", "a"), await a("next", "SITE", "again")], ["a", "a"]);
  assert.deepEqual([await b("next", "SITE", "b"), b.calls], ["a", 0]);
  assert.equal(await c("next", "OTHER_SITE", "c"), "c");
});
