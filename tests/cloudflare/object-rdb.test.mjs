// `importRdb()` and `exportRdb()` through the clients of Durable Objects, in workerd, and the move there from Deno KV.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { root } from "../../scripts/shell.mjs";
import { bundleWorker, startWorker, WAIT_MODULE } from "../support/workerd.mjs";
import { addLargeKey, fileOf, infoField, MB } from "../persistence/backup/large-keys.mjs";
import { sampleOf, stateOfSample } from "../persistence/backup/sample-data.mjs";
import { run } from "../persistence/backup/transfer.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/resized/);

const source = `
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { exportRdb, importRdb } from "cachelet/rdb";
import { until } from ${WAIT_MODULE};

export class Cache extends CacheletObject {
  token = "secret";
}

/** Passes chunks on. It starts to resize the cluster after a third of \`size\` bytes, and waits for the end after two. */
async function* resharding(chunks, cache, shards, size) {
  const steps = [() => cache.reshard(shards), () => until(async () => !(await cache.status()).isBusy)];
  let bytes = 0;
  for await (const chunk of chunks) {
    if ((bytes += chunk.length) > (size * (3 - steps.length)) / 3) await steps.shift()?.();
    yield chunk;
  }
}

export default {
  async fetch(request, env) {
    const { pathname, searchParams } = new URL(request.url);
    const [, name, action] = pathname.split("/");
    if (!action) return env.CACHE.getByName(name).fetch(request);
    const [shards, size] = ["shards", "size"].map((key) => Number(searchParams.get(key)));
    const cache = name === "cluster" ? cluster(env.CACHE, { shards: 2 }) : cacheletClient(env.CACHE, name);
    const watched = (chunks) => (shards ? resharding(chunks, cache, shards, size) : chunks);
    if (action === "call") return Response.json(await cache.call(...(await request.json())));
    if (action === "shards") return Response.json((await cache.status()).shards.length);
    if (action === "export") return new Response(ReadableStream.from(watched(exportRdb(cache))));
    const importing = importRdb(cache, watched(request.body), { replace: searchParams.has("replace") });
    return Response.json(await importing.catch(({ message, imported }) => ({ message, imported })));
  },
};
`;

const wasm = readFileSync(join(root, "dist/wasm/cachelet.wasm"));
const bundle = await bundleWorker(source, { directory: root, wasm });

/** Starts an isolate for one test. The default `memoryLimit` leaves no room for the objects of other tests. */
async function start(t) {
  const worker = startWorker(bundle, { durableObjects: { CACHE: "Cache" } });
  t.after(() => worker.dispose());
  const url = await worker.ready;
  const post = (path, body) => fetch(new URL(path, url), { method: "POST", body });
  const ask = async (path, body) => (await post(path, body)).json();
  const call = (name, ...args) => ask(`/${name}/call`, JSON.stringify(args));
  const stateAt = async (path) => stateOfSample(new Uint8Array(await (await post(path)).arrayBuffer()));
  return { url, ask, call, stateAt };
}

test("a shared Deno database moves to a Durable Object, through a Worker and with the command", async (t) => {
  const { url, ask, call, stateAt } = await start(t);
  const directory = mkdtempSync(join(tmpdir(), "cachelet-move-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const [sample, dump] = ["sample.rdb", "dump.rdb"].map((name) => join(directory, name));
  writeFileSync(sample, sampleOf({ databases: [0, 3] }));
  const deno = process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno");
  const permissions = [`--allow-read=${root},${directory}`, `--allow-write=${directory}`];
  const flags = ["--no-check", "--no-lock", "--unstable-kv", "--node-modules-dir=manual", ...permissions];
  await promisify(execFile)(deno, ["run", ...flags, join(import.meta.dirname, "deno-export.mjs"), directory]);

  const report = await ask("/streamed/import", readFileSync(dump));
  assert.equal(report.functions, 1, report.message);
  const { status, output } = await run(["import", dump, "-u", `ws://${url.host}/command`], {
    CACHELET_TOKEN: "secret",
  });
  assert.equal(status, 0, output);
  for (const name of ["streamed", "command"]) {
    assert.deepEqual(await stateAt(`/${name}/export`), stateOfSample(readFileSync(sample)));
    assert.equal(await call(name, "FCALL", "sample", 0), 1);
  }
});

test("a cluster is resized during an import and during an export", async (t) => {
  const { ask, call, stateAt } = await start(t);
  const file = sampleOf({ smallKeys: 6_000 });
  const report = await ask(`/cluster/import?shards=3&size=${file.length}`, file);
  assert.equal(report.functions, 1, report.message);
  assert.equal(await ask("/cluster/shards"), 3);
  for (const key of ["a", "b", "c"]) assert.equal(await call("cluster", "FCALL", "sample", 1, key), 1);
  assert.deepEqual(await stateAt(`/cluster/export?shards=2&size=${file.length}`), stateOfSample(file));
  assert.equal(await ask("/cluster/shards"), 2);
});

test("an object with the default limits takes a hash of 40 MB, and then reports that it is full", async (t) => {
  const { ask, call, stateAt } = await start(t);
  const file = fileOf((db) => addLargeKey(db, "hash", 40 * MB));
  const report = await ask("/large/import", file);
  assert.equal(report.keys, 1, report.message);
  const info = await call("large", "INFO", "memory");
  assert.equal(infoField(info, "maxmemory"), 48 * MB);
  assert.ok(infoField(info, "used_memory_peak") < infoField(info, "used_memory") + 8 * MB, info);
  assert.deepEqual(await stateAt("/large/export"), stateOfSample(file));

  const { message, imported } = await ask(
    "/large/import?replace",
    fileOf((db) => addLargeKey(db, "list", 10 * MB)),
  );
  assert.match(message, /^key "list" of database 0: OOM.*Nothing was imported$/);
  assert.deepEqual([imported.keys, await call("large", "DBSIZE")], [0, 1]);
});
