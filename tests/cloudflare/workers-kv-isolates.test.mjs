// Several isolates open and save one Workers KV store. Each isolate is a separate Worker bound to the same namespace.
import assert from "node:assert/strict";
import { after, before } from "node:test";
import { sleep, until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/take turns/, /old manifest/, /missing chunk/);

const source = `
import { open } from "cachelet";
import { workersKV } from "cachelet/storage/workers-kv";

let db;
const seen = { lists: 0, missing: 0 };

/**
 * Simulates eventual consistency: hides keys that match the pattern "hidden" while opening, or returns an old manifest.
 */
const view = (kv, { hidden, hiddenReads = Infinity, manifest, putsTake = 0 }) => {
  return {
    async put(...args) {
      if (putsTake) await scheduler.wait(putsTake);
      return kv.put(...args);
    },
    delete: (...args) => kv.delete(...args),
    list: (...args) => (seen.lists++, kv.list(...args)),
    async get(key, type) {
      if (manifest && key.endsWith("/manifest")) return Uint8Array.from(manifest).buffer;
      if (hidden && new RegExp(hidden).test(key) && !db && seen.missing < hiddenReads) return seen.missing++, null;
      return kv.get(key, type);
    },
  };
};

const works = {
  async open({ place, tidy, save = "", later = 0, timeouts, ...how }, env) {
    if (tidy) crypto.getRandomValues = (numbers) => numbers.fill(0);
    db = await open({ storage: workersKV(view(env.KV, how), { prefix: place + "/", ...timeouts }), config: { save }, now: () => Date.now() + later });
    return { found: db.recovered.found, lost: db.recovered.lost, keys: db.dbsize() };
  },
  /** Writes several megabytes, which take several chunks. */
  fill: ({ from, to }) => {
    for (let i = from; i < to; i++) db.set("k" + i, String(i).padEnd(100_000, "."));
    return db.dbsize();
  },
  set: ({ key, value }) => db.set(key, value),
  get: ({ key }) => db.get(key)?.slice(0, 20).replace(/[.]+$/, "") ?? null,
  save: () => db.asyncClient().save(),
  seen: () => seen,
  manifest: async ({ place }, env) => [...new Uint8Array(await env.KV.get(place + "/manifest", "arrayBuffer"))],
  names: async ({ place }, env) => (await env.KV.list({ prefix: place + "/" })).keys.map(({ name }) => name.slice(place.length + 1)),
  remove: async ({ name }, env) => env.KV.delete(name),
  async put({ key, bytes }, env) { await env.KV.put(key, Uint8Array.from(bytes)); },
};

export default {
  async fetch(request, env) {
    const { work, ...options } = await request.json();
    try {
      return Response.json({ done: (await works[work](options, env)) ?? null });
    } catch (error) {
      return Response.json({ error: error.message });
    }
  },
};
`;

const COUNT = 24;
const built = await bundleWorker(source);
const miniflare = startWorker(built, {
  workers: Array.from({ length: COUNT }, (_, index) => ({
    name: `isolate-${index}`,
    kvNamespaces: { KV: "shared" },
  })),
});
before(() => miniflare.ready);
after(() => miniflare.dispose());

let used = 0;
/** Returns a function that runs actions in a fresh isolate. */
function isolate() {
  assert.ok(used < COUNT);
  const name = `isolate-${used++}`;
  return async (work, options = {}) => {
    const worker = await miniflare.getWorker(name);
    const response = await worker.fetch("http://worker/", {
      method: "POST",
      body: JSON.stringify({ work, ...options }),
    });
    const { done, error } = await response.json();
    if (error !== undefined) throw new Error(error);
    return done;
  };
}

test("when isolates take turns saving, a new isolate finds the last snapshot intact", async () => {
  const [a, b] = [isolate(), isolate()];
  const place = "turns";
  await a("open", { place });
  await a("fill", { from: 0, to: 100 });
  await a("save");
  assert.deepEqual(await b("open", { place }), { found: true, lost: [], keys: 100 });
  for (const [round, who] of [a, a, b, a, b, b, a].entries()) {
    await who("fill", { from: 40 + round, to: 60 + round });
    await who("set", { key: "last", value: String(round) });
    assert.equal(await who("save"), "OK");
    if (round < 2) continue;
    const next = isolate();
    assert.deepEqual((await next("open", { place })).lost, []);
    assert.equal(await next("get", { key: "last" }), String(round));
    assert.equal(await next("get", { key: "k99" }), "99");
  }
});

test("an isolate that reads an old manifest still finds its chunks", async () => {
  const [a, next] = [isolate(), isolate()];
  const place = "old";
  await a("open", { place });
  await a("fill", { from: 0, to: 60 });
  await a("save");
  const manifest = await a("manifest", { place });
  for (let round = 0; round < 3; round++) {
    await a("fill", { from: 0, to: 60 });
    await a("save");
  }
  assert.deepEqual(await next("open", { place, manifest }), { found: true, lost: [], keys: 60 });
});

test("opening waits for a missing chunk, then starts empty, reports the loss and does not overwrite the snapshot", async () => {
  const [a, patient, empty, next] = [isolate(), isolate(), isolate(), isolate()];
  const place = "late";
  await a("open", { place });
  await a("fill", { from: 0, to: 60 });
  await a("save");
  assert.deepEqual(await patient("open", { place, hidden: "chunk", hiddenReads: 3 }), {
    found: true,
    lost: [],
    keys: 60,
  });
  assert.ok((await patient("seen")).missing > 0);
  const { lost, keys } = await empty("open", {
    place,
    hidden: "chunk",
    timeouts: { propagationTimeout: 400 },
    save: "1 1",
  });
  assert.equal(keys, 0);
  assert.match(lost.join(), /^chunk\/\S+ is corrupt at byte 0: it is missing, so the database starts empty$/);
  /** Returns the error of a SAVE that does not meet an attempt of the save point. */
  const saveError = () =>
    until("the save point's attempt has ended", async () => {
      const result = await empty("save").then(() => "saved", String);
      return !result.includes("already in progress") && result;
    });
  await empty("set", { key: "new", value: "1" });
  assert.match(await saveError(), /could not be read when the database was opened/);
  await sleep(1500);
  // The save point has not overwritten the snapshot either, and writes still work.
  await empty("set", { key: "new", value: "2" });
  assert.match(await saveError(), /could not be read when the database was opened/);
  assert.deepEqual(await next("open", { place }), { found: true, lost: [], keys: 60 });
});

test("opening lists no keys, and an occasional listing finds unreferenced chunks, which are deleted minutes later", async () => {
  const [a, b] = [isolate(), isolate()];
  const place = "tidy";
  await a("open", { place });
  await a("set", { key: "a", value: "1" });
  await a("save");
  await b("open", { place, tidy: true });
  assert.equal((await b("seen")).lists, 0);
  await b("put", { key: `${place}/chunk/000000000009.00000`, bytes: [1] });
  await b("save");
  assert.equal((await b("seen")).lists, 1);
  // Unreferenced chunks stay for now: a save may be writing them, or other isolates may see a manifest that uses them.
  assert.equal((await b("names", { place })).length, 4);
  const later = isolate();
  await later("open", { place, later: 6 * 60_000 });
  await later("save");
  assert.equal(await later("get", { key: "a" }), "1");
  // The chunks of the current and the previous snapshot remain.
  const names = await later("names", { place });
  assert.deepEqual([names.length, names.includes("chunk/000000000009.00000")], [3, false]);
});

test("background saves that outlive their requests do not block writes", async () => {
  const [a, next] = [isolate(), isolate()];
  const place = "points";
  await a("open", { place, save: "1 1", putsTake: 300, timeouts: { timeout: 1000 } });
  for (let round = 0; round < 8; round++) {
    await a("set", { key: "round", value: String(round) });
    await sleep(400);
  }
  // SAVE is refused until the last abandoned save has timed out, and the short timeout applies to SAVE too.
  const save = () => a("save").catch((error) => assert.match(error.message, /already in progress|no response within/));
  assert.equal(await until("a save succeeds", save), "OK");
  await next("open", { place });
  assert.equal(await next("get", { key: "round" }), "7");
});
