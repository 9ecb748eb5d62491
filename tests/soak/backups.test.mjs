// Backs up and restores keys of every type that take nearly half of a Worker's memory limit, in workerd and in process.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { exportRdb, importRdb } from "../../dist/rdb.js";
import { files } from "../../dist/storage/files.js";
import {
  addLargeKey,
  addSmallKeys,
  fileOf,
  infoField,
  MB,
  stateOfFile,
  TYPES,
} from "../persistence/backup/large-keys.mjs";
import { root } from "../clients/_server.mjs";
import { run } from "../persistence/backup/transfer.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

/** With its overhead and the small keys, the database is close to its `maxmemory` of 48 MB. */
const KEY_BYTES = 40 * MB;

const source = `
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { exportRdb } from "cachelet/rdb";

export class Cache extends CacheletObject {
  token = "secret";
  config = { "maxmemory-policy": "allkeys-lru" };
}

export default {
  async fetch(request, env) {
    const [, target, action] = new URL(request.url).pathname.split("/");
    const shards = target === "cluster" && cluster(env.CACHE, { shards: 2, token: "secret" });
    const object = env.CACHE.getByName(target);
    if (!action) return (shards || object).fetch(request);
    const client = shards || cacheletClient(object);
    if (action === "call") return Response.json(await client.call(...(await request.json())));
    const chunks = exportRdb(client);
    const pull = async (controller) => {
      const { done, value } = await chunks.next();
      done ? controller.close() : controller.enqueue(value);
    };
    return new Response(new ReadableStream({ pull }));
  },
};
`;

const directory = mkdtempSync(join(tmpdir(), "cachelet-backups-"));
after(() => rmSync(directory, { recursive: true, force: true }));
const [sample, backup] = ["sample.rdb", "backup"].map((name) => join(directory, name));
const bundle = await bundleWorker(source, {
  directory: root,
  wasm: readFileSync(join(root, "dist/wasm/cachelet.wasm")),
});

async function transfer(...args) {
  const { status, output } = await run(args, { CACHELET_TOKEN: "secret" });
  assert.equal(status, 0, output);
}

/** Starts a Worker, and imports the sample into a single object or a cluster. */
async function restored(t, target, fill) {
  writeFileSync(sample, fileOf(fill));
  const worker = startWorker(bundle, { durableObjects: { CACHE: "Cache" } });
  t.after(() => worker.dispose());
  const base = `${(await worker.ready).host}/${target}`;
  await transfer("import", sample, "-u", `ws://${base}`);
  const call = async (...args) =>
    (await fetch(`http://${base}/call`, { method: "POST", body: JSON.stringify(args) })).json();
  const download = async () => new Uint8Array(await (await fetch(`http://${base}/rdb`)).arrayBuffer());
  return { url: `ws://${base}`, call, download, expected: stateOfFile(sample) };
}

/** Imports a file into a durable database with a Worker's limits, and exports it after a restart. */
async function throughStore(file) {
  const config = { maxmemory: "48mb", "maxmemory-policy": "allkeys-lru", appendonly: "yes" };
  const path = mkdtempSync(join(directory, "store-"));
  const db = await open({ memoryLimit: "96mb", config, storage: files(path) });
  await importRdb(db, readFileSync(file)).finally(() => db.close());
  const reopened = await open({ memoryLimit: "96mb", config, storage: files(path) });
  const bytes = Buffer.concat([...exportRdb(reopened)]);
  await reopened.close();
  rmSync(path, { recursive: true });
  return stateOfFile(bytes);
}

const withKey = (type) => (db) => (addSmallKeys(db, 1000), addLargeKey(db, type, KEY_BYTES));

const DATASETS = {
  ...Object.fromEntries(TYPES.map((type) => [`a large ${type}`, withKey(type)])),
  "small keys with one hash tag": (db) => addSmallKeys(db, 40_000, "{tag}:"),
  "a hash with values of 8 MB": (db) => {
    for (const field of ["a", "b", "c", "d"]) {
      addLargeKey(db, "string", 8 * MB);
      db.hset("hash", field, db.getdel("string"));
    }
  },
};

for (const [name, fill] of Object.entries(DATASETS))
  test(name, async (t) => {
    const { url, call, expected } = await restored(t, "single", fill);
    await transfer("export", backup, "-u", url, "--aof");
    assert.equal(infoField(await call("INFO"), "evicted_keys"), 0);
    t.diagnostic(
      String(await call("INFO", "memory"))
        .match(/^used_memory(_peak|_rss)?:\d+/gm)
        .join(" "),
    );
    for (const file of [backup, sample]) {
      const state = await throughStore(file);
      assert.equal(state.keys.size, expected.keys.size, file);
      assert.deepEqual(state, expected);
    }
  });

test("a cluster, with the command and with exportRdb()", async (t) => {
  const { url, download, expected } = await restored(t, "cluster", withKey("hash"));
  await transfer("import", sample, "-u", url, "--replace");
  await transfer("export", backup, "-u", url);
  assert.deepEqual(stateOfFile(backup), expected);
  assert.deepEqual(stateOfFile(await download()), expected);
});

test("a list that is rotated throughout the export", async (t) => {
  const { url, call } = await restored(t, "single", (db) => {
    addLargeKey(db, "list", KEY_BYTES);
    db.rpush("list", "last");
  });
  let [isExporting, rotations] = [true, 0];
  const exporting = transfer("export", backup, "-u", url).finally(() => (isExporting = false));
  for (; isExporting; rotations++) await call("LMOVE", "list", "list", "LEFT", "RIGHT");
  await exporting;
  assert.equal(infoField(await call("INFO"), "evicted_keys"), 0);

  const lists = [];
  for (const file of [sample, backup]) {
    const db = await open();
    await importRdb(db, readFileSync(file));
    lists.push(db.lrange("list", 0, -1));
    await db.close();
  }
  const [original, saved] = lists;
  const shift = saved.length - 1 - saved.indexOf("last");
  assert.ok(shift > 0 && shift < rotations, `${shift} of ${rotations}`);
  assert.ok(
    saved.length === original.length && saved.every((item, at) => item === original[(at + shift) % saved.length]),
  );
});
