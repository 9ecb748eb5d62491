// Imports large keys into a Durable Object cluster whose `ratelimitPrefix` changes the hash slots of some of them.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { fileOf } from "../persistence/backup/large-keys.mjs";
import { run } from "../persistence/backup/transfer.mjs";
import { runsAllCases, sampledTest } from "../memory/support/selection.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const test = sampledTest(/importRdb/);

const PREFIX = "@upstash/ratelimit";

const source = `
import { CacheletObject, cluster } from "cachelet/durable-object";
import { importRdb } from "cachelet/rdb";

export class Cache extends CacheletObject {}

export default {
  async fetch(request, env) {
    const [, name, action] = new URL(request.url).pathname.split("/");
    const cache = cluster(env.CACHE, { name, shards: 2, token: "secret", ratelimitPrefix: "${PREFIX}" });
    if (!action) return cache.fetch(request);
    if (action === "import") return Response.json(await importRdb(cache, request.body).catch(({ message }) => ({ message })));
    const sizes = await Promise.all((await request.json()).map((key) => cache.scard(Uint8Array.from(key))));
    return Response.json({ sizes, keys: await cache.dbsize() });
  },
};
`;

const worker = startWorker(await bundleWorker(source), { durableObjects: { CACHE: "Cache" } });
after(() => worker.dispose());
const url = await worker.ready;
const post = async (path, body) => (await fetch(new URL(path, url), { method: "POST", body })).json();

/** Few long members make a key large at a lower cost. */
const [MEMBERS, MEMBER_BYTES] = runsAllCases ? [60_000, 20] : [300, 4_000];

/** Imports a large set under each name with `send`, and checks that exactly these sets have arrived. */
async function check(clusterName, names, send) {
  const keys = names.map((name) => Buffer.from(name, "latin1"));
  const members = Array.from({ length: MEMBERS }, (_, at) => String(at).padStart(MEMBER_BYTES, "m"));
  await send(
    fileOf((db) => {
      for (const key of keys) db.sadd(key, members);
    }),
  );
  assert.deepEqual(await post(`/${clusterName}/sizes`, JSON.stringify(keys.map((key) => [...key]))), {
    sizes: keys.map(() => MEMBERS),
    keys: keys.length,
  });
}

test("importRdb() imports large keys of any name", () => {
  // large-backups.test.mjs checks the temporary names of more keys, without importing them.
  const endings = ["", ":denyList:all", ":\xff{"];
  if (runsAllCases) endings.push(":alice:5812", ":{bob}", ":{}a", ":{a*}", "}{plain");
  return check(
    "method",
    endings.map((ending) => PREFIX + ending),
    async (file) => {
      assert.equal((await post("/method/import", file)).message, undefined);
    },
  );
});

test("cachelet import finds the slot of a large key without knowing the prefix", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-routing-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return check("command", [`${PREFIX}:denyList:ipDenyList`], async (file) => {
    const path = join(directory, "dump.rdb");
    writeFileSync(path, file);
    const target = `ws://${url.host}/command`;
    const { status, output } = await run(["import", path, "-u", target], { CACHELET_TOKEN: "secret" });
    assert.equal(status, 0, output);
  });
});
