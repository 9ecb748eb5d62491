// An idle Durable Object holds no timer, because a pending timer prevents hibernation and is billed as duration.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { PRELUDE } from "./metered-worker.mjs";

const source = `
import { DurableObject } from "cloudflare:workers";
import { openSync } from "cachelet";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { durableObject } from "cachelet/storage/durable-object";

export class Cache extends CacheletObject {
  token = null;
  alarmTime() {
    return this.ctx.storage.getAlarm();
  }
  restart() {
    this.ctx.abort("restart");
  }
}

export class Eager extends Cache {
  cacheletLoadOnDemand = false;
  config = { "maxmemory-policy": "allkeys-lfu" };
}

export class Own extends DurableObject {
  db = openSync({ storage: durableObject(this.ctx.storage) });
  call(...args) {
    return this.db.call(...args);
  }
  async pop(seconds, element) {
    const client = this.db.asyncClient().client();
    const popped = client.blpop("queue", seconds);
    if (element) await scheduler.wait(1).then(() => this.db.rpush("queue", element));
    return popped.finally(() => client.close());
  }
  restart() {
    this.ctx.abort("restart");
  }
}

const delays = () => [...timers.values()].map((at) => at - Date.now());

/** Returns the delays of the timers that remain. Those of at most a second may take turns, but must come to an end. */
async function remainingTimers() {
  for (let turn = 0; turn < 1_000 && delays().some((delay) => delay <= 1_000); turn++) await scheduler.wait(20);
  return delays();
}

/** Writes a key that expires in a day, and reads it after each of two restarts. */
async function wakeTwice(stub, call) {
  await call("SET", "session", "x", "EX", 86_400);
  const found = [await remainingTimers()];
  for (let wake = 0; wake < 2; wake++) {
    await stub().restart().catch(() => {});
    timers.clear();
    found.push(await call("GET", "session"), await remainingTimers());
  }
  return found;
}

const scenarios = {
  object(env, binding) {
    const stub = () => env[binding].getByName("object");
    return wakeTwice(stub, (...args) => stub().call(...args));
  },
  shard(env) {
    const stub = () => env.CACHE.getByName("cache:0");
    return wakeTwice(stub, (...args) => cluster(env.CACHE, { shards: 1 }).call(...args));
  },
  async alarm(env) {
    const stub = () => env.CACHE.getByName("alarm");
    await stub().call("SET", "session", "x", "EX", 86_400);
    await stub().restart().catch(() => {});
    timers.clear();
    return [(await stub().alarmTime()) !== null, await remainingTimers()];
  },
  async sessions(env) {
    const db = cacheletClient(env.CACHE, "sessions");
    const popped = db.blpop("queue", 3_600);
    await db.rpush("queue", "job");
    await popped;
    await db.transaction("a", (_, multi) => multi.set("a", 1, { ex: 3_600 }));
    (await db.subscribe("news")).unsubscribe();
    return remainingTimers();
  },
  async ownBlocking(env) {
    const stub = env.OWN.getByName("blocking");
    return [await stub.pop(1.2), await stub.pop(3_600, "job"), await remainingTimers()];
  },
  remainingTimers,
};

export default {
  async fetch(request, env) {
    if (request.headers.has("upgrade")) return env.EAGER.getByName("socket").fetch(request);
    const [name, ...args] = await request.json();
    if (name !== "remainingTimers") timers.clear();
    return Response.json(await scenarios[name](env, ...args));
  },
};
`;

const bundle = await bundleWorker(source);
bundle.modules[0].contents = PRELUDE + bundle.modules[0].contents;
const worker = startWorker(bundle, { durableObjects: { CACHE: "Cache", EAGER: "Eager", OWN: "Own" } });
after(() => worker.dispose());

async function run(...scenario) {
  const response = await worker.dispatchFetch("http://worker/", { method: "POST", body: JSON.stringify(scenario) });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

for (const [what, ...scenario] of [
  ["an object", "object", "CACHE"],
  ["an object that loads all keys", "object", "EAGER"],
  ["a shard", "shard"],
  ["a class that opens the storage itself", "object", "OWN"],
])
  test(`${what} holds no timer for a distant expiry, also after waking twice`, async () => {
    assert.deepEqual(await run(...scenario), [[], "x", [], "x", []]);
  });

test("after waking, the alarm is set for a distant expiry", async () => {
  assert.deepEqual(await run("alarm"), [true, []]);
});

test("a blocking command, a transaction and a subscription leave no timer", async () => {
  assert.deepEqual(await run("sessions"), []);
});

test("in a class that opens the storage itself, a blocking command times out and leaves no timer", async () => {
  assert.deepEqual(await run("ownBlocking"), [null, ["queue", "job"], []]);
});

test("an idle WebSocket needs no timer", async (t) => {
  await run("sessions");
  const { webSocket } = await worker.dispatchFetch("http://worker/", { headers: { upgrade: "websocket" } });
  let hasReply = false;
  webSocket.addEventListener("message", () => (hasReply = true));
  webSocket.accept();
  t.after(() => webSocket.close());
  webSocket.send("PING\r\n");
  await until(() => hasReply);
  assert.deepEqual(await run("remainingTimers"), []);
});
