// Restores keys from a backup in R2 with the `match` option of importRdb(), in workerd.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { addLargeKey, addSmallKeys, fileOf, MB } from "../persistence/backup/large-keys.mjs";

const source = `
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { importRdb } from "cachelet/rdb";

async function restore(env, db, options) {
  const { body } = await env.BACKUPS.get("backup.rdb");
  return importRdb(db, body, options).catch(({ message }) => ({ message }));
}

export class Cache extends CacheletObject {
  memoryLimit = "16mb";
  config = { maxstorage: "1gb" };

  restore(options) {
    return restore(this.env, this.db, options);
  }
}

/** A file with a hash that has more fields than a Worker can hold. It is never complete. */
function* endlessHash() {
  yield Uint8Array.from("REDIS0010\\x04\\x04hash\\x80\\x10\\0\\0\\0", (letter) => letter.charCodeAt(0));
  for (let field = 0; ; field++) {
    const bytes = new Uint8Array(16 << 10);
    bytes.set([4, field, field >> 8, 0, 0, 0x7f, 0xf9]);
    yield bytes;
  }
}

export default {
  async fetch(request, env) {
    const [, name, action] = new URL(request.url).pathname.split("/");
    if (name === "upload") return Response.json((await env.BACKUPS.put("backup.rdb", request.body)).size);
    const input = await request.json();
    const db = name === "cluster" ? cluster(env.CACHE, { shards: 2 }) : cacheletClient(env.CACHE, name);
    if (action === "call") return Response.json(await db.call(...input));
    if (action === "exhausted") {
      const { body } = await env.BACKUPS.get("backup.rdb");
      async function* exhausting() {
        for (let count = 0; count <= 1000; count++) await db.ping().catch(() => {});
        yield* body;
      }
      return Response.json(await importRdb(db, exhausting()).catch(({ message }) => message));
    }
    if (action === "endless") return Response.json(await importRdb(db, endlessHash()).catch(({ message }) => message));
    return Response.json(await (name === "method" ? env.CACHE.getByName(name).restore(input) : restore(env, db, input)));
  },
};
`;

const wasm = readFileSync(join(root, "dist/wasm/cachelet.wasm"));
const bundle = await bundleWorker(source, { directory: root, wasm });

async function start(t) {
  const worker = startWorker(bundle, { durableObjects: { CACHE: "Cache" }, r2Buckets: ["BACKUPS"] });
  t.after(() => worker.dispose());
  const url = await worker.ready;
  const post = async (path, body) => (await fetch(new URL(path, url), { method: "POST", body })).json();
  return { post, ask: (path, input) => post(path, JSON.stringify(input)) };
}

test("one key is restored from a file with a key that exceeds the object's memory", async (t) => {
  const { post, ask } = await start(t);
  const file = fileOf((db) => {
    addLargeKey(db, "hash", 18 * MB);
    addSmallKeys(db, 100);
    db.mset({ "user:1": "saved", "user:2": "saved" });
  });
  await post("/upload", file);
  for (const name of ["object", "cluster", "method"]) {
    const call = (...args) => ask(`/${name}/call`, args);
    await call("SET", "user:1", "current");
    const before = await call("DBSIZE");
    const { keys, existing, message } = await ask(`/${name}/restore`, { match: "user:*" });
    assert.deepEqual([keys, existing], [1, 1], message);
    assert.deepEqual(await call("MGET", "user:1", "user:2"), ["current", "saved"]);
    await ask(`/${name}/restore`, { match: "user:1", replace: true });
    assert.deepEqual([await call("GET", "user:1"), await call("DBSIZE")], ["saved", before + 1]);
  }
});

test("a key that exceeds the Worker's memory fails with the name of the command that can import it", async (t) => {
  const { ask } = await start(t);
  assert.match(await ask("/object/endless", {}), /^out of memory.*Use cachelet import.*Nothing was imported$/);
});

test("so does an import that runs out of subrequests", async () => {
  const options = { durableObjects: { CACHE: "Cache" }, r2Buckets: ["BACKUPS"], production: { plan: "free" } };
  const worker = startWorker(bundle, { ...options, handleStructuredLogs() {} });
  try {
    const post = async (path, body) =>
      (await fetch(new URL(path, await worker.ready), { method: "POST", body })).json();
    await post(
      "/upload",
      fileOf((db) => db.set("key", "value")),
    );
    assert.match(await post("/cluster/exhausted", "{}"), /Too many (?:subrequests|API requests).*Use cachelet import/);
  } finally {
    await assert.rejects(worker.dispose(), /Production limit exceeded/);
  }
});
