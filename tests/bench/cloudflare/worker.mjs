// The Worker of the Cloudflare benchmark. A request names one of `actions` and passes its argument as JSON.
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { sleep, until } from "../../support/wait.mjs";
import { countingCalls, counts, meterStorage, takeCounts, untilIdle, wasmBytesOf } from "./meter.mjs";

/** Applies to objects that start from now on. Metering costs CPU time, so it is off while that is measured. */
let isMetered = false;

const keyOf = (index) => `key:${index}`;

/** Visits every index below `keys` in a scattered order. */
const scattered = (step, keys) => (step * 7_919) % keys;

/** 200 bytes that do not compress well. */
const VALUES = Array.from({ length: 1_009 }, (_, seed) => {
  let state = seed + 1;
  return String.fromCharCode(...Array.from({ length: 200 }, () => 48 + ((state = (state * 48_271) % 0x7fffffff) % 75)));
});
const valueOf = (index) => VALUES[index % VALUES.length];

function started(ctx) {
  counts.instances++;
  if (isMetered) meterStorage(ctx.storage);
}

/** The baseline: a key-value store written directly on SQLite. */
export class Plain extends DurableObject {
  constructor(ctx, env) {
    started(ctx);
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID");
  }
  get(key) {
    return this.sql.exec("SELECT value FROM kv WHERE key = ?", key).toArray()[0]?.value ?? null;
  }
  set(key, value) {
    this.sql.exec("INSERT OR REPLACE INTO kv VALUES (?, ?)", key, value);
  }
  incr(key) {
    const query = "INSERT INTO kv VALUES (?, 1) ON CONFLICT DO UPDATE SET value = value + 1 RETURNING value";
    return Number(this.sql.exec(query, key).one().value);
  }
  setMany(entries) {
    for (const [key, value] of entries) this.set(key, value);
  }
  overwrite(first, writes, keys) {
    return overwrite(this.ctx, (key, value) => this.set(key, value), first, writes, keys);
  }
  stop() {
    this.ctx.abort("stopped by the benchmark");
  }
}

/** About the size of one SET in the log, and the size up to which the adapter extends a row. */
const FRAME_BYTES = 270;
const LOG_ROW = Uint8Array.from({ length: 8_000 }, (_, index) => index % 251);

/** The runtime's part of a command in a CacheletObject: the call and the append to the log, without a client or an engine. */
export class Floor extends DurableObject {
  #row = 0;
  #length = Infinity;
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("DROP TABLE IF EXISTS log; CREATE TABLE log (id INTEGER PRIMARY KEY, bytes BLOB)");
  }
  execute([[name]]) {
    if (name === "GET") return valueOf(0);
    const isFull = this.#length + FRAME_BYTES > LOG_ROW.length;
    this.#length = (isFull ? 0 : this.#length) + FRAME_BYTES;
    const bytes = LOG_ROW.subarray(0, this.#length);
    if (isFull) this.sql.exec("INSERT INTO log VALUES (?, ?)", ++this.#row, bytes);
    else this.sql.exec("UPDATE log SET bytes = ? WHERE id = ?", bytes, this.#row);
    return "OK";
  }
  cacheletCluster(_cluster, _call, _index, { commands }) {
    return this.execute(commands);
  }
}

/** Like `cacheletClient()`, it creates a stub for each call, because a restart of the object breaks an idle one. */
function floorClient(namespace, name) {
  const id = namespace.idFromName(name);
  const call = (...args) => namespace.get(id, { retry: { maxRetries: 0 } }).execute([args], 0, true, 2);
  return { get: (key) => call("GET", key), set: (key, value) => call("SET", key, value) };
}

/** Sends the calls of `cluster()` to the objects in turn, without routing. */
function floorsClient(namespace, { name, options: { shards } }) {
  const ids = Array.from({ length: shards }, (_, index) => namespace.idFromName(`${name}:${index}`));
  const call = (...args) => {
    const index = step % shards;
    const run = { commands: [args], epoch: 0, resp2: false };
    const stub = namespace.get(ids[index], { retry: { maxRetries: 0 } });
    return stub.cacheletCluster({ name, shards, version: 1 }, "run", index, run, true);
  };
  return { get: (key) => call("GET", key), set: (key, value) => call("SET", key, value) };
}

// A subclass's alarm() does not run for Cachelet's alarms.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = async function (...args) {
  await alarm.apply(this, args);
  counts.alarms++;
};

export class Cache extends CacheletObject {
  constructor(ctx, env) {
    started(ctx);
    super(ctx, env);
  }
  overwrite(first, writes, keys) {
    const client = this.db.asyncClient();
    return overwrite(this.ctx, (key, value) => client.set(key, value), first, writes, keys);
  }
  stop() {
    this.ctx.abort("stopped by the benchmark");
  }
}

/**
 * Awaits each write, so that it is stored separately, as with one request per write. Leaving out the RPC and most of the
 * SQLite commits saves minutes. Timers run during the commits.
 */
async function overwrite(ctx, set, first, writes, keys) {
  for (let step = first; step < first + writes; step++) {
    await set(keyOf(scattered(step, keys)), valueOf(step));
    if (step % 20 === 0) await ctx.storage.sync();
  }
}

const stubOf = (env, { kind, name }) => (kind === "plain" ? env.PLAIN : env.CACHE).getByName(name);

/** `kind` is "plain", "object", "cluster", "floor" or "floors". All clients have `get` and `set`, and the first three `incr`. */
function clientOf(env, { kind, name, options }) {
  if (kind === "floor") return floorClient(env.FLOOR, name);
  if (kind === "floors") return floorsClient(env.FLOOR, { name, options });
  const binding = kind === "plain" ? env.PLAIN : env.CACHE;
  const namespace = isMetered ? countingCalls(binding) : binding;
  if (kind === "plain") return namespace.getByName(name);
  return kind === "object" ? cacheletClient(namespace, name, options) : cluster(namespace, { name, ...options });
}

/** Discards an object's instance, as hibernation does. The call always rejects. */
const stop = (env, target) =>
  stubOf(env, target)
    .stop()
    .catch(() => {});

let step = 0;

const operations = {
  async get(client, { keys }) {
    const value = await client.get(keyOf(keys && scattered(step++, keys)));
    if ((value?.length === 200) !== keys > 0) throw new Error(`GET returned ${value}`);
  },
  set: (client, { keys }) => client.set(keyOf(scattered(step++, keys)), valueOf(step)),
  incrs: (client) => Promise.all(Array.from({ length: 50 }, (_, index) => client.incr(`counter:${index}`))),
  pipeline(client) {
    const pipeline = client.pipeline();
    for (let index = 0; index < 50; index++) pipeline.incr(`counter:${index}`);
    return pipeline.exec();
  },
  script: (client) => client.script("return redis.call('INCR', KEYS[1])", { keys: 1 })(`counter:${step++}`),
};

const actions = {
  nothing() {},
  meter: (_, isOn) => void (isMetered = isOn),
  counts: takeCounts,
  idle: (_, ms) => untilIdle(ms),
  stop,

  /** Runs an operation `times` times in sequence, with one client or with a new one each time. */
  async run(env, { target, operation, times = 1, newClients = false }) {
    let client;
    for (let done = 0; done < times; done++) {
      if (!client || newClients) client = clientOf(env, target);
      await operations[operation](client, target);
    }
  },

  /** Of each 1,000 keys, writes 950 in pipelines of 50 and the rest one by one. */
  async fill(env, { target, first, end }) {
    const client = clientOf(env, target);
    for (let index = first; index < end;) {
      const length = index % 1_000 < 950 ? Math.min(50, end - index) : 1;
      const entries = Array.from({ length }, () => [keyOf(index), valueOf(index++)]);
      if (length === 1) await client.set(...entries[0]);
      else if (target.kind === "plain") await client.setMany(entries);
      else await entries.reduce((pipeline, entry) => pipeline.set(...entry), client.pipeline()).exec();
    }
  },

  overwrite: (env, { target, first, writes }) => stubOf(env, target).overwrite(first, writes, target.keys),

  /** Lets two keys expire at different times. The object is stopped before each alarm, so each alarm wakes it. */
  async expire(env, target) {
    const client = clientOf(env, target);
    const end = Date.now() + 12_000;
    await client.set("first", "x", { px: 4_000 });
    await client.set("second", "x", { px: 8_000 });
    await untilIdle(500);
    await stop(env, target);
    takeCounts();
    for (let alarms = 0; ; alarms = counts.alarms) {
      await until(() => counts.alarms > alarms || Date.now() > end);
      if (counts.alarms === alarms) break;
      await sleep(100);
      await untilIdle(500);
      await stop(env, target);
    }
    const taken = takeCounts();
    const left = (await clientOf(env, target).dbsize()) - target.keys;
    if (left !== 0) throw new Error(`${left} keys did not expire`);
    return taken;
  },

  memory: (env, objects) =>
    wasmBytesOf(async () => {
      for (let index = 0; index < objects; index++)
        await cacheletClient(env.CACHE, `small:${index}`).set(keyOf(0), valueOf(0));
    }),
};

export default {
  async fetch(request, env) {
    try {
      const { action, argument } = await request.json();
      return Response.json((await actions[action](env, argument)) ?? null);
    } catch (error) {
      return new Response(error.stack, { status: 500 });
    }
  },
};
