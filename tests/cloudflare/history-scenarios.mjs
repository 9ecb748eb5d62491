// Runs in workerd: the scenarios of object-history.test.mjs. The test supplies `same`, `until` and `idle`.
/* global same, until, idle, production, scheduler, CacheletObject, cluster */
import { cacheletClient } from "cachelet/durable-object";

const HOUR_MS = 3_600_000;

/** Skips ahead. Objects and scenarios share one isolate. */
let offset = 0;
const { now } = Date;
Date.now = () => now() + offset;
const skip = (ms) => void (offset += ms);

/** Skips to the start of a later hour, and returns it in Unix seconds. */
function skipHours(count) {
  const start = (Math.floor(Date.now() / HOUR_MS) + count) * HOUR_MS;
  skip(start - Date.now());
  return start / 1000;
}

/** By object ID: its starts, and the cursors of its statements on the history. */
const meters = new Map();

function metered(ctx) {
  const meter = meters.get(String(ctx.id)) ?? { starts: 0, cursors: [] };
  meters.set(String(ctx.id), meter);
  meter.starts++;
  const { storage } = ctx;
  const { sql, getAlarm, setAlarm } = storage;
  // Alarms follow the real clock.
  storage.setAlarm = (at) => setAlarm.call(storage, at - offset);
  storage.getAlarm = () => getAlarm.call(storage).then((at) => at && at + offset);
  const exec = sql.exec.bind(sql);
  sql.exec = (query, ...bindings) => {
    const cursor = exec(query, ...bindings);
    if (query.includes("cachelet_history")) meter.cursors.push(cursor);
    return cursor;
  };
  return ctx;
}

const startsOf = (stub) => meters.get(String(stub.id)).starts;

/** The rows that the history has written and read since the last call. */
function takeRows(stub) {
  const cursors = meters.get(String(stub.id)).cursors.splice(0);
  const total = (name) => cursors.reduce((sum, cursor) => sum + cursor[name], 0);
  return { written: total("rowsWritten"), read: total("rowsRead") };
}

export class Plain extends CacheletObject {
  token = null;

  constructor(ctx, env) {
    super(metered(ctx), env);
  }

  restart() {
    this.ctx.abort("restart");
  }

  /** An object's timers fire in order, so this one follows the write that is due. */
  async settle() {
    await scheduler.wait(110);
  }

  sql(query) {
    return this.ctx.storage.sql.exec(query).toArray();
  }

  alarmTime() {
    return this.ctx.storage.getAlarm();
  }
}

export class Cache extends Plain {
  cacheletHistory = true;

  readLocally(key, count) {
    for (let read = 0; read < count; read++) this.db.get(key);
  }

  async readAndRollBack(key) {
    const { storage } = this.ctx;
    try {
      storage.transactionSync(() => {
        this.db.get(key);
        this.db.call("INFO", "history");
        throw new Error("rollback");
      });
    } catch {
      // That is the rollback.
    }
    await this.settle();
    await storage.transaction(async (transaction) => {
      this.db.get(key);
      await this.settle();
      await this.settle();
      transaction.rollback();
    });
  }

  async readAndDeleteAll(key) {
    this.db.get(key);
    await this.ctx.storage.deleteAll();
  }

  limit(bytes) {
    production.limitSqlite(this.ctx.storage, bytes);
  }
}

export class Stored extends Cache {
  config = { maxmemory: "4mb", maxstorage: "100mb" };
}

const times = (count, command) => Array.from({ length: count }, (_, at) => command(at));
const gets = (count, key) => times(count, () => ["GET", key]);

/** Returns a function for the object's current stub. A restart breaks the previous one. */
const object = (namespace, name) => () => namespace.getByName(name);

const restart = (stub) => stub.restart().catch(() => {});

const hasTable = async (stub) => (await stub.sql("SELECT 1 FROM sqlite_master WHERE name LIKE '%history'")).length > 0;

/** The lines of INFO history as `{ start, hits, … }`. */
const hoursOf = (text) =>
  [...text.matchAll(/^hour_(\d+):(.*)$/gm)].map(([, start, fields]) => ({
    start: Number(start),
    ...Object.fromEntries(fields.split(",").map((field) => [field.split("=")[0], Number(field.split("=")[1])])),
  }));

const history = async (client) => hoursOf(await client.call("INFO", "history"));
const brief = (hours) => hours.map(({ start, hits, misses, keys }) => [start, hits, misses, keys]);

/** The hits, misses and evictions of /metrics. */
async function scrape(stub) {
  const page = await (await stub.fetch("http://object/metrics")).text();
  const value = (name) => Number(new RegExp(`^redis_${name}_total (\\d+)$`, "m").exec(page)[1]);
  return ["keyspace_hits", "keyspace_misses", "evicted_keys"].map(value);
}

function check(condition, details) {
  if (!condition) throw new Error(JSON.stringify(details));
}

/** Sends one command over a WebSocket, and returns its bulk reply. */
async function overSocket(response, command) {
  const { webSocket } = response;
  let text = "";
  webSocket.binaryType = "arraybuffer";
  webSocket.addEventListener("message", ({ data }) => (text += new TextDecoder().decode(data)));
  webSocket.accept();
  webSocket.send(new TextEncoder().encode(`${command}\r\n`));
  await until(() => text.endsWith("\r\n\r\n") || text === "$-1\r\n");
  webSocket.close();
  return text;
}

const UPGRADE = { headers: { upgrade: "websocket" } };

export const scenarios = {
  async disabled(env) {
    const stub = env.PLAIN.getByName("disabled");
    await stub.execute([["SET", "key", 1], ...gets(3, "key")]);
    same(await stub.call("INFO", "history"), "# History\r\nhistory_enabled:0\r\n");
    same(await scrape(stub), [3, 0, 0]);
    await stub.settle();
    same([await hasTable(stub), takeRows(stub)], [false, { written: 0, read: 0 }]);
  },

  async everyInterface(env) {
    const stub = object(env.CACHE, "interfaces");
    const start = skipHours(1);
    await stub().call("SET", "key", 1);
    const session = cacheletClient(env.CACHE, "interfaces").client();
    const reads = [
      () => stub().call("GET", "missing"),
      () => stub().fetch("http://object/get/missing"),
      () => stub().readLocally("missing", 1),
      async () => overSocket(await stub().fetch("http://object/", UPGRADE), "GET missing"),
      async () => (await session.watch("key"), await session.get("missing"), session.close()),
    ];
    for (const [before, read] of reads.entries()) {
      await stub().settle();
      await restart(stub());
      await read();
      await until(async () => (await stub().sql("SELECT misses FROM cachelet_history"))[0].misses === before + 1);
    }
    await stub().readLocally("key", 1_000);
    same(brief(await history(stub())), [[start, 1_000, 5, 1]]);
    for (const section of ["default", "all", "everything"])
      check(!/hour_|history_enabled/.test(await stub().call("INFO", section)), section);
  },

  async hours(env) {
    const stub = object(env.CACHE, "hours");
    const first = skipHours(1);
    await stub().execute([["MSET", "a", 1, "b", 2], ...gets(100, "a")]);
    await stub().settle();
    // These are too few for a write, and must still count for their own hour.
    await stub().execute(gets(2, "missing"));
    const second = skipHours(3);
    await stub().execute([["DEL", "b"], ...gets(1, "a")]);
    await stub().settle();
    await restart(stub());
    const third = skipHours(1);
    const recorded = [
      [first, 100, 2, 2],
      [second, 1, 0, 1],
    ];
    same(brief(await history(stub())), [...recorded, [third, 0, 0, 1]]);
    await stub().settle();
    const last = skipHours(715);
    same(brief(await history(stub())), [...recorded, [last, 0, 0, 1]]);
    skipHours(1);
    same((await history(stub()))[0].start, second);
    const latest = skipHours(100);
    await stub().call("GET", "a");
    await stub().settle();
    same(brief(await history(stub())), [[latest, 1, 0, 1]]);
    same(await stub().sql("SELECT start FROM cachelet_history"), [{ start: second }, { start: latest }]);
    same(await scrape(stub()), [102, 2, 0]);
  },

  async clockGoesBack(env) {
    const stub = object(env.CACHE, "clock");
    const start = skipHours(1);
    await stub().call("GET", "missing");
    await scrape(stub());
    await restart(stub());
    skip(-60_000);
    await stub().call("GET", "missing");
    await scrape(stub());
    await restart(stub());
    same([await scrape(stub()), brief(await history(stub()))], [[0, 2, 0], [[start, 0, 2, 0]]]);
  },

  async size(env) {
    const stub = object(env.STORED, "size");
    const start = skipHours(1);
    for (let batch = 0; batch < 10; batch++)
      await stub().execute(times(100, (at) => ["SET", `${batch}:${at}`, "x".repeat(at % 2 ? 20_000 : 10)]));
    await stub().settle();
    await restart(stub());
    skipHours(1);
    const [written, current] = await history(stub());
    same([written.start, current.keys], [start, 1_000]);
    check(written.keys >= 900, written);
    for (const { bytes } of [written, current]) check(bytes > 8.5e6 && bytes < 12e6, bytes);
  },

  async evictions(env) {
    const stub = env.CACHE.getByName("evictions");
    skipHours(1);
    await stub.call("CONFIG", "SET", "maxmemory", "2mb", "maxmemory-policy", "allkeys-lru");
    await stub.execute(times(400, (at) => ["SET", at, "x".repeat(10_000)]));
    const [{ evictions, keys }] = await history(stub);
    check(evictions > 0, evictions);
    same([evictions + keys, await scrape(stub)], [400, [0, 0, evictions]]);
  },

  async metrics(env) {
    const stub = object(env.CACHE, "metrics");
    skipHours(1);
    await stub().execute([["SET", "key", 1], ...gets(100, "key")]);
    await stub().settle();
    await stub().execute(gets(3, "key"));
    same(await scrape(stub()), [103, 0, 0]);
    await restart(stub());
    await stub().execute([...gets(2, "key"), ["CONFIG", "RESETSTAT"], ...gets(5, "key")]);
    check(/^keyspace_hits:5\r$/m.test(await stub().call("INFO", "stats")), "RESETSTAT");
    same(await scrape(stub()), [110, 0, 0]);
    same((await history(stub()))[0].hits, 110);
  },

  async rowsOfWaking(env) {
    const stub = object(env.CACHE, "waking");
    skipHours(1);
    await stub().execute([["SET", "key", 1], ...gets(1, "key")]);
    const rowsOf = async (use) => {
      await stub().settle();
      await restart(stub());
      takeRows(stub());
      await use();
      await stub().settle();
      return takeRows(stub());
    };
    same(await rowsOf(() => stub().call("GET", "key")), { written: 1, read: 2 });
    same(await rowsOf(() => stub().execute(gets(500, "key"))), { written: 1, read: 2 });
    same(await rowsOf(() => scrape(stub())), { written: 0, read: 1 });
    same(await rowsOf(() => stub().call("INFO", "everything")), { written: 0, read: 1 });

    const hours = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 720)";
    await stub().sql(`${hours} INSERT INTO cachelet_history
      SELECT (SELECT max(start) FROM cachelet_history) - i * 3600, 1, 1, 0, 1, 100, 1, 1, 0 FROM n`);
    const listing = await rowsOf(async () => same((await history(stub())).length, 720));
    check(listing.written === 0 && listing.read <= 725, listing);
    skipHours(1);
    const newHour = await rowsOf(() => stub().call("GET", "key"));
    check(newHour.written === 2 && newHour.read <= 6, newHour);
  },

  /** Reads 50 keys a second for ten minutes, in steps that grow with the time between two writes. */
  async rowsOfTraffic(env) {
    const stub = env.CACHE.getByName("traffic");
    skipHours(1);
    await stub.execute([["SET", "key", 1]]);
    await stub.settle();
    takeRows(stub);
    let sent = 0;
    let rows = 0;
    const run = async (count) => {
      skip(count * 20);
      await stub.execute(gets(count, "key"));
      await stub.settle();
      sent += count;
      const { written } = takeRows(stub);
      rows += written;
      const [{ hits }] = await stub.sql("SELECT hits FROM cachelet_history");
      check(sent - hits < sent / 5 && sent - hits <= 3_000, { sent, hits });
      return written;
    };
    while (sent < 15_000) await run(Math.ceil(sent / 4) + 5);
    check(rows <= 35, rows);
    // From here on, only the minute makes a write due.
    for (let minute = 0; minute < 2; minute++) same([await run(500), await run(500), await run(2_000)], [0, 0, 1]);
  },

  async beforeHibernation(env) {
    const stub = env.CACHE.getByName("hibernation");
    await stub.execute([["SET", "key", 1], ...gets(100, "key")]);
    await stub.settle();
    await stub.execute(gets(24, "key"));
    same(await stub.alarmTime(), null);
  },

  async afterHibernation(env) {
    const stub = env.CACHE.getByName("hibernation");
    same([await scrape(stub), startsOf(stub)], [[100, 0, 0], 2]);
  },

  async rollbacks(env) {
    const stub = object(env.CACHE, "rollbacks");
    skipHours(1);
    await stub().readAndRollBack("missing");
    await stub().settle();
    same(startsOf(stub()), 1);
    await restart(stub());
    same(await scrape(stub()), [0, 2, 0]);
  },

  async deleteAll(env) {
    const stub = env.CACHE.getByName("deleteAll");
    const start = skipHours(1);
    await stub.execute([["SET", "key", 1], ...gets(3, "key")]);
    await stub.settle();
    await stub.call("GET", "key");
    await stub.readAndDeleteAll("key");
    same(await scrape(stub), [0, 0, 0]);
    await stub.settle();
    same(await hasTable(stub), false);
    await stub.call("GET", "key");
    same([await scrape(stub), brief(await history(stub))], [[0, 1, 0], [[start, 0, 1, 0]]]);
  },

  /** The database is full when the table is to be created, or when it needs another page. */
  async full(env, hasRows) {
    const stub = env.CACHE.getByName(`full ${hasRows}`);
    skipHours(1);
    await stub.execute([["SET", "key", 1]]);
    await stub.settle();
    if (!hasRows) await stub.readAndDeleteAll("key");
    await stub.sql("CREATE TABLE own (bytes)");
    await stub.limit();
    let misses = 0;
    do {
      skipHours(1);
      same(await stub.call("GET", "missing"), null);
      check(++misses < 500, "the table never needed a page");
    } while ((await scrape(stub))[1] === misses);
    same(await stub.call("GET", "missing"), null);
    await stub.settle();
    same((await history(stub)).at(-1).misses, 2);
    await stub.limit(1 << 30);
    skip(60_000);
    await stub.call("PING");
    await stub.settle();
    same(await stub.sql("SELECT sum(misses) AS misses FROM cachelet_history"), [{ misses: misses + 1 }]);
    same(startsOf(stub), 1);
  },

  async storedExample(env, statements) {
    const stub = object(env.CACHE, "example");
    await stub().sql(statements);
    await restart(stub());
    same((await stub().call("INFO", "history")).split("\r\n"), [
      "# History",
      "history_enabled:1",
      "history_start:keys=40,bytes=5000",
      "hour_4102441200:hits=30,misses=5,evictions=1,keys=50,bytes=6000",
      "hour_4102444800:hits=1,misses=0,evictions=0,keys=0,bytes=0",
      "",
    ]);
    same(await scrape(stub()), [138, 27, 4]);
  },

  async cluster(env) {
    const cache = cluster(env.CACHE, { name: "shards", shards: 2, token: null });
    const member = (name) => env.CACHE.getByName(`shards:${name}`);
    const settle = () => Promise.all(times(4, (shard) => member(shard).settle()));
    const keys = times(100, (at) => `key:${at}`);
    const reshard = async (shards) => {
      await cache.reshard(shards);
      await idle(cache);
      await cache.mget(...keys);
      await settle();
    };
    const first = skipHours(1);
    await cache.mset(Object.fromEntries(keys.map((key) => [key, 1])));
    await settle();
    const second = skipHours(1);
    await cache.get("missing");
    await settle();
    const third = skipHours(1);
    await reshard(4);
    const fourth = skipHours(1);
    await reshard(1);
    const fifth = skipHours(1);
    await cache.get("missing");
    await settle();
    const last = skipHours(1);
    const text = await cache.call("INFO", "history");
    same(brief(hoursOf(text)), [
      [first, 0, 0, 100],
      [second, 0, 1, 100],
      [third, 100, 0, 100],
      [fourth, 100, 0, 100],
      [fifth, 0, 1, 100],
      [last, 0, 0, 100],
    ]);
    const rest = await cache.fetch(new Request("http://worker/info/HISTORY"));
    same(brief(hoursOf((await rest.json()).result)), brief(hoursOf(text)));
    const upgrade = await cache.fetch(new Request("http://worker/", UPGRADE));
    same(brief(hoursOf(await overSocket(upgrade, "INFO history"))), brief(hoursOf(text)));

    const nearby = cluster(env.CACHE, { name: "shards", shards: 2, readFrom: "apac" });
    await until(async () => (await nearby.get("key:1"), meters.has(String(member("0@apac").id))));
    for (const name of ["map", "witness", "0@apac"]) {
      await member(name).settle();
      same([name, await hasTable(member(name))], [name, false]);
    }
    const plain = cluster(env.PLAIN, { name: "plain", shards: 2 });
    same(await plain.call("INFO", "history"), "# History\r\nhistory_enabled:0\r\n");
  },
};
