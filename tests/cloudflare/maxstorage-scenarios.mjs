// Runs in workerd: the scenarios of object-maxstorage.test.mjs.
import { cacheletClient, cluster } from "cachelet/durable-object";
import { exportRdb, importRdb } from "cachelet/rdb";
import { check, range, same } from "../contract/registry.mjs";
import { until } from "../support/wait.mjs";
import { accounts, DAY_MS, handlerFor, idle, Metered, ownMeters, settle, takeUsage } from "./metered-object.mjs";

export class Cache extends Metered {
  memoryLimit = "32mb";
  config = { maxstorage: "5gb", "maxmemory-policy": "allkeys-lru" };

  /** The rows in the table of values. */
  rows() {
    const { sql } = this.ctx.storage;
    const hasTable = sql.exec("SELECT 1 FROM sqlite_master WHERE name = 'cachelet_values'").toArray().length > 0;
    return hasTable ? sql.exec("SELECT count(*) AS count FROM cachelet_values").one().count : 0;
  }

  erase() {
    return this.ctx.storage.deleteAll();
  }
}

/** Needs less data to exceed its memory, and evicts nothing. */
export class Small extends Cache {
  memoryLimit = "12mb";
  config = { maxstorage: "1gb" };
}

let valueReads = 0;

/** Holds few small keys in memory, and counts its reads of values and pages. */
export class Paged extends Small {
  config = { maxstorage: "1gb", maxmemory: "2mb" };

  constructor(ctx, env) {
    const { sql } = ctx.storage;
    const exec = sql.exec.bind(sql);
    sql.exec = (query, ...bindings) => {
      if (/^SELECT bytes .*cachelet_values/.test(query)) valueReads++;
      return exec(query, ...bindings);
    };
    super(ctx, env);
  }
}

export class Unset extends Metered {}

const warnings = [];
console.warn = (message) => warnings.push(message);

const VALUE_BYTES = 50_000;

/** Compression cannot shrink it. */
const NOISE = String.fromCharCode(...range(VALUE_BYTES).map(() => 48 + Math.random() * 75));

const keyOf = (index) => `key:${index}`;
const valueOf = (index) => `${index}:${NOISE}`.slice(0, VALUE_BYTES);

async function inBatches(count, work) {
  for (let first = 0; first < count; first += 20)
    await Promise.all(range(Math.min(20, count - first)).map((at) => work(first + at)));
}

const fill = (db, count, options = {}) => inBatches(count, (index) => db.set(keyOf(index), valueOf(index), options));

const checkKey = async (db, index) => check((await db.get(keyOf(index))) === valueOf(index), `key ${index} is intact`);

const checkAll = (db, count) => inBatches(count, (index) => checkKey(db, index));

/** 5 MB, in values that are too small to be stored without their keys. */
const SESSIONS = 6_000;
const sessionOf = (index) => `${index}:${NOISE.slice(index, index + 800)}`;

/** Sends one command for each session, and returns the replies. */
async function forSessions(db, commandOf) {
  const replies = [];
  for (let first = 0; first < SESSIONS; first += 250) {
    const pipeline = db.pipeline();
    for (const at of range(250)) pipeline.call(...commandOf(first + at));
    replies.push(...(await pipeline.exec()));
  }
  return replies;
}

const fillSessions = (db) => forSessions(db, (index) => ["SET", keyOf(index), sessionOf(index), "EX", 86_400]);

async function checkSessions(db, changes = new Map()) {
  same(await db.dbsize(), SESSIONS, "the number of keys");
  for (const [index, value] of (await forSessions(db, (index) => ["GET", keyOf(index)])).entries())
    check(value === (changes.get(index) ?? sessionOf(index)), `session ${index} is intact`);
  check((await db.ttl(keyOf(1))) > 80_000, "a session keeps its TTL");
}

async function restart(namespace, name) {
  same(await settle(), [], "the list of timers");
  await namespace
    .getByName(name)
    .restart()
    .catch(() => {});
}

/** Lets a day pass, after which nothing may be scheduled. */
async function checkQuiet(env) {
  await settle();
  await idle(env, DAY_MS);
  same(await settle(), [], "the list of timers");
  check(
    ownMeters().every(({ alarmAt }) => alarmAt === Infinity),
    "no alarm is set",
  );
}

export default handlerFor({
  async fill(env, name, count) {
    await fill(cacheletClient(env.Cache, name), count);
    same(await env.Cache.getByName(name).rows(), count, "the number of rows");
    await checkQuiet(env);
  },

  async wake(env, name, count) {
    const db = cacheletClient(env.Cache, name);
    const sample = count / 10;
    await inBatches(sample, (index) => checkKey(db, 10 * index));
    same(ownMeters()[0].starts, 2, "the number of starts");
    // The other objects of the isolate may have left this one memory for only the latest values.
    await checkKey(db, 10 * (sample - 1));
    const metrics = await (await env.Cache.getByName(name).fetch("http://object/metrics")).text();
    const metric = (metric) => Number(new RegExp(`^redis_${metric} (.+)`, "m").exec(metrics)?.[1]);
    const names = ["storage_max_bytes", "stored_values_storage_hits_total", "stored_values_memory_hits_total"];
    same(names.map(metric), [5 * 2 ** 30, sample, 1], "the metrics");
    same(Math.round(metric("stored_values_bytes") / VALUE_BYTES), count, "the stored size in values");
    await checkQuiet(env);
  },

  async restart(env, name) {
    const db = cacheletClient(env.Small, name);
    const long = NOISE.repeat(35);
    await fill(db, 20);
    await db.set("long", long);
    await db.set("changed", valueOf(0));
    await db.append("changed", "more");
    await restart(env.Small, name);
    await checkAll(db, 20);
    check((await db.get("long")) === long, "a value of several rows is intact");
    check((await db.get("changed")) === `${valueOf(0)}more`, "the changed value is intact");
  },

  async deleteAll(env, name) {
    const [db, stub] = [cacheletClient(env.Small, name), env.Small.getByName(name)];
    await fill(db, 20);
    await stub.erase();
    same([await db.dbsize(), await stub.rows()], [0, 0], "the keys and rows");
    await fill(db, 5);
    await restart(env.Small, name);
    await checkAll(db, 5);
    await checkQuiet(env);
    same([await db.dbsize(), await env.Small.getByName(name).rows()], [5, 5], "the keys and rows");
  },

  async expire(env, name) {
    const db = cacheletClient(env.Small, name);
    await fill(db, 40, { ex: 3_600 });
    // These overwrite values that are still in memory.
    await fill(db, 5);
    await restart(env.Small, name);
    takeUsage();
    await checkQuiet(env);
    same([takeUsage().requests, await env.Small.getByName(name).rows()], [0, 5], "the requests and rows");
    await checkAll(db, 5);
  },

  async flush(env, name) {
    const db = cacheletClient(env.Small, name);
    for (const isRestarted of [false, true]) {
      await fill(db, 150);
      if (isRestarted) await restart(env.Small, name);
      await db.flushall();
      await checkQuiet(env);
      same(await env.Small.getByName(name).rows(), 0, "the number of rows");
    }
  },

  async export(env, name) {
    const [source, target] = ["source", "target"].map((role) => cacheletClient(env.Small, `${name} ${role}`));
    await fill(source, 260);
    same((await importRdb(target, exportRdb(source))).keys, 260, "the number of imported keys");
    await restart(env.Small, `${name} target`);
    await checkAll(target, 260);
  },

  async reshard(env, name) {
    const [db, count] = [cluster(env.Small, { name, shards: 1 }), 520];
    await fill(db, count);
    for (const size of [2, 1]) {
      await db.reshard(size);
      const { shards, failure } = await until(() => db.status().then((status) => !status.isBusy && status));
      same([shards.length, failure], [size, undefined], "the result");
      await checkAll(db, count);
      await settle();
      for (const index of range(2)) {
        // Some values may be only in memory and in the log.
        const [rows, keys] = [await env.Small.getByName(`${name}:${index}`).rows(), shards[index]?.keys ?? 0];
        check(rows <= keys, `shard ${index} stores only its own values, got ${rows} rows for ${keys} keys`);
      }
    }
  },

  async reshardKeys(env, name) {
    const db = cluster(env.Paged, { name, shards: 1 });
    const changes = new Map();
    await fillSessions(db);
    // With three shards, a boundary falls inside a page.
    for (const size of [3, 1]) {
      await db.reshard(size);
      const writeUntilDone = async () => {
        const index = (changes.size * 7_919) % SESSIONS;
        changes.set(index, `changed for ${size} shards`);
        await db.set(keyOf(index), changes.get(index), { ex: 86_400 });
        // After a slow round, the map relies on a distant alarm that it set earlier, which the meter has postponed.
        for (const { id, alarmAt, isRinging } of ownMeters())
          if (!isRinging && alarmAt < Date.now()) await env.Paged.get(env.Paged.idFromString(id)).ringNow();
        const status = await db.status();
        return !status.isBusy && status;
      };
      const { shards, failure } = await until(writeUntilDone, { timeoutMs: 120_000, intervalMs: 100 });
      same([shards.length, failure], [size, undefined], "the result");
      // A source stays awake for some seconds after its export.
      await until(async () => (await settle()).length === 0);
      for (const index of range(size)) await restart(env.Paged, `${name}:${index}`);
      await checkSessions(db, changes);
    }
    await settle();
    await idle(env, 3_600_000);
    for (const index of [1, 2])
      same(await env.Paged.getByName(`${name}:${index}`).rows(), 0, "the rows of a removed shard");
  },

  async pagedKeys(env, name) {
    const db = cluster(env.Paged, { name, shards: 1 });
    await fillSessions(db);
    await restart(env.Paged, `${name}:0`);
    valueReads = 0;
    same([await db.dbsize(), (await db.status()).shards[0].keys], [SESSIONS, SESSIONS], "the number of keys");
    same(await db.get(keyOf(0)), sessionOf(0), "the first session");
    check(valueReads > 0 && valueReads < 20, `few pages are read, got ${valueReads}`);
    const target = cacheletClient(env.Paged, `${name} target`);
    same((await importRdb(target, exportRdb(db))).keys, SESSIONS, "the number of imported keys");
    await checkSessions(target);
  },

  async overfullShrink(env, name) {
    const [db, count] = [cluster(env.Small, { name, shards: 2 }), 300];
    await fill(db, count);
    await db.call("CONFIG", "SET", "maxmemory", "4mb", "maxmemory-policy", "noeviction", "maxstorage", "9mb");
    await db.reshard(1);
    const { shards, failure } = await until(() => db.status().then((status) => !status.isBusy && status));
    same([shards.length, /'maxstorage'/.test(failure?.reason)], [2, true], "the result");
    await checkAll(db, count);
    await db.mset({ a: 1, b: 2 });
  },

  async readFrom(env, name) {
    const options = { name, shards: 2, locationHint: "weur" };
    const [writer, reader] = [cluster(env.Unset, options), cluster(env.Unset, { ...options, readFrom: "apac" })];
    const readAll = async () => {
      const { requests } = accounts.current;
      for (const index of range(8)) await checkKey(reader, index);
      await settle();
      return accounts.current.requests - requests;
    };
    const configure = async (maxstorage) => {
      for (const index of range(2))
        await env.Unset.getByName(`${name}:${index}`).call("CONFIG", "SET", "maxstorage", maxstorage);
      await idle(env, 61_000);
    };
    const shardReads = async () => {
      const infos = await Promise.all(range(2).map((index) => env.Unset.getByName(`${name}:${index}`).call("INFO")));
      return infos.reduce((sum, info) => sum + Number(/keyspace_hits:(\d+)/.exec(info)[1]), 0);
    };
    const isReplicated = async () => (await shardReads()) === (await readAll().then(shardReads));

    await fill(writer, 8);
    await until(isReplicated);
    await configure("1gb");
    await until(async () => !(await isReplicated()) && (await readAll()) === 8);
    await idle(env, 30_000);
    same(await readAll(), 8, "the number of requests for eight reads");
    await writer.set("new", "value");
    same(await reader.get("new"), "value", "the latest write");
    const logged = warnings.filter((warning) => warning.includes("replica"));
    check(logged.length === 1 && /maxstorage.*readFrom/.test(logged[0]), `one warning is logged, got ${logged}`);
    await configure(0);
    await until(isReplicated);
  },
});
