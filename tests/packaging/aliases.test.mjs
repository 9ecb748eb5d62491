// Each renamed public name works under both its current name and its deprecated alias.
// `isLeader` and `isLeading` need a browser: see tests/js/tabs/.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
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
  test(`${entry} exports AsyncClient and Portable`, async () => {
    const exports = await import(entry);
    const db = await exports.open();
    assert.ok(db.asyncClient() instanceof exports.AsyncClient);
    assert.equal(db.portable(), db.asyncClient());
    assert.equal(exports.Portable, exports.AsyncClient);
    await db.close();
  });
}

test("require() exports AsyncClient and Portable", () => {
  const { AsyncClient, Portable } = createRequire(import.meta.url)("cachelet");
  assert.equal(typeof AsyncClient, "function");
  assert.equal(Portable, AsyncClient);
});

for (const name of ["stats", "figures"]) {
  test(`instance.${name}() counts keys`, async (t) => {
    const db = await openForTest(t);
    db.mset({ a: 1, b: 2 });
    assert.equal(db.instance[name]().keys, 2);
  });
}

for (const name of ["onSubscribe", "begun"]) {
  test(`${name} is called once subscribed`, async (t) => {
    const db = await openForTest(t);
    await new Promise((resolve) => db.subscribe("news", () => {}, { [name]: resolve }));
    assert.equal(db.publish("news", "hello"), 1);
  });
}

for (const [options, reads] of [
  [{}, 2],
  [{ cacheSize: 10 }, 1],
  [{ kept: 10 }, 1],
  [{ cacheSize: 0 }, 2],
  [{ kept: 0 }, 2],
  [{ cacheBytes: 1 }, 2],
  [{ keptBytes: 1 }, 2],
  [{ cacheSize: 10, kept: 0, cacheBytes: 100_000, keptBytes: 1 }, 1],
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

for (const name of ["propagationTimeout", "patience"]) {
  test(`workersKV's ${name} limits the wait for a chunk`, async () => {
    const namespace = { get: async () => Uint8Array.of(1).buffer };
    const read = async (ms) => (await workersKV(namespace, { [name]: ms }).open()).late("chunk");
    assert.equal(await read(0), undefined);
    assert.deepEqual(await read(600_000), Uint8Array.of(1));
  });
}

for (const name of ["writeTimeout", "patience"]) {
  test(`a store's ${name} fails a write that hangs`, async (t) => {
    const store = Object.assign(memory().open(), { synchronous: false, [name]: 1 });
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
}

test("both names compile", () => {
  const source = `
    import type * as full from "cachelet";
    import type * as slim from "cachelet/slim";
    import type { RemoteOptions } from "cachelet/remote";
    import type { WorkersKVOptions } from "cachelet/storage/workers-kv";
    import type { Shared } from "cachelet/tabs";
    type Alias<Current, Old extends Current> = [Current, Old];
    export type Pairs = [
      Alias<full.AsyncClient, full.Portable>,
      Alias<slim.AsyncClient, slim.Portable>,
      Alias<full.AsyncMulti, full.PortableMulti>,
      Alias<full.AsyncPipeline, full.PortablePipeline>,
      Alias<full.Stats, full.Figures>,
      Alias<full.SubscribeOptions["onSubscribe"], full.SubscribeOptions["begun"]>,
      Alias<full.Store["writeTimeout"], full.Store["patience"]>,
      Alias<RemoteOptions["cacheSize"], RemoteOptions["kept"]>,
      Alias<RemoteOptions["cacheBytes"], RemoteOptions["keptBytes"]>,
      Alias<WorkersKVOptions["propagationTimeout"], WorkersKVOptions["patience"]>,
      Alias<Shared["isLeader"], Shared["isLeading"]>,
    ];`;
  assert.equal(typeErrors(source), "");
});

test("only async chains have the blocking commands, and scripts still take a numeric key", () => {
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
    client.multi().evalsha("", ["a"], 1).eval_ro("", 1).eval("", "a");
    export { job, count };`;
  assert.equal(typeErrors(source), "");
});
