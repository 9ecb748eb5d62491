// `cachelet import`, `cachelet export` and `exportRdb()` on Durable Objects, in workerd.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { addLargeKey, addSmallKeys, fileOf, infoField, MB } from "../persistence/backup/large-keys.mjs";
import { folder } from "../clients/_redis.mjs";
import { root } from "../clients/_server.mjs";
import { fails, run, sampleFile, summaryOf } from "../persistence/backup/transfer.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/resized/, /several databases/);

const source = `
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { exportRdb } from "cachelet/rdb";

export class Cache extends CacheletObject {
  token = "secret";
}

export class Lru extends Cache {
  config = { "maxmemory-policy": "allkeys-lru" };
}

/** The resize to perform before a later WebSocket opens, which is in the middle of a transfer. */
let planned;

export default {
  async fetch(request, env) {
    const { pathname, searchParams } = new URL(request.url);
    const cache = cluster(env.CACHE, { shards: 3, token: "secret" });
    if (pathname === "/single") return env.CACHE.getByName("single").fetch(request);
    if (pathname === "/copy") return env.CACHE.getByName("copy").fetch(request);
    if (pathname === "/lru") return env.LRU.getByName("lru").fetch(request);
    if (pathname === "/lru-info") return new Response(await cacheletClient(env.LRU.getByName("lru")).info());
    if (pathname === "/status") return Response.json(await cache.status());
    if (pathname === "/rdb") return new Response(new Blob(await Array.fromAsync(exportRdb(cache))));
    if (pathname === "/plan") {
      planned = { shards: Number(searchParams.get("shards")), sockets: 3 };
      return new Response();
    }
    if (planned && --planned.sockets === 0) {
      await cache.reshard(planned.shards);
      while ((await cache.status()).isBusy) await scheduler.wait(20);
    }
    return cache.fetch(request);
  },
};
`;

const wasm = readFileSync(join(root, "dist/wasm/cachelet.wasm"));
const worker = startWorker(await bundleWorker(source, { directory: root, wasm }), {
  durableObjects: { CACHE: "Cache", LRU: "Lru" },
});
after(() => worker.dispose());
const url = await worker.ready;

async function transfer(...args) {
  const { status, output } = await run(args, { CACHELET_TOKEN: "secret" });
  assert.equal(status, 0, output);
  return output;
}

const status = () => fetch(new URL("/status", url)).then((response) => response.json());

test("a cluster that is resized during the import and during the export", async () => {
  const [sample, backup] = ["sample.rdb", "backup.rdb"].map((name) => join(folder(), name));
  writeFileSync(
    sample,
    sampleFile(6_999, (db) => {
      db.set("large", randomBytes(3 << 20));
      db.call("JSON.SET", "document", "$", '{"list":[1,2.5,"é"]}');
    }),
  );
  const expected = summaryOf(sample);
  await fails(/HTTP 401\. Set CACHELET_TOKEN/, "import", sample, "-u", url);

  await fetch(new URL("/plan?shards=4", url));
  assert.match(await transfer("import", sample, "-u", url), /7001 keys imported/);
  assert.equal((await status()).shards.length, 4);
  assert.match((await run(["import", sample, "-u", url], { CACHELET_TOKEN: "secret" })).output, /holds 7001 keys/);

  await fetch(new URL("/plan?shards=2", url));
  assert.match(await transfer("export", backup, "-u", url), /7001 keys/);
  await until(async () => (await status()).shards.length === 2);
  assert.deepEqual(summaryOf(backup), expected);

  const response = await fetch(new URL("/rdb", url));
  assert.deepEqual(summaryOf(new Uint8Array(await response.arrayBuffer())), expected);
});

test("a single object with several databases", async () => {
  const [sample, backup] = ["sample.rdb", "backup.rdb"].map((name) => join(folder(), name));
  // Enough batches that the selected database has to survive a change of WebSocket.
  writeFileSync(
    sample,
    sampleFile(4_000, (db) => (db.swapdb(0, 5), db.set("a", "1"))),
  );
  const single = `ws://${url.host}/single`;
  await transfer("import", sample, "-u", single);
  await transfer("export", backup, "-u", single);
  assert.deepEqual(summaryOf(backup), summaryOf(sample));
});

test("a live import from the REST API of a cluster into a single object", async () => {
  const [sample, backup] = ["sample.rdb", "backup.rdb"].map((name) => join(folder(), name));
  writeFileSync(sample, sampleFile(1_000));
  await transfer("import", sample, "-u", url, "--replace");
  await transfer("export", sample, "-u", url);
  const target = `ws://${url.host}/copy`;
  await transfer("import", `http://:secret@${url.host}`, "-u", target);
  await transfer("export", backup, "-u", target);
  assert.deepEqual(summaryOf(backup), summaryOf(sample));
});

test("an object with 10,000 keys and a hash of 25 MB evicts nothing", async () => {
  const [sample, backup] = ["sample.rdb", "backup.rdb"].map((name) => join(folder(), name));
  writeFileSync(
    sample,
    fileOf((db) => (addSmallKeys(db, 10_000), addLargeKey(db, "hash", 25 * MB))),
  );
  const target = `ws://${url.host}/lru`;
  assert.match(await transfer("import", sample, "-u", target), /10001 keys imported/);
  assert.match(await transfer("export", backup, "-u", target), /10001 keys/);
  assert.deepEqual(summaryOf(backup), summaryOf(sample));
  const info = await (await fetch(new URL("/lru-info", url))).text();
  assert.deepEqual([infoField(info, "maxmemory"), infoField(info, "evicted_keys")], [48 * MB, 0]);
  assert.ok(infoField(info, "used_memory_peak") < infoField(info, "used_memory") + 8 * MB, info);
});
