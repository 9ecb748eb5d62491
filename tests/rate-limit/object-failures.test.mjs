// A limiter on Durable Objects throws configuration errors, and keeps its limit during outages and bursts.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const bundle = await bundleWorker(`
import { DurableObject } from "cloudflare:workers";
import { StorageError } from "cachelet";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { rateLimiter } from "cachelet/rate-limit";

export class Cache extends CacheletObject {}
export class Misspelled extends CacheletObject { config = { maxmemroy: "1mb" }; }
export class Other extends DurableObject {}
export class BadField extends CacheletObject { secret = this.env.MISSING.secret; }
export class BadConstructor extends CacheletObject {
  constructor(ctx, env) {
    super(ctx, env);
    throw new Error("a secret is missing");
  }
}
export class Full extends CacheletObject { config = { maxmemory: "1" }; }
export class BadStorage extends CacheletObject {
  get cacheletReplicaOf() { throw new StorageError("the disk has failed"); }
  set cacheletReplicaOf(_) {}
  constructor(ctx, env) {
    super(ctx, env);
    delete this.cacheletReplicaOf;
  }
}
let calls = 0;
export class Restarting extends CacheletObject {
  execute(...args) {
    if (calls++ % 2 === 0) this.ctx.abort("restarted");
    return super.execute(...args);
  }
}

const clients = {
  object: (namespace) => cacheletClient(namespace, "limits"),
  cluster: (namespace) => cluster(namespace, { shards: 2 }),
};

export default {
  async fetch(request, env) {
    const { binding, kind, count } = await request.json();
    const options = { limit: 5, window: "1h", timeout: "1m", onError() {} };
    const decide = async () => rateLimiter(clients[kind](env[binding]), options).limit("ada");
    const outcomes = Array.from({ length: count }, () => decide().then(({ allowed }) => allowed, String));
    return Response.json(await Promise.all(outcomes));
  },
};`);

const CLASSES = ["Cache", "Misspelled", "Other", "BadField", "BadConstructor", "Full", "BadStorage", "Restarting"];
const worker = startWorker(bundle, {
  durableObjects: Object.fromEntries(CLASSES.map((name) => [name, name])),
  production: { except: { memory: "Sampling the memory of 8,000 concurrent clients takes minutes" } },
});
after(() => worker.dispose());

/** Makes concurrent decisions in one request. Returns whether each was allowed, or its error. */
async function decide(binding, kind, count = 1) {
  const body = JSON.stringify({ binding, kind, count });
  return (await worker.dispatchFetch("http://worker/", { method: "POST", body })).json();
}

const MISTAKES = {
  Misspelled: /maxmemroy/,
  Other: /must extend CacheletObject/,
  BadField: /TypeError.*secret/,
  BadConstructor: /a secret is missing/,
  Unbound: /TypeError/,
};

for (const kind of ["object", "cluster"])
  for (const [binding, message] of Object.entries(MISTAKES))
    test(`${kind}: the binding ${binding} makes every decision throw`, async () => {
      for (const outcome of await decide(binding, kind, 3)) assert.match(String(outcome), message);
    });

for (const [binding, kind] of [
  ["Full", "object"],
  ["Full", "cluster"],
  ["BadStorage", "object"],
  ["Restarting", "object"],
])
  test(`${kind}: with the class ${binding}, the limit holds across requests`, async () => {
    const outcomes = [];
    for (let request = 0; request < 7; request++) outcomes.push(...(await decide(binding, kind)));
    assert.deepEqual(outcomes, [true, true, true, true, true, false, false]);
  });

test("the limit holds in a burst that needs more timers than a request may have", async () => {
  const outcomes = Object.groupBy(await decide("Cache", "object", 8_000), String);
  assert.deepEqual([outcomes.true.length, outcomes.false.length], [5, 7_995]);
});
