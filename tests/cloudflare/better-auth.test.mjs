// betterAuthStorage() in workerd: clients whose GET is stale, billed rows, and a full object.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startServer } from "../clients/_server.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import { env } from "cloudflare:workers";
import { betterAuthStorage } from "cachelet/cache";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";

let rows = 0;
const warnings = [];
console.warn = (message) => warnings.push(message);

export class Cache extends CacheletObject {
  constructor(ctx, env) {
    super(ctx, env);
    const { sql } = ctx.storage;
    const exec = sql.exec.bind(sql);
    sql.exec = (...args) => {
      const cursor = exec(...args);
      rows += cursor.rowsWritten;
      return cursor;
    };
  }
}

export class Tiered extends Cache {
  config = { maxstorage: "1gb", maxmemory: "2mb" };
}

export class Replica extends CacheletObject {
  cacheletReplicaOf = this.env.MASTER;
  cacheletCatchUp = 3600;
}

const readCache = { maxStale: "1h" };
const clients = {
  object: cacheletClient(env.CACHE, "object", { readCache }),
  cluster: cluster(env.CACHE, { name: "cluster", shards: 2, readCache }),
  readFrom: cluster(env.CACHE, { name: "regional", shards: 2, locationHint: "weur", readFrom: "apac", maxStale: "1h" }),
  replica: cacheletClient(env.REPLICA, "replica"),
  tiered: cacheletClient(env.TIERED, "tiered"),
  "allkeys-lru": cacheletClient(env.CACHE, "evicting"),
  "volatile-lru": cluster(env.CACHE, { name: "evicting", shards: 2 }),
  full: cacheletClient(env.CACHE, "full"),
};

const methodsOf = (db) => ({
  ...betterAuthStorage(db),
  call: (...args) => db.call(...args),
  rows: () => rows,
  warnings: () => warnings,
  async fill() {
    let key = 0;
    for (const size of [20_000, 100]) {
      const value = "x".repeat(size);
      const write = () => Promise.allSettled(Array.from({ length: 50 }, () => db.set("filler:" + key++, value)));
      while ((await write()).some(({ status }) => status === "fulfilled"));
    }
  },
});
const targets = Object.fromEntries(Object.entries(clients).map(([kind, db]) => [kind, methodsOf(db)]));

export default {
  async fetch(request) {
    const [kind, method, ...args] = await request.json();
    try {
      return Response.json({ value: await targets[kind][method](...args) });
    } catch (error) {
      return Response.json({ error: error.message + " " + error.cause });
    }
  },
};`;

const KEY = "better-auth:token";
const TOKEN = "secret";
const master = await startServer({ args: ["--http-token", TOKEN] });
const classes = Object.entries({ CACHE: "Cache", TIERED: "Tiered", REPLICA: "Replica" });
const workerd = startWorker(await bundleWorker(source), {
  workers: ["writer", "reader"].map((name) => ({
    name,
    routes: [`${name}/*`],
    bindings: { MASTER: `redis://127.0.0.1:${master.port}` },
    durableObjects: Object.fromEntries(
      classes.map(([binding, className]) => [
        binding,
        name === "writer" ? className : { className, scriptName: "writer" },
      ]),
    ),
  })),
});
after(() => Promise.all([workerd.dispose(), master.stop()]));

/** Returns a function for each isolate that calls a method there. The objects run in the first isolate. */
const isolates = (kind) =>
  ["writer", "reader"].map((name) => async (...call) => {
    const response = await workerd.dispatchFetch(`http://${name}/`, {
      method: "POST",
      body: JSON.stringify([kind, ...call]),
    });
    const { value, error } = await response.json();
    if (error) throw new Error(error);
    return value;
  });

test("an object and a cluster that evict each cause one warning", async () => {
  for (const policy of ["allkeys-lru", "volatile-lru"]) {
    const [writer, reader] = isolates(policy);
    await writer("call", "CONFIG", "SET", "maxmemory-policy", policy);
    for (const key of ["first", "second"]) await reader("set", key, "ada", 60);
    assert.equal((await reader("warnings")).filter((message) => message.includes(policy)).length, 1, policy);
  }
});

for (const kind of ["object", "cluster"]) {
  const [writer, reader] = isolates(kind);

  test(`${kind}: a read bypasses readCache, and other keys stay cached`, async () => {
    await writer("call", "MSET", KEY, "ada", "banner", "old");
    for (const key of [KEY, "banner"]) await reader("call", "GET", key);
    await writer("call", "DEL", KEY, "banner");
    assert.deepEqual([await reader("call", "GET", KEY), await reader("get", "token")], ["ada", null]);
    await reader("set", "token", "bob", 3600);
    await reader("increment", "attempts", 3600);
    await reader("getAndDelete", "token");
    await reader("delete", "attempts");
    assert.equal(await reader("call", "GET", "banner"), "old");
  });

  test(`${kind}: a read writes no row, and an increment one`, async () => {
    await writer("set", "token", "ada", 3600);
    const before = await writer("rows");
    for (let round = 0; round < 10; round++)
      assert.deepEqual([await reader("get", "token"), await reader("get", "absent")], ["ada", null]);
    assert.equal(await writer("rows"), before);
    await reader("increment", "attempts", 3600);
    assert.equal(await writer("rows"), before + 1);
  });
}

test("with maxstorage, reading values that were moved to storage writes no row", async () => {
  const [writer, reader] = isolates("tiered");
  const value = "x".repeat(100_000);
  for (let key = 0; key < 40; key++) await writer("set", key, value, 3600);
  const readAll = async () => {
    for (let key = 0; key < 40; key++) assert.ok((await reader("get", key)) === value);
  };
  // The first reads may displace values that are not in storage yet.
  await readAll();
  const before = await writer("rows");
  await readAll();
  assert.equal(await writer("rows"), before);
});

test("a read bypasses the replicas of readFrom", async () => {
  const [writer, reader] = isolates("readFrom");
  await until("the replica answers with an old value", async () => {
    const count = await writer("increment", "token", 3600);
    return Number(await reader("call", "GET", KEY)) < count;
  });
  await writer("delete", "token");
  assert.notEqual(await reader("call", "GET", KEY), null);
  assert.equal(await reader("get", "token"), null);
});

test("an object with cacheletReplicaOf forwards reads and increments to its master", async () => {
  const [, reader] = isolates("replica");
  const onMaster = async (path) =>
    (await (await fetch(`${master.url}/${path}`, { headers: { authorization: `Bearer ${TOKEN}` } })).json()).result;
  assert.deepEqual([await reader("increment", "token", 3600), await onMaster(`get/${KEY}`)], [1, "1"]);
  await until("the poll has ended", async () => (await onMaster("info/replication")).includes("connected_slaves:0"));
  await onMaster(`del/${KEY}`);
  assert.deepEqual([await reader("call", "GET", KEY), await reader("get", "token")], ["1", null]);
});

test("an object that is full at its default limit still reads and deletes sessions", async () => {
  const [writer, reader] = isolates("full");
  await writer("set", "token", "ada", 3600);
  await writer("fill");
  // Memory use can drop just below the limit after that request, which admits another write.
  let key = 0;
  await until(() =>
    reader("set", `last:${key++}`, "x".repeat(1000), 3600).then(
      () => false,
      () => true,
    ),
  );
  await assert.rejects(reader("set", "new", "x".repeat(1000), 3600), /OOM/);
  await assert.rejects(reader("increment", "x".repeat(1000), 3600), /OOM/);
  assert.equal(await reader("get", "token"), "ada");
  await writer("delete", "token");
  assert.equal(await reader("get", "token"), null);
});
