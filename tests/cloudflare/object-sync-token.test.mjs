// Read-your-writes across requests in workerd. The writer, the reader and the objects each have their own isolate.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Redis } from "@upstash/redis";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import { createCache } from "cachelet/cache";
import { CacheletObject, cacheletClient, cluster, withSyncToken } from "cachelet/durable-object";

const calls = [];
let losesReply = false;

export class Cache extends CacheletObject {
  token = "secret";
  async #logged(name, result) {
    calls.push(name);
    if (!losesReply || name !== "run") return result;
    losesReply = false;
    await result;
    await this.ctx.storage.sync();
    this.ctx.abort("the reply is lost");
  }
  execute(...args) {
    return this.#logged("run", super.execute(...args));
  }
  cacheletCluster(...args) {
    return this.#logged(args[1], super.cacheletCluster(...args));
  }
  takeCalls() {
    return calls.splice(0);
  }
  loseReply() {
    losesReply = true;
  }
  restart() {
    this.ctx.abort("restart");
  }
  erase() {
    return this.ctx.storage.deleteAll();
  }
  // Local workerd has no point-in-time recovery, so these two copy the rows.
  async backUp() {
    const { sql } = this.ctx.storage;
    const tables = sql.exec("SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE 'cachelet%'").toArray();
    await this.ctx.storage.put("backup", tables.map(({ name }) => [name, [...sql.exec("SELECT * FROM " + name).raw()]]));
  }
  async restore() {
    const { sql } = this.ctx.storage;
    for (const [name, rows] of await this.ctx.storage.get("backup")) {
      sql.exec("DELETE FROM " + name);
      for (const row of rows) sql.exec("INSERT INTO " + name + " VALUES (" + row.map(() => "?") + ")", ...row);
    }
    await this.ctx.storage.sync();
    this.restart();
  }
}

const maxStale = 600_000;
const connect = {
  object: (env, name) => cacheletClient(env.CACHE, name + ":0", { readCache: { maxStale } }),
  cluster: (env, name) => cluster(env.CACHE, { name, shards: 1, readCache: { maxStale } }),
  replicas: (env, name) => cluster(env.CACHE, { name, shards: 1, readFrom: "apac", maxStale, token: "secret" }),
};
const shared = {};
const cacheOf = (db) => createCache(db, { tags: ["tag"], timeout: "1m" });

const actions = {
  get: (db) => db.get("a"),
  length: (db) => db.llen("list"),
  wrap: (db, value) => cacheOf(db).wrap("wrapped", () => value),
  set: (db, value) => db.set("a", value),
  pipeline: (db, value) => db.pipeline().get("a").set("a", value).exec(),
  multi: (db, value) => db.multi().set("a", value).exec(),
  transaction: (db, value) => db.transaction("a", async (_, multi) => multi.set("a", value)),
  script: (db, value) => db.script("return redis.call('SET', KEYS[1], ARGV[1])", { keys: 1 })("a", value),
  push: (db) => db.rpush("list", "x"),
  blpop: (db) => db.blpop("list", 0),
  cache: (db, value) => cacheOf(db).set("wrapped", value),
  invalidate: (db) => cacheOf(db).deleteByTag("tag"),
  reshard: (db, shards) => db.reshard(shards),
  status: (db) => db.status(),
};

export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    const [, isolate, kind, name, ...rest] = url.pathname.split("/");
    if (env[isolate]) return env[isolate].fetch(request);
    const client = (shared[name] ??= connect[kind](env, name));
    if (rest[0] === "rest") {
      const target = kind === "object" ? env.CACHE.getByName(name + ":0") : connect[kind](env, name);
      return target.fetch(new Request(new URL("/" + rest.slice(1).join("/"), url), request));
    }
    const { action, value, token } = await request.json();
    const db = token === undefined ? client : withSyncToken(client, token);
    const done = actions[action]?.(db, value) ?? env.CACHE.getByName(name + ":0")[action]();
    const outcome = await done.then((result) => ({ result }), (error) => ({ error: error.name }));
    return Response.json({ ...outcome, token: db.syncToken?.() });
  },
};
`;

let miniflare, origin;
before(async () => {
  const durableObjects = { CACHE: { className: "Cache", scriptName: "objects" } };
  miniflare = startWorker(await bundleWorker(source), {
    workers: [
      { name: "objects", durableObjects: { CACHE: "Cache" }, serviceBindings: { writer: "writer", reader: "reader" } },
      { name: "writer", durableObjects },
      { name: "reader", durableObjects },
    ],
  });
  ({ origin } = await miniflare.ready);
});
after(() => miniflare.dispose());

/** Each call is one request. Without a token, it uses the isolate's shared client directly. */
function database(kind, topic) {
  const url = (isolate) => `${origin}/${isolate}/${kind}/${kind}-${topic}`;
  const send = async (isolate, body) =>
    (await fetch(url(isolate), { method: "POST", body: JSON.stringify(body) })).json();
  const read = async (action, token, value) => (await send("reader", { action, token, value })).result;
  const admin = async (action, value) => (await send("objects", { action, value })).result;
  /** Returns the object calls that `work` causes. */
  const callsOf = async (work) => (await admin("takeCalls"), await work(), String(await admin("takeCalls")));
  const local = kind === "replicas" ? "read" : "";
  return {
    url,
    read,
    admin,
    callsOf,
    write: (action, value, token = null) => send("writer", { action, value, token }),
    /** Waits until a read no longer reaches the object that takes the writes. */
    warm: (action, token, value) => until(async () => (await callsOf(() => read(action, token, value))) === local),
  };
}

for (const kind of ["object", "cluster", "replicas"]) {
  test(`${kind}: a token shows every kind of write to its user, and other users keep their copy`, async () => {
    const db = database(kind, "writes");
    await db.write("set", "old");
    await db.write("push");
    await db.write("cache", "old");
    for (const action of ["get", "length", "wrap"]) await db.warm(action);
    const readAll = async (token) => [
      await db.read("get", token),
      await db.read("length", token),
      await db.read("wrap", token, "new"),
    ];
    let token;
    for (const action of ["set", "pipeline", "multi", "transaction", "script"]) {
      ({ token } = await db.write(action, action, token));
      assert.equal(await db.read("get", token), action);
    }
    assert.equal(await db.read("length", (await db.write("blpop")).token), 0);

    await db.admin("loseReply");
    const lost = await db.write("set", "lost");
    assert.deepEqual([lost.error, await db.read("get", lost.token)], ["InterruptedError", "lost"]);

    ({ token } = await db.write("invalidate"));
    assert.deepEqual(await readAll("1"), ["old", 1, "old"]);
    assert.deepEqual(await readAll(token), ["lost", 0, "new"]);
  });

  test(`${kind}: concurrent users of one client each read their own writes`, async () => {
    const db = database(kind, "users");
    await db.warm("length");
    const user = async () => {
      for (let round = 0; round < 4; round++) {
        const { result, token } = await db.write("push");
        assert.ok((await db.read("length", token)) >= result);
      }
    };
    await Promise.all(Array.from({ length: 6 }, user));
  });

  test(`${kind}: tokens hold across a restart, a restore and deleteAll()`, async () => {
    const db = database(kind, "events");
    await db.write("set", "backed up");
    await db.admin("backUp");
    await db.warm("get");
    for (const [event, remains] of [
      ["restart", "before"],
      ["restore", "backed up"],
      ["erase", null],
    ]) {
      const earlier = await db.write("set", "before");
      await db.admin(event);
      assert.equal(await db.read("get", earlier.token), remains);
      const { token } = await db.write("set", event, earlier.token);
      assert.equal(await db.read("get", token), event);
      // A replica serves this token only after it has copied the changed shard.
      await db.warm("get", token);
      assert.equal(await db.read("get", token), event);
    }
  });

  test(`${kind}: a bad or foreign token costs its user one call, and other users none`, async () => {
    const db = database(kind, "bad");
    await db.write("set", "old");
    await db.warm("get");
    const foreign = await database(kind, "writes").write("set", "elsewhere");
    await db.write("set", "new");
    for (const token of [foreign.token, "2.zzzzzzzzz.0000000000", "x".repeat(1 << 20), "2.", 7]) {
      assert.equal(await db.callsOf(async () => assert.equal(await db.read("get", token), "new")), "run");
      assert.equal(await db.read("get"), "old");
    }
  });
}

for (const kind of ["cluster", "replicas"])
  test(`${kind}: a token holds after its key has moved to another shard`, async () => {
    const db = database(kind, "moves");
    await db.write("set", "old");
    await db.warm("get");
    for (const shards of [2, 1]) {
      const { token } = await db.write("set", `before ${shards}`);
      await db.admin("reshard", shards);
      await until(async () => {
        assert.equal(await db.read("get", token), `before ${shards}`);
        return !(await db.admin("status")).isBusy;
      });
      await db.warm("get", token);
      assert.equal(await db.read("get", token), `before ${shards}`);
    }
  });

const upstash = (db, isolate, options) => new Redis({ url: `${db.url(isolate)}/rest`, token: "secret", ...options });

for (const [name, write] of Object.entries({
  command: (redis) => redis.set("a", "new"),
  pipeline: (redis) => redis.pipeline().set("a", "new").exec(),
  transaction: (redis) => redis.multi().set("a", "new").exec(),
}))
  test(`@upstash/redis reads the write of its ${name} from a cluster with replicas`, async () => {
    const db = database("replicas", `upstash-${name}`);
    await db.write("set", "old");
    await db.warm("get");
    const [writer, reader] = [upstash(db, "writer", { enableAutoPipelining: false }), upstash(db, "reader")];
    await write(writer);
    assert.deepEqual([await reader.get("a"), reader.readYourWritesSyncToken], ["old", "1"]);
    reader.readYourWritesSyncToken = writer.readYourWritesSyncToken;
    assert.deepEqual([await writer.get("a"), await reader.get("a"), await reader.get("a")], ["new", "new", "new"]);
    assert.equal(reader.readYourWritesSyncToken, writer.readYourWritesSyncToken);
  });

test("the token of an object's REST API works with withSyncToken()", async () => {
  const db = database("object", "upstash");
  await db.warm("get");
  const redis = upstash(db, "writer");
  await redis.set("a", "new");
  await redis.get("a");
  assert.deepEqual([await db.read("get"), await db.read("get", redis.readYourWritesSyncToken)], [null, "new"]);
});
