// Option checks of the entry points that the shared suite (tests/js/suite/options.mjs) does not reach.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { openCluster } from "cachelet/cluster";
import { cluster } from "cachelet/durable-object/client";
import { cache, session } from "cachelet/hono";
import { restHandler, upgradeWebSocket } from "cachelet/http";
import { keyvStore } from "cachelet/keyv";
import { cacheHandler, directiveHandler } from "cachelet/next";
import { exportRdb, importRdb } from "cachelet/rdb";
import { listen, serve } from "cachelet/server";
import { denoKV } from "cachelet/storage/deno-kv";
import { durableObject } from "cachelet/storage/durable-object";
import { indexedDB } from "cachelet/storage/indexeddb";
import { workersKV } from "cachelet/storage/workers-kv";
import { unstorageDriver } from "cachelet/unstorage";
import { Hono } from "hono";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";

/** Calls each entry point with valid options and `extra`. */
const ENTRY_POINTS = {
  serve: async (db, extra) => (await serve(db, { port: 0, httpPort: 0, ...extra })).close(),
  listen: async (db, extra) => (await listen(db, { port: 0, ...extra })).close(),
  openCluster: async (_, extra) => (await openCluster({ workers: 1, ...extra })).close(),
  restHandler: (db, extra) => restHandler(db, { token: null, ...extra }),
  upgradeWebSocket: (db, extra) => upgradeWebSocket(new Request("https://cache.test"), db, { token: null, ...extra }),
  createCache,
  keyvStore,
  unstorageDriver,
  cache,
  session,
  cacheHandler,
  directiveHandler,
  importRdb: (db, extra) => importRdb(db, [...exportRdb(db)], extra),
  script: (db, extra) => db.script("return 1", extra),
  transaction: (db, extra) => db.asyncClient().transaction("key", async () => null, extra),
  denoKV: (_, extra) => denoKV(undefined, extra),
  durableObject: (_, extra) => durableObject({}, extra),
  indexedDB: (_, extra) => indexedDB("app", extra),
  workersKV: (_, extra) => workersKV({}, extra),
};

for (const [name, call] of Object.entries(ENTRY_POINTS)) {
  test(`${name}() refuses an unknown option`, async (t) => {
    const db = closeAfter(t, await open());
    await call(db, {});
    const message = new RegExp(`^${name}\\(\\) has no option "typo"`);
    await assert.rejects(async () => call(db, { typo: 1 }), { name: "TypeError", message });
  });
}

function closeAfter(t, db) {
  t.after(() => db.close());
  return db;
}

test("openCluster() applies memoryLimit to its workers", async (t) => {
  const cluster = closeAfter(t, await openCluster({ workers: 1, memoryLimit: "16mb" }));
  await assert.rejects(cluster.setrange("large", 20 << 20, "x"), { code: "OOM" });
  assert.equal(await cluster.set("small", "x"), "OK");
});

test("maxBytes of the Hono middleware may be a string", async (t) => {
  let calls = 0;
  const app = new Hono().use(cache(closeAfter(t, await open()), { maxBytes: "1kb" }));
  app.get("/:length", (c) => c.text(String(++calls).padEnd(Number(c.req.param("length")))));
  const get = async (length) => Number(await (await app.request(`/${length}`)).text());
  assert.deepEqual([await get(1024), await get(1024), await get(1025), await get(1025)], [1, 1, 2, 3]);
});

test("a Durable Object accepts memoryLimit as a string, and cluster() refuses an unknown option", async (t) => {
  const source = `
    import { CacheletObject, cluster } from "cachelet/durable-object";
    export class Cache extends CacheletObject {
      memoryLimit = "16mb";
    }
    export default {
      async fetch(request, env) {
        const config = await env.CACHE.getByName("one").call("CONFIG", "GET", "maxmemory");
        try {
          cluster(env.CACHE, { shards: 1, region: "weur" });
        } catch ({ message }) {
          return Response.json({ config, message });
        }
      },
    };`;
  const worker = startWorker(await bundleWorker(source), { durableObjects: { CACHE: "Cache" } });
  t.after(() => worker.dispose());
  const { config, message } = await (await worker.dispatchFetch("http://worker/")).json();
  assert.deepEqual(config, { maxmemory: String(8 << 20) });
  assert.match(message, /^cluster\(\) has no option "region"/);
});

test("a promise for denoKV(), and shards that are missing or a string, are errors that say so", () => {
  assert.throws(() => denoKV(Promise.resolve({})), /got a promise\. Pass await Deno\.openKv\(\)/);
  assert.throws(() => cluster({}), /shards must be an integer .* got undefined/);
  assert.throws(() => cluster({}, { shards: "4" }), /got the string "4"/);
});
