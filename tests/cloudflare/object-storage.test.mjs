// Tests Durable Object storage: deleteAll() under an open database, rollbacks, and the number of rows written.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import { DurableObject } from "cloudflare:workers";
import { openSync } from "cachelet";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { durableObject } from "cachelet/storage/durable-object";

const tables = (ctx) => ctx.storage.sql.exec("SELECT count(*) AS n FROM sqlite_master WHERE name = 'cachelet'").one().n;

export class Cache extends CacheletObject {
  /** The cursors of all SQL statements, which count the rows written. */
  cursors = [];
  constructor(ctx, env) {
    super(ctx, env);
    const { sql } = ctx.storage;
    const { exec } = sql;
    sql.exec = (...args) => {
      const cursor = exec.apply(sql, args);
      this.cursors.push(cursor);
      return cursor;
    };
  }
  run(work, ...args) {
    return works[work].call(this, ...args);
  }
}
const works = {
  async wipe() {
    await this.ctx.storage.deleteAll();
    return this.db.dbsize();
  },
  stored() {
    return tables(this.ctx);
  },
  alarmAt() {
    return this.ctx.storage.getAlarm();
  },
  keys() {
    return this.db.instance.stats().keys;
  },
  fall() {
    this.ctx.abort("on purpose");
  },
  /** Returns the number of rows written since the last call. */
  rows() {
    return this.cursors.splice(0).reduce((sum, { rowsWritten }) => sum + rowsWritten, 0);
  },
  count(times) {
    for (let i = 0; i < times; i++) this.db.incr("n");
    return this.db.get("n");
  },
  /** Stores each write separately. Timers run during the commits. */
  async overwrite(times) {
    const client = this.db.asyncClient();
    for (let i = 0; i < times; i++) {
      await client.set("key" + (i % 2000), crypto.randomUUID().repeat(6));
      if (i % 20 === 0) await this.ctx.storage.sync();
    }
    return this.db.info("persistence");
  },
  /** Simulates a failed commit: the store reports the write as durable, and then it is rolled back. */
  async rollBack() {
    await this.ctx.storage.transaction(async (transaction) => {
      this.db.set("gone", "x".repeat(2000));
      await this.db.durable();
      transaction.rollback();
    });
  },
  countAndFall(times) {
    for (let i = 0; i < times; i++) this.db.incr("n");
    return scheduler.wait(0).then(() => this.ctx.abort("on purpose"));
  },
};

/** Actions that run in the Worker, through a client. */
const remote = {
  async pipeline(db, times) {
    const pipeline = db.pipeline();
    for (let i = 0; i < times; i++) pipeline.set("p" + i, i);
    return (await pipeline.exec()).length;
  },
  async long(db) {
    await db.set("long", "x".repeat(3_000_000));
    const pipeline = db.pipeline();
    for (let i = 0; i < 12; i++) pipeline.get("long");
    return (await pipeline.exec()).map((text) => text.length);
  },
};

/** A custom Durable Object class that opens a database in its own storage. */
export class Own extends DurableObject {
  db = openSync({ storage: durableObject(this.ctx.storage), config: { appendfsync: "always" } });
  async run(work, ...args) {
    if (work === "wipe") await this.ctx.storage.deleteAll();
    else if (work === "fall") this.ctx.abort("on purpose");
    else return this.db.call(work, ...args);
  }
}

export default {
  async fetch(request, env) {
    const { name, own, work, args = [] } = await request.json();
    try {
      const stub = (own ? env.OWN : env.CACHE).getByName(name);
      const done = work in remote ? await remote[work](cacheletClient(stub), ...args) : own || work in works ? await stub.run(work, ...args) : await cacheletClient(stub).call(work, ...args);
      return Response.json({ done: done ?? null });
    } catch (error) {
      return Response.json({ error: error.message });
    }
  },
};
`;

const miniflare = startWorker(await bundleWorker(source), {
  durableObjects: { CACHE: "Cache", OWN: "Own" },
});
before(() => miniflare.ready);
after(() => miniflare.dispose());

/** Returns a function that runs an action or a command in the named object. */
const object =
  (name, own = false) =>
  async (work, ...args) => {
    const response = await miniflare.dispatchFetch("http://worker/", {
      method: "POST",
      body: JSON.stringify({ name, own, work, args }),
    });
    const { done, error } = await response.json();
    if (error !== undefined) throw new Error(error);
    return done;
  };

test("after deleteAll() the database is empty, and later writes survive a restart", async () => {
  const run = object("emptied");
  await run("SET", "old", "1");
  await run("SET", "leaving", "1", "EX", "5000");
  assert.notEqual(await run("alarmAt"), null);
  assert.equal(await run("wipe"), 0);
  assert.equal(await run("GET", "old"), null);
  assert.equal(await run("stored"), 0, "an object without anything in it may cease to exist");
  await run("SET", "new", "2");
  await assert.rejects(run("fall"), /on purpose/);
  assert.deepEqual([await run("GET", "old"), await run("GET", "new")], [null, "2"]);
  // deleteAll() also deleted the alarm.
  await run("SET", "short", "1", "EX", "5000");
  assert.notEqual(await run("alarmAt"), null);
  const alarmAt = await run("alarmAt");
  await run("PEXPIRE", "short", "1500");
  await until("the alarm is set for the earlier deadline", async () => (await run("alarmAt")) < alarmAt);
});

test("the alarm is set again after deleteAll() has deleted it", async () => {
  const run = object("alarmed");
  await run("SET", "first", "1", "EX", "2000");
  await run("wipe");
  await run("SET", "second", "1", "EX", "3000");
  await until("the alarm is set", () => run("alarmAt"));
});

test("after deleteAll() in a custom class, the database is empty and later writes survive a restart", async () => {
  const run = object("own", true);
  await run("SET", "old", "1");
  await run("wipe");
  assert.equal(await run("DBSIZE"), 0);
  await run("SET", "new", "2");
  await assert.rejects(run("fall"), /on purpose/);
  assert.deepEqual([await run("GET", "old"), await run("GET", "new")], [null, "2"]);
});

test("after a rolled-back write, the object restarts instead of leaving a gap in its log", async () => {
  const run = object("rolled back");
  await run("SET", "before", "1");
  await run("rollBack");
  await assert.rejects(run("SET", "behind", "1"), /rolled back/);
  assert.deepEqual(await run("MGET", "before", "gone", "behind"), ["1", null, null]);
  assert.equal(await run("INCR", "before"), 2);
});

test("an object that is only read stores nothing", async () => {
  const run = object("asked");
  assert.equal(await run("GET", "nothing"), null);
  assert.equal(await run("stored"), 0);
  await run("SET", "a", "1");
  assert.equal(await run("stored"), 1);
});

test("with appendfsync always, one event loop turn writes one row, however many commands it runs", async () => {
  const run = object("frugal");
  await run("SET", "first", "1");
  await run("rows");
  const written = {};
  for (const [what, ...work] of [
    ["a command that reads", "GET", "n"],
    ["a command", "SET", "a", "1"],
    ["1,000 INCR in one method", "count", 1000],
    ["a pipeline of 100 SET", "pipeline", 100],
  ]) {
    await run(...work);
    written[what] = await run("rows");
  }
  console.log(`rows written: ${JSON.stringify(written)}`);
  assert.deepEqual(Object.values(written).slice(0, 3), [0, 1, 1]);
  assert.ok(written["a pipeline of 100 SET"] <= 2);
  await assert.rejects(run("countAndFall", 500), /on purpose/);
  assert.equal(await run("GET", "n"), "1500");
});

test("checkpoints and deleted rows add less than a tenth to the rows written", async () => {
  const run = object("overwritten");
  assert.match(await run("overwrite", 5000), /aof_rewrites:[2-9]/);
  const rows = await run("rows");
  assert.ok(rows >= 5000 && rows < 5500, `${rows} rows`);
});

test("replies that exceed the RPC size limit arrive intact", async () => {
  assert.deepEqual(await object("long")("long"), Array(12).fill(3_000_000));
});
