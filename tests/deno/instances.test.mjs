// @ts-check
// Features of `cachelet/deno` that span separate Deno processes, on a real Deno KV.
import assert from "node:assert/strict";
import { test } from "node:test";
import { BACKENDS } from "./backends.mjs";
import { Instance } from "./instances.mjs";
import { until } from "../support/wait.mjs";

const MEGABYTE = 2 ** 20;

/** @type {Record<string, (instances: Instance[], start: () => Promise<Instance>) => Promise<void>>} */
const SCENARIOS = {
  async "wrap() loads once for concurrent misses, and tags invalidate everywhere"(instances) {
    const [a, b, c] = instances;
    const wrapEverywhere = () =>
      Promise.all([...instances, ...instances].map((instance) => instance.run("wrap", "report", ["x", "y"])));
    const misses = wrapEverywhere();
    await until("a loader is running", () => a.call("EXISTS", "loads"));
    // Each instance gets this command after its calls of wrap(), so they have all missed.
    for (const instance of instances) await instance.call("INCR", "barrier");
    await b.call("SET", "release", 1);
    assert.deepEqual(await misses, Array(6).fill("load 1"));
    await c.run("deleteByTag", "other");
    assert.deepEqual(await wrapEverywhere(), Array(6).fill("load 1"));
    await c.run("deleteByTag", "y");
    assert.deepEqual(await wrapEverywhere(), Array(6).fill("load 2"));
  },

  async "Hono cache() serves and invalidates another instance's response"([a, b, c]) {
    const page = async (/** @type {Instance} */ instance) => (await instance.run("request", "GET", "/page")).text;
    assert.deepEqual([await page(a), await page(b), await page(c)], Array(3).fill("render 1"));
    assert.equal((await b.run("request", "POST", "/page")).text, "render 2");
    assert.deepEqual([await page(c), await page(a)], Array(2).fill("render 3"));
  },

  async "Hono session() merges concurrent changes, and a sign-out applies everywhere"(instances) {
    const [a, b, c] = instances;
    const { cookie } = await a.run("request", "GET", "/session/set/user");
    /** @type {(instance: Instance, path: string) => Promise<string>} */
    const visit = async (instance, path) => (await instance.run("request", "GET", `/session/${path}`, cookie)).text;
    await Promise.all(instances.map((instance, index) => visit(instance, `set/field${index}`)));
    for (const field of ["user", "field0", "field1", "field2"]) assert.equal(await visit(b, `get/${field}`), "set");
    await visit(c, "destroy");
    assert.deepEqual([await visit(a, "get/user"), await visit(b, "get/user")], ["unset", "unset"]);
  },

  async "subscribers receive every message once, in the same order"(instances) {
    const [a, b, c] = instances;
    await c.call("PUBLISH", "news", "too early");
    await a.run("subscribe", "subscribe", "news");
    await b.run("subscribe", "psubscribe", "n*");
    const sent = instances.map((_, sender) => Array.from({ length: 10 }, (_, index) => `${sender}:${index}`));
    await Promise.all(
      instances.map(async (instance, sender) => {
        for (const message of sent[sender]) await instance.call("PUBLISH", "news", message);
      }),
    );
    await c.call("PUBLISH", "news", "last");
    /** @type {(instance: Instance) => Promise<string[]>} */
    const received = async (instance) => {
      await until("the last message arrives", async () => (await instance.run("messages")).includes("last"));
      return instance.run("messages");
    };
    const messages = await received(a);
    assert.deepEqual(await received(b), messages);
    assert.deepEqual(
      messages.toSorted((x, y) => x[0].localeCompare(y[0])),
      [...sent.flat(), "last"],
    );
  },

  async "a push wakes blocked commands in other processes, and each element is delivered once"([a, b, c]) {
    // INFO describes the first shard, which owns the slot of "b".
    const pops = [a, a, b, b].map((instance) => instance.call("BLPOP", "{b}jobs", 0));
    const read = a.call("XREAD", "BLOCK", 0, "STREAMS", "{b}events", "$");
    /** @type {(instance: Instance) => Promise<number>} */
    const blocked = async (instance) =>
      [...(await instance.call("INFO", "clients")).matchAll(/^blocked_clients:(\d+)/gm)].reduce(
        (sum, [, n]) => sum + Number(n),
        0,
      );
    await until("all commands block", async () => (await blocked(a)) === 3 && (await blocked(b)) === 2);
    await c.call("RPUSH", "{b}jobs", "1");
    await Promise.race(pops);
    await c.call("RPUSH", "{b}jobs", "2", "3", "4", "5");
    assert.deepEqual((await Promise.all(pops)).map(([, job]) => job).sort(), ["1", "2", "3", "4"]);
    assert.deepEqual(await c.call("LRANGE", "{b}jobs", 0, -1), ["5"]);
    await c.call("XADD", "{b}events", "1-1", "type", "ping");
    assert.deepEqual(await read, { "{b}events": [["1-1", ["type", "ping"]]] });
  },

  async "values of 1 MB reach other processes through the log and through a snapshot"(instances, start) {
    const keys = instances.map((_, index) => `{large}${index}`);
    const digests = await Promise.all(instances.map((each, index) => each.run("setRandom", keys[index], MEGABYTE)));
    const read = (/** @type {Instance} */ instance) => Promise.all(keys.map((key) => instance.run("digest", key)));
    for (const instance of instances) assert.deepEqual(await read(instance), digests);
    await instances[0].run("compact");
    assert.deepEqual(await read(await start()), digests);
  },

  async "close() lets a process with subscriptions exit"(instances) {
    for (const instance of instances) await instance.close();
  },
};

for (const [backend, startKv] of Object.entries(BACKENDS)) {
  for (const shards of [1, 4]) {
    test(`${backend}, ${shards} shard(s)`, async (t) => {
      const kv = await startKv();
      /** @type {Instance[]} */
      const started = [];
      t.after(async () => {
        for (const instance of started) await instance.kill();
        await kv.stop();
      });
      const start = async () => {
        const instance = new Instance(kv, { name: "app", shards });
        started.push(instance);
        await instance.call("PING");
        return instance;
      };
      // The scenarios use different keys, so they share the processes.
      const instances = [await start(), ...(await Promise.all([start(), start()]))];
      for (const [name, run] of Object.entries(SCENARIOS))
        await t.test(name, { timeout: 120_000 }, () => run(instances, start));
    });
  }
}
