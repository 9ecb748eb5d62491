// Cachelet on Cloudflare's platform features: jurisdictions, background work, RPC stubs, retries and failed starts.
import { test } from "node:test";
import { scenarioRunner } from "./cluster-worker.mjs";

const source = `
import { createCache, withLock } from "cachelet/cache";
import { cacheletClient } from "cachelet/durable-object";

/** The names of the objects that have started. */
const started = new Set();

/** workerd does not implement jurisdictions. As on Cloudflare, this one has its own IDs, which report it. */
function restricted(namespace, jurisdiction) {
  return {
    idFromName: (name) => withJurisdiction(namespace.idFromName(jurisdiction + "/" + name), jurisdiction),
    get: (id, options) => namespace.get(id, options),
  };
}

const withJurisdiction = (id, value) => Object.defineProperty(id, "jurisdiction", { value });

export class Cache extends CacheletObject {
  constructor(ctx, env) {
    started.add(ctx.id.name);
    if (ctx.id.name.startsWith("eu/")) withJurisdiction(ctx.id, "eu");
    super(ctx, env);
  }
}

export class Misspelt extends CacheletObject {
  config = { "maxmemory-polcy": "allkeys-lru" };
}

export class Small extends CacheletObject {
  memoryLimit = 96;
}

function supportJurisdictions(namespace) {
  Object.getPrototypeOf(namespace).jurisdiction = function (name) {
    return restricted(this, name);
  };
}

const objectsOf = (name) => [...started].filter((object) => object.includes(name + ":")).sort();
const entries = Object.fromEntries(Array.from({ length: 40 }, (_, at) => ["key" + at, String(at)]));

/** A namespace whose stubs are replaced by the result of \`wrap(stub, options)\`. */
const intercepted = (namespace, wrap) => ({
  idFromName: (name) => namespace.idFromName(name),
  get: (id, options) => wrap(namespace.get(id, options), options),
});

const scenarios = {
  async jurisdiction(env, name) {
    supportJurisdictions(env.CACHE);
    const open = (options) =>
      name === "option"
        ? cluster(env.CACHE, { name, shards: 2, jurisdiction: "eu", ...options })
        : cluster(env.CACHE.jurisdiction("eu"), { name, shards: 2, ...options });
    await open().mset(entries);
    await open().reshard(4);
    await idle(open());
    const cache = open();
    same(await cache.mget(...Object.keys(entries)), Object.values(entries));
    // A new client knows the slot map of the earlier ones, and so is not redirected.
    same(cache.cost().requests, 4);
    same(await open({ readFrom: "eeur" }).get("b"), null);
    const objects = [0, 1, 2, 3, "0@eeur", "map", "witness"];
    same(objectsOf(name), objects.map((object) => "eu/" + name + ":" + object).sort());
  },

  async foreignIds(env) {
    const namespace = { idFromName: (name) => env.CACHE.idFromName("tenant/" + name), get: (id) => env.CACHE.get(id) };
    const cache = cluster(namespace, { name: "foreign", shards: 2 });
    await cache.mset(entries);
    await rejects(cache.reshard(4), /cannot reshard.*No data was moved/);
    same((await cache.status()).epoch, 0);
    same(await cache.mget(...Object.keys(entries)), Object.values(entries));
  },

  async staleRequest(env, value) {
    const cache = createCache(cacheletClient(env.CACHE, "stale"), { ttl: 1, stale: "1h" });
    await scheduler.wait(5);
    same(await cache.wrap("key", () => scheduler.wait(50).then(() => value)), "old");
  },

  async refreshed(env) {
    const cache = createCache(cacheletClient(env.CACHE, "stale"));
    await poll(async () => (await cache.get("key")) === "new", { timeoutMs: 20_000 });
  },

  /** The request ends while both functions run, as it does when its visitor disconnects. */
  async abandoned(env) {
    const db = cacheletClient(env.CACHE, "abandoned");
    const begun = [Promise.withResolvers(), Promise.withResolvers()];
    const slowly = (at) => (begun[at].resolve(), scheduler.wait(200));
    void withLock(db, "job", () => slowly(0).then(() => db.set("order", 1)), { ttl: "1h" });
    void createCache(db).wrap("key", () => slowly(1).then(() => "loaded"));
    await Promise.all(begun.map(({ promise }) => promise));
  },

  async finished(env) {
    const db = cacheletClient(env.CACHE, "abandoned");
    const state = async () => [await db.get("order"), await db.exists("lock:job"), await createCache(db).get("key")];
    await poll(async () => (await state()).join() === "1,0,loaded", { timeoutMs: 20_000 });
  },

  async ownWaitUntil(env) {
    const refreshes = [];
    const waitUntil = (refresh) => refreshes.push(refresh);
    const cache = createCache(cacheletClient(env.CACHE, "own"), { ttl: 1, stale: "1h", waitUntil });
    await cache.set("key", "old");
    await scheduler.wait(5);
    await cache.wrap("key", () => "new");
    same((await Promise.all(refreshes)).length, 1);
  },

  async disposal(env) {
    let open = 0;
    const counted = (session) => {
      open++;
      return {
        receive: (bytes) => session.receive(bytes),
        close: () => session.close(),
        [Symbol.dispose]: () => (open--, session[Symbol.dispose]()),
      };
    };
    const namespace = intercepted(env.CACHE, (stub) => ({
      execute: (...args) => stub.execute(...args),
      cacheletCluster: (...args) => stub.cacheletCluster(...args),
      attach: (...args) => counted(stub.attach(...args)),
      cacheletAttach: (...args) => counted(stub.cacheletAttach(...args)),
    }));
    for (const db of [cacheletClient(namespace, "disposal"), cluster(namespace, { name: "disposal", shards: 2 })]) {
      await db.rpush("queue", "job");
      same([await db.blpop("queue", 1), open], [["queue", "job"], 0]);
      same([await db.transaction("a", (_, multi) => multi.incr("a")), open], [[1], 0]);
      const subscription = await db.subscribe("news");
      same(open, 1);
      subscription.unsubscribe();
      same(open, 0);
      await until(async () => (await db.publish("news", "anybody?")) === 0);
    }
  },

  async failedStart(env, binding, reason) {
    for (const db of [cacheletClient(env[binding], "a"), cluster(env[binding], { shards: 2 })]) {
      const calls = [
        () => db.set("a", 1),
        () => db.get("a"),
        () => db.multi().incr("a").exec(),
        () => db.blpop("a", 1),
        () => db.transaction("a", (_, multi) => multi.incr("a")),
        () => db.subscribe("a"),
      ];
      for (const call of calls) {
        await rejects(call(), new RegExp("^(?!.*(?:interrupted|closed)).*" + reason + ".*failed to start and ran no command$"));
      }
    }
  },

  async retries(env) {
    const seen = [];
    const namespace = intercepted(env.CACHE, (stub, options) => (seen.push(options), stub));
    await cacheletClient(namespace, "retries").get("a");
    await cacheletClient(namespace, "retries", { locationHint: "apac-ne" }).get("a");
    await cluster(namespace, { name: "retries", shards: 1 }).get("a");
    for (const readFrom of ["apac-ne", "apac-se"]) await cluster(namespace, { name: "retries", shards: 1, readFrom }).get("a");
    same(seen.map(({ retry }) => retry ?? "default"), Array(5).fill("default"));
    same(seen.map(({ locationHint }) => locationHint), [undefined, "apac-ne", undefined, "apac-ne", "apac-se"]);
  },
};
`;

const run = scenarioRunner("object-platform", source, { CACHE: "Cache", MISSPELT: "Misspelt", SMALL: "Small" });

test("a cluster on a jurisdiction's namespace stays in it when it is resized", () => run("jurisdiction", "namespace"));
test("a cluster with the jurisdiction option stays in it when it is resized", () => run("jurisdiction", "option"));
test("a cluster whose objects cannot derive each other's IDs refuses to reshard", () => run("foreignIds"));

test("a stale value is refreshed after the response, without a waitUntil option", async () => {
  await run("staleRequest", "old");
  await run("staleRequest", "new");
  await run("refreshed");
});
test("withLock() and wrap() finish after their request has ended", async () => {
  await run("abandoned");
  await run("finished");
});
test("a waitUntil option replaces the default", () => run("ownWaitUntil"));

test("a session's stub is disposed by the time that its operation ends", () => run("disposal"));

test("a misspelt config name is reported, and no command runs", () =>
  run("failedStart", "MISSPELT", "maxmemory-polcy"));
test("an invalid memoryLimit is reported, and no command runs", () => run("failedStart", "SMALL", "memoryLimit"));

test("stubs keep the runtime's retries, and accept every location hint", () => run("retries"));
