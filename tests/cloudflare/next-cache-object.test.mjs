// NextCacheObject in workerd, at its default memory limit.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const SOURCE = `import { NextCacheObject as Base, openNextCache } from "cachelet/durable-object";
import { meterStorage, takeCounts } from ${JSON.stringify(`${import.meta.dirname}/../bench/cloudflare/meter.mjs`)};
export class NextCacheObject extends Base { constructor(ctx, env) { meterStorage(ctx.storage); super(ctx, env); } }
globalThis.__BUILD_TIMESTAMP_MS__ = 36 ** 7;
process.env.OPEN_NEXT_BUILD_ID = "build";
const page = (key, length) => ({ html: "x".repeat(length), meta: { headers: { "x-next-cache-tags": "layout," + key } } });
// Every page is prerendered, with one character.
const ASSETS = { fetch: async (url) => Response.json(page(url.match(/(\\/\\w+)\\.cache$/)[1], 1)) };
const errors = [];
export default {
  async fetch(request, env, ctx) {
    const [name, action, ...args] = await request.json();
    globalThis[Symbol.for("__cloudflare-context__")] = { env: { ...env, ASSETS }, ctx };
    const { incrementalCache, tagCache } = openNextCache({ name, timeout: 0, onError: (error) => errors.push(String(error)) });
    const actions = {
      length: async (key) => (await incrementalCache.get(key))?.value.html.length,
      render: (key, length) => incrementalCache.get(key).then(() => incrementalCache.set(key, page(key, length))),
      revalidate: (...tags) => tagCache.writeTags(tags),
      delete: incrementalCache.delete,
      rows: () => takeCounts().rowsWritten,
      call: (...command) => env.NEXT_CACHE.getByName(name).call(...command),
      restart: () => actions.call("SHUTDOWN").catch(() => {}),
    };
    return Response.json({ result: await actions[action](...args), errors: errors.splice(0) });
  },
};`;

const workerd = startWorker(await bundleWorker(SOURCE), { durableObjects: { NEXT_CACHE: "NextCacheObject" } });
after(() => workerd.dispose());

const siteNamed =
  (name) =>
  async (...action) => {
    const response = await workerd.dispatchFetch("http://worker/", {
      method: "POST",
      body: JSON.stringify([name, ...action]),
    });
    const { result, errors } = await response.json();
    assert.deepEqual(errors, []);
    return result;
  };

// This test comes first, because all objects share the meter.
test("rows written grow with neither the tags of a revalidation, hits nor missing pages", async () => {
  const site = siteNamed("billed");
  await site("render", "/page", 10);
  await site("rows");
  await site("revalidate", ...Array.from({ length: 200 }, (_, at) => `tag-${at}`));
  for (let count = 0; count < 30; count++) {
    await site("delete", "/missing");
    assert.equal(await site("length", "/page"), 10);
  }
  const rows = await site("rows");
  assert.ok(rows > 0 && rows < 20, `${rows} rows`);
});

test("the largest entries exceed memory together, evict nothing and survive a restart", async () => {
  const site = siteNamed("large");
  const lengths = [10, ...Array(7).fill((8 << 20) - 100)];
  for (const [id, length] of lengths.entries()) await site("render", `/${id}`, length);
  await site("restart");
  for (const [id, length] of lengths.entries()) assert.equal(await site("length", `/${id}`), length);
});

test("eviction at maxstorage does not bring build output back", async () => {
  const site = siteNamed("full");
  await site("call", "CONFIG", "SET", "maxstorage", "1mb");
  await site("revalidate", "/revalidated");
  for (let id = 0; id < 30; id++) await site("render", `/${id}`, 100_000);
  await site("restart");
  const lengths = new Set();
  for (let id = 0; id < 30; id++) lengths.add(await site("length", `/${id}`));
  assert.deepEqual(lengths, new Set([undefined, 100_000]));
  assert.equal(await site("length", "/revalidated"), undefined);
  assert.equal(await site("length", "/untouched"), 1);
});

test("FLUSHALL and a restart do not bring build output back", async () => {
  const site = siteNamed("flushed");
  assert.equal(await site("length", "/page"), 1);
  await site("revalidate", "/page");
  await site("call", "FLUSHALL");
  await site("restart");
  assert.equal(await site("length", "/page"), undefined);
});

test("entries and revalidation times in the first stored format stay readable", async () => {
  const site = siteNamed("stored");
  await site("call", "RPUSH", "next:journal", '{"id":"p","time":1,"isOrigin":true}');
  await site("call", "HSET", "next:tag:a", "id", "v");
  await site(
    "call",
    "SET",
    "next:build@10000000:/page",
    '{"lastModified":2,"tags":["a"],"position":"p","versions":[["a","v  "]]}\n{"html":"text"}',
  );
  await site("call", "ZADD", "next:times", 0, "", 36 ** 7, "svmafjyfrfv");
  assert.equal(await site("length", "/page"), 4);
  assert.equal(await site("length", "/revalidated"), undefined);
  assert.equal(await site("length", "/untouched"), 1);
});
