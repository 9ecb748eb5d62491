// Workers refuse timers and I/O in global scope, and more than 10,000 timers in a request. Commands must still settle.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const bundle = await bundleWorker(`
import { env } from "cloudflare:workers";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";

export class Cache extends CacheletObject {}

const clients = {
  object: cacheletClient(env.CACHE, "object"),
  "no timeout": cacheletClient(env.CACHE, "no timeout", { commandTimeout: 0 }),
  "read cache": cacheletClient(env.CACHE, "read cache", { readCache: { maxStale: "1s" } }),
  cluster: cluster(env.CACHE, { shards: 2 }),
};

const calls = {
  read: (db) => db.get("n"),
  write: (db) => db.incr("n"),
  script: (db) => db.scriptLoad("return 1"),
  transaction: (db) => db.transaction("n", (_, multi) => multi.incr("n")),
  blocking: (db) => db.blpop("list", 0),
  subscribe: (db) => db.subscribe("news", () => {}),
  durable: (db) => db.incr("n").finally(() => db.durable()),
};

const outcomeOf = (promise) => promise.then(() => "resolved", String);

async function callAll(db) {
  const outcomes = {};
  for (const [name, call] of Object.entries(calls)) outcomes[name] = await outcomeOf(call(db));
  return outcomes;
}

const atModuleScope = {};
for (const [name, db] of Object.entries(clients)) atModuleScope[name] = await callAll(db);

const get = () => cacheletClient(env.CACHE, "many").get("n");

const routes = {
  moduleScope: async (name) => [atModuleScope[name], await clients[name].incr("n"), await clients[name].get("n")],
  async withoutTimers(name) {
    const timers = [];
    try {
      for (;;) timers.push(setTimeout(() => {}, 600_000));
    } catch {}
    const outcomes = await callAll(clients[name]);
    for (const timer of timers) clearTimeout(timer);
    return [outcomes, await clients[name].ping()];
  },
  async consecutive() {
    const outcomes = new Set();
    for (let count = 0; count < 11_000; count++) outcomes.add(await outcomeOf(get()));
    return [...outcomes];
  },
  concurrent: () => Promise.all(Array.from({ length: 11_000 }, () => get().then(() => "resolved", ({ name }) => name))),
};

export default {
  async fetch(request) {
    const [route, name] = await request.json();
    return Response.json(await routes[route](name));
  },
};`);

const worker = startWorker(bundle, {
  durableObjects: { CACHE: "Cache" },
  production: { except: { all: "These tests exceed the limits on purpose, to reach that of the timers" } },
});
after(() => worker.dispose());

const run = async (...request) =>
  (await worker.dispatchFetch("http://worker/", { method: "POST", body: JSON.stringify(request) })).json();

for (const name of ["object", "no timeout", "read cache", "cluster"])
  test(`${name}: commands reject at module scope, and the same client works in a request`, async () => {
    const [outcomes, ...replies] = await run("moduleScope", name);
    for (const [call, outcome] of Object.entries(outcomes)) assert.match(outcome, /global scope/, call);
    assert.deepEqual(replies, [1, "1"]);
  });

for (const name of ["object", "cluster"])
  test(`${name}: commands reject while a request has no timers left, and work afterwards`, async () => {
    const [outcomes, reply] = await run("withoutTimers", name);
    for (const [call, outcome] of Object.entries(outcomes)) assert.match(outcome, /QuotaExceededError/, call);
    assert.equal(reply, "PONG");
  });

test("11,000 consecutive clients work in one request", async () => {
  assert.deepEqual(await run("consecutive"), ["resolved"]);
});

test("11,000 concurrent clients get a reply, or the error for too many timers", async () => {
  assert.deepEqual(new Set(await run("concurrent")), new Set(["resolved", "QuotaExceededError"]));
});
