// Public names that 0.4.0 also had under a second name. The former name of an option is refused, not ignored.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { chatRoom } from "../../examples/recipes/chat.mjs";
import { redlock } from "../../examples/recipes/redlock.mjs";
import { workQueue } from "../../examples/recipes/work-queue.mjs";
import { open } from "../../dist/platform/node.js";
import { connect } from "../../dist/remote/index.js";
import { serve } from "../../dist/server/index.js";
import { memory } from "../../dist/storage/memory.js";
import { workersKV } from "../../dist/storage/workers-kv.js";
import { typeErrors } from "./type-errors.mjs";

async function openForTest(t) {
  const db = await open();
  t.after(() => db.close());
  return db;
}

for (const entry of ["cachelet", "cachelet/slim", "cachelet/inline"]) {
  test(`${entry} exports AsyncClient`, async () => {
    const exports = await import(entry);
    const db = await exports.open();
    assert.ok(db.asyncClient() instanceof exports.AsyncClient);
    await db.close();
  });
}

test("require() exports AsyncClient", () => {
  const { AsyncClient } = createRequire(import.meta.url)("cachelet");
  assert.equal(typeof AsyncClient, "function");
});

test("instance.stats() counts keys", async (t) => {
  const db = await openForTest(t);
  db.mset({ a: 1, b: 2 });
  assert.equal(db.instance.stats().keys, 2);
});

test("onSubscribe is called once subscribed", async (t) => {
  const db = await openForTest(t);
  await new Promise((resolve) => db.subscribe("news", () => {}, { onSubscribe: resolve }));
  assert.equal(db.publish("news", "hello"), 1);
});

for (const [options, reads] of [
  [{}, 2],
  [{ cacheSize: 10 }, 1],
  [{ cacheSize: 0 }, 2],
  [{ cacheBytes: 1 }, 2],
  [{ cacheSize: 10, cacheBytes: 100_000 }, 1],
]) {
  test(`connect(url, ${JSON.stringify(options)}) sends ${reads} of 2 reads`, async (t) => {
    const db = await openForTest(t);
    db.set("key", "value");
    const server = await serve(db, { port: 0, httpPort: false });
    t.after(() => server.close());
    const client = await connect(`redis://127.0.0.1:${server.resp[0].port}`, options);
    await client.get("key");
    await client.get("key");
    await client.close();
    assert.match(db.info("commandstats"), new RegExp(`cmdstat_get:calls=${reads},`));
  });
}

test("workersKV's propagationTimeout limits the wait for a chunk", async () => {
  const namespace = { get: async () => Uint8Array.of(1).buffer };
  const read = async (ms) => (await workersKV(namespace, { propagationTimeout: ms }).open()).late("chunk");
  assert.equal(await read(0), undefined);
  assert.deepEqual(await read(600_000), Uint8Array.of(1));
});

test("a store's writeTimeout fails a write that hangs", async (t) => {
  const store = Object.assign(memory().open(), { synchronous: false, writeTimeout: 1 });
  const db = await open({ storage: { description: "hanging", open: () => store } });
  t.mock.method(store, "write", () => new Promise(() => {}));
  const traffic = setInterval(() => db.durable().catch(() => {}), 5);
  try {
    db.set("key", "value");
    await assert.rejects(db.durable(), { name: "StorageError", message: /within 0\.001 s/ });
  } finally {
    clearInterval(traffic);
    await db.close().catch(() => {});
  }
});

test("the former name of an option throws an error that names the option", async (t) => {
  const db = await openForTest(t);
  const client = db.asyncClient();
  for (const [name, call] of [
    ["begun", (options) => db.subscribe("news", () => {}, options)],
    ["begun", (options) => client.subscribe("news", () => {}, options)],
    ["kept", (options) => connect("redis://127.0.0.1", { ...options, dial: assert.fail })],
    ["keptBytes", (options) => connect("redis://127.0.0.1", { ...options, dial: assert.fail })],
    ["patience", (options) => workersKV({}, options)],
    ["kept", (options) => chatRoom(client, "lobby", options)],
    ["patience", (options) => redlock([client], options)],
    ["patience", (options) => workQueue(client, options)],
  ]) {
    const refusal = { name: "TypeError", message: new RegExp(`has no option "${name}"`) };
    await assert.rejects(async () => call({ [name]: 1 }), refusal);
  }
});

test("only async chains have the blocking commands, and scripts take a count of keys", () => {
  const source = `
    import { open, type Many } from "cachelet";
    import { connect } from "cachelet/remote";
    const db = await open();
    const client = await connect("redis://localhost", { commandTimeout: "2s" });
    const [job, count]: [[string, string] | null, number] = await client.pipeline().blpop("q", 1).incr("n").exec();
    client.pipeline().xread({ stream: "$" }, { block: 10 });
    db.pipeline().xread({ stream: "0" });
    // @ts-expect-error
    db.pipeline().blpop("q", 1);
    declare const keys: Many;
    db.eval("", 1, "a");
    db.eval("", keys);
    await client.fcall("f", 1);
    client.multi().evalsha("", ["a"], 1).evalRo("", 1).eval("", "a");
    export { job, count };`;
  assert.equal(typeErrors(source), "");
});
