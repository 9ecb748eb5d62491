// Objects share an isolate's 128 MB, so the wasm memory of one that has left memory must be garbage collected.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { fetch } from "miniflare";
import { freePort } from "../js/ports.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import unsafe from "workerd:unsafe";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";

const memories = [];
WebAssembly.Instance = class extends WebAssembly.Instance {
  constructor(...args) {
    super(...args);
    memories.push(new WeakRef(this.exports.memory));
  }
};

export class Cache extends CacheletObject {
  token = null;
}

const steps = {
  async use(env) {
    const shards = cluster(env.CACHE, { shards: 2 });
    const cached = cacheletClient(env.CACHE, "cached", { readCache: { maxStale: 600_000 } });
    for (const db of [cacheletClient(env.CACHE, "plain"), cached, shards]) {
      await db.set("key", "x".repeat(100_000), { ex: 3_600 });
      await db.get("key");
      await db.blpop("queue", 0.001);
    }
    await shards.dbsize();
    await cluster(env.CACHE, { shards: 2, readFrom: "apac" }).get("key");
  },
  evict: () => unsafe.evictAllDurableObjects(),
  abort: () => unsafe.abortAllDurableObjects(),
  count: () => memories.filter((memory) => memory.deref()).length,
};

export default {
  async fetch(request, env) {
    if (request.headers.has("upgrade")) return env.CACHE.getByName("socket").fetch(request);
    return Response.json((await steps[new URL(request.url).pathname.slice(1)](env)) ?? null);
  },
};
`;

const inspectorPort = await freePort();
const worker = startWorker(await bundleWorker(source), {
  durableObjects: { CACHE: "Cache" },
  compatibilityFlags: ["unsafe_module"],
  inspectorPort,
});
after(() => worker.dispose());

async function step(name) {
  const response = await worker.dispatchFetch(`http://worker/${name}`);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

/** Sends a message, and resolves when a reply that `isLast` accepts has arrived. */
const exchange = (socket, message, isLast) =>
  new Promise((resolve) => {
    socket.addEventListener("message", ({ data }) => isLast(Buffer.from(data).toString()) && resolve());
    socket.send(message);
  });

/** Counts the engines that survive a garbage collection, which a heap snapshot forces. */
async function liveEngines() {
  const { webSocket } = await fetch(`http://127.0.0.1:${inspectorPort}/core:user:`, {
    headers: { upgrade: "websocket" },
  });
  webSocket.accept();
  const request = JSON.stringify({ id: 1, method: "HeapProfiler.takeHeapSnapshot" });
  await exchange(webSocket, request, (reply) => JSON.parse(reply).id === 1);
  webSocket.close();
  return step("count");
}

const allFreed = () => until("all engines are freed", async () => (await liveEngines()) === 0, { timeoutMs: 30_000 });

for (const [how, name] of [
  ["evict", "evicted"],
  ["abort", "aborted"],
]) {
  test(`the engines of ${name} objects, shards and replicas are freed`, async () => {
    await step("use");
    // Two objects, two shards and a replica.
    assert.ok((await liveEngines()) >= 5);
    await step(how);
    await allFreed();
  });
}

test("the engine of an object that hibernates with a subscriber is freed", async () => {
  const { webSocket } = await worker.dispatchFetch("http://worker/", { headers: { upgrade: "websocket" } });
  webSocket.accept();
  await exchange(webSocket, "SUBSCRIBE news\r\n", (reply) => reply.includes("news"));
  for (let wake = 0; wake < 2; wake++) {
    assert.equal(await liveEngines(), 1);
    await step("evict");
    await allFreed();
    await exchange(webSocket, "PING\r\n", (reply) => reply.includes("pong"));
  }
  webSocket.close();
});
