// Before the compatibility date 2024-04-03, a Durable Object stub has fetch() but no RPC methods.
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const bundle = await bundleWorker(`
import { cacheletClient, CacheletObject, cluster, openNextCache, regionalClient } from "cachelet/durable-object";
import { upstashRequester } from "cachelet/http";
import { rateLimiter } from "cachelet/rate-limit";

export class Cache extends CacheletObject {}

const clients = {
  name: (env) => cacheletClient(env.CACHE, "app"),
  stub: (env) => cacheletClient(env.CACHE.getByName("app")),
  "read cache": (env) => cacheletClient(env.CACHE, "app", { readCache: { maxStale: "1s" } }),
  regional: (env, request) => regionalClient(env.CACHE, "app", request),
  cluster: (env) => cluster(env.CACHE, { shards: 2, token: "secret" }),
  replicas: (env) => cluster(env.CACHE, { shards: 2, readFrom: "apac" }),
  namespace: (env) => cacheletClient(env.CACHE),
  missing: (env) => cacheletClient(env.MISSING),
};

const calls = {
  read: (db) => db.get("a"),
  write: (db) => db.incr("a"),
  pipeline: (db) => db.pipeline().incr("a").incr("a").exec(),
  transaction: (db) => db.multi().incr("a").exec(),
  watch: (db) => db.watch("a"),
  blocking: (db) => db.blpop("list", 1),
  subscribe: (db) => db.subscribe("news", () => {}),
  durable: (db) => db.durable(),
  upstash: (db) => upstashRequester(db).request({ body: ["INCR", "a"] }),
  status: (db) => db.status(),
  reshard: (db) => db.reshard(3),
  limit: (db) => rateLimiter(db, { limit: 1, window: "1m" }).limit("ada"),
  async rest(db) {
    const response = await db.fetch(new Request("http://worker/incr/a", { headers: { authorization: "Bearer secret" } }));
    if (!response.ok) throw new Error((await response.json()).error);
  },
  async openNext(_, env, ctx) {
    globalThis[Symbol.for("__cloudflare-context__")] = { env, ctx };
    const errors = [];
    const { incrementalCache } = openNextCache({ binding: "CACHE", onError: (error) => errors.push(error) });
    await incrementalCache.get("/", "fetch");
    throw errors[0];
  },
};

export default {
  async fetch(request, env, ctx) {
    const { client, call } = await request.json();
    try {
      return Response.json({ result: await calls[call](clients[client](env, request), env, ctx) });
    } catch (error) {
      return Response.json({ error: error.message });
    }
  },
};`);

const NAMES_THE_DATE = /compatibility date of 2024-04-03 or later.*No command ran/;
const COMMON_CALLS = ["read", "write", "pipeline", "transaction", "watch", "blocking", "subscribe", "upstash"];

/**
 * Starts a Worker, and returns a function that makes one call in it.
 * @param {Record<string, any>} options
 * @returns {(client: string, call: string) => Promise<{ result?: unknown, error?: string }>}
 */
function start(options) {
  const worker = startWorker(bundle, options);
  after(() => worker.dispose());
  return async (client, call) =>
    (await worker.dispatchFetch("http://worker/", { method: "POST", body: JSON.stringify({ client, call }) })).json();
}

/** @param {{ error?: string }} outcome */
function assertNamesTheDate({ error }) {
  assert.match(error, NAMES_THE_DATE);
  assert.doesNotMatch(error, /may or may not/);
}

const durableObjects = { CACHE: "Cache" };

describe("with the compatibility date 2024-04-02, the error names the required date and says that nothing ran", () => {
  const run = start({ compatibilityDate: "2024-04-02", durableObjects });
  for (const client of ["name", "stub", "read cache", "regional", "cluster", "replicas"])
    for (const call of COMMON_CALLS)
      test(`${client}: ${call}`, async () => assertNamesTheDate(await run(client, call)));
  for (const call of ["status", "reshard", "rest"])
    test(`cluster: ${call}`, async () => assertNamesTheDate(await run("cluster", call)));
  test("a rate limiter", async () => assertNamesTheDate(await run("regional", "limit")));
  test("durable()", async () => assertNamesTheDate(await run("name", "durable")));
  test("openNextCache()", async () => assertNamesTheDate(await run("name", "openNext")));
});

describe("if only the Worker that exports the class has an older date", () => {
  const run = start({
    workers: [
      { name: "caller", durableObjects: { CACHE: { className: "Cache", scriptName: "objects" } } },
      { name: "objects", compatibilityDate: "2024-04-02", durableObjects },
    ],
  });
  test("a single object works", async () => assert.deepEqual(await run("name", "write"), { result: 1 }));
  test("a cluster names the date, because its objects call each other", async () => {
    for (const call of COMMON_CALLS) assertNamesTheDate(await run("cluster", call));
  });
});

describe("with the compatibility date 2024-04-03", () => {
  const run = start({ compatibilityDate: "2024-04-03", durableObjects });
  test("an object and a cluster work", async () => {
    for (const client of ["name", "cluster"]) assert.deepEqual(await run(client, "write"), { result: 1 });
  });
  test("an argument that is not a stub is not blamed on the date", async () => {
    for (const client of ["namespace", "missing"])
      for (const call of ["write", "blocking"])
        assert.match((await run(client, call)).error, /^Expected a Durable Object stub.*No command ran$/);
  });
});
