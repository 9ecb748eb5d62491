// The Worker that workerd.mjs runs: a mixed workload on a CacheletObject with default settings.
import { createCache } from "cachelet/cache";
import { CacheletObject, cacheletClient, cluster } from "cachelet/durable-object";
import { fixedWindow } from "../../../examples/recipes/fixed-window.mjs";
import { locks } from "../../../examples/recipes/lock.mjs";
import { compactLog, engineSizes, storeLimit } from "./engine.mjs";

const KEYS = 10;

export class Cache extends CacheletObject {
  token = null;
  #id = crypto.randomUUID();

  status() {
    const { size } = this.ctx.storage.sql.exec("SELECT total(length(bytes)) AS size FROM cachelet").one();
    return { id: this.#id, store: size };
  }

  async measure() {
    await compactLog(this.db);
    const { store } = this.status();
    return { ...engineSizes(this.db), store, limit: storeLimit(this.db, store) };
  }
}

function expect(actual, expected) {
  if (actual !== expected) throw new Error(`expected ${expected}, got ${actual}`.slice(0, 200));
}

async function publishAndReceive(client, channel) {
  const subscription = await client.subscribe(channel);
  await client.publish(channel, "hello");
  expect((await subscription.next()).value.message, "hello");
  subscription.unsubscribe();
}

const OPERATIONS = [
  async ({ client, key }) => expect(await client.set(`large:${key}`, "x".repeat(50_000)), "OK"),
  async ({ client, key }) => expect((await client.get(`large:${key}`)).length, 50_000),
  async ({ client, key, pass }) => expect((await fixedWindow(client, { seconds: 86_400 })(key)).allowed, pass < 100),
  async ({ client, key }) => expect(await (await locks(client, { ttl: 600_000 })(key)).release(), true),
  async ({ client, key, pass }) => {
    const cache = createCache(client, { ttl: "1h", tags: [key] });
    if (pass % 2 === 0) await cache.deleteByTag(key);
    expect(await cache.wrap(key, () => pass), pass - (pass % 2));
    expect(cache.stats.errors, 0);
  },
  async ({ client, key }) => expect((await Promise.all([client.blpop(key, 0), client.rpush(key, "job")]))[0][1], "job"),
  ({ client, key }) => publishAndReceive(client, key),
  ({ sharded, key }) => publishAndReceive(sharded, key),
  async ({ stub, key, pass }) => {
    const response = await stub.fetch(`http://cache/incr/rest:${key}`, { method: "POST" });
    expect((await response.json()).result, pass + 1);
  },
  async ({ stub, key }) => {
    const { webSocket } = await stub.fetch("http://cache/", { headers: { upgrade: "websocket" } });
    const event = (type) => new Promise((resolve) => webSocket.addEventListener(type, resolve, { once: true }));
    webSocket.accept();
    webSocket.send(`WATCH ${key}\r\nSUBSCRIBE socket\r\n`);
    await event("message");
    webSocket.close(1000);
    await event("close");
  },
];

export default {
  async fetch(request, env) {
    const stub = env.CACHE.getByName("endurance");
    if (request.method === "GET") return Response.json(await stub.measure());
    const { from, to } = await request.json();
    const [client, sharded] = [cacheletClient(stub), cluster(env.CACHE, { shards: 1 })];
    for (let index = from; index < to; index++) {
      const round = Math.floor(index / OPERATIONS.length);
      const [key, pass] = [`key:${round % KEYS}`, Math.floor(round / KEYS)];
      await OPERATIONS[index % OPERATIONS.length]({ stub, client, sharded, key, pass });
    }
    // The clients are not closed, as in most Workers.
    return Response.json(await stub.status());
  },
};
