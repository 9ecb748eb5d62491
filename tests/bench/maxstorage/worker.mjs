// The Worker of the `maxstorage` benchmark. A request names one of `actions`, an object and the action's options.
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { sleep } from "../../support/wait.mjs";
import { countingCalls, counts } from "../cloudflare/meter.mjs";
import { isMetered, measurable, stubOf, workerOf } from "./measured.mjs";
import { keyOf, scattered, VALUE_BYTES, valueOf } from "./data.mjs";

let writes = 0;

/** SQLite skips the pages that an update leaves as they are, so a key must not get the same value again. */
const nextValue = () => valueOf(writes++);

/** Adds the benchmark's methods to a class. `writerOf` returns a client that is local to an object. */
const measured = (Base, writerOf) =>
  class extends measurable(Base) {
    /** Stores each write separately, as with one request per write. Returns the size of the database. */
    async overwrite(first, end, keys) {
      const writer = writerOf(this);
      for (let step = first; step < end; step++) {
        await writer.set(keyOf(scattered(step, keys)), nextValue());
        if (step % 100 === 0) await this.ctx.storage.sync();
      }
      return this.size();
    }
  };

/** The baseline: a key-value store written directly on SQLite. */
export class Plain extends measured(DurableObject, (object) => object) {
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT)");
  }
  get(key) {
    return this.sql.exec("SELECT value FROM kv WHERE key = ?", key).toArray()[0]?.value ?? null;
  }
  set(key, value) {
    this.sql.exec("INSERT INTO kv VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value", key, value);
  }
}

export class InMemory extends measured(CacheletObject, (object) => object.db.asyncClient()) {
  memoryLimit = "32mb";
  config = { "maxmemory-policy": "allkeys-lru" };
}

export class Stored extends InMemory {
  config = { maxstorage: "5gb", "maxmemory-policy": "allkeys-lru" };
}

// Overriding alarm() in a subclass would add the row that holds the application's own alarm.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = function (...args) {
  counts.alarms++;
  return alarm.apply(this, args);
};

function clientOf(env, { kind, name }) {
  const namespace = isMetered ? countingCalls(env[kind]) : env[kind];
  return kind === "Plain" ? namespace.getByName(name) : cacheletClient(namespace, name);
}

const actions = {
  info: (env, target) => stubOf(env, target).call("INFO"),
  overwrite: (env, target, { first, end }) => stubOf(env, target).overwrite(first, end, target.keys),

  start: (env, target) => clientOf(env, target).get("absent"),

  /** Sends GETs in sequence, for the steps from `first` to `end` among the first `keys` keys. */
  async get(env, target, { first, end, keys = target.keys, intervalMs }) {
    const [client, start] = [clientOf(env, target), Date.now()];
    for (let step = first; step < end; step++) {
      const value = await client.get(keyOf(keys && scattered(step, keys)));
      if ((value?.length === VALUE_BYTES) !== keys > 0) throw new Error(`GET returned ${value?.length} characters`);
      if (intervalMs) await sleep(start + (step - first + 1) * intervalMs - Date.now());
    }
  },

  async set(env, target, { first, end }) {
    const client = clientOf(env, target);
    for (let step = first; step < end; step++) await client.set(keyOf(scattered(step, target.keys)), nextValue());
  },

  /** Loads every key and no value. */
  async scan(env, target) {
    let found = 0;
    for await (const _ of clientOf(env, target).scanIterator({ count: 1_000 })) found++;
    if (found < target.keys) throw new Error(`SCAN returned ${found} keys`);
  },
};

export default workerOf(actions);
