// The Worker of the `sessions` benchmark. A request names one of `actions`, an object and the action's options.
import { DurableObject } from "cloudflare:workers";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { keySlot } from "../../../dist/client/scatter.js";
import { measurable, stubOf, workerOf } from "../maxstorage/measured.mjs";
import { hash, keyOf, SESSION_BYTES, SHARDS, ttlOf, valueOf } from "./data.mjs";

/** The writes that share a log record while an object is being filled. */
const WRITES_PER_TURN = 500;

let steps = 0;
let skippedMs = 0;

const realNow = Date.now;
Date.now = () => realNow() + skippedMs;

const shardOf = (key) => Math.floor((keySlot(key) * SHARDS) / 16_384);

const SEGMENTS = 1_024;
let fillOrder = [];

/** The indices of so many keys, by segment. Writing them in this order rewrites few pages, which saves minutes. */
export function bySegment(keys) {
  if (fillOrder.length !== keys) {
    const segments = Array.from({ length: SEGMENTS }, () => []);
    for (let index = 0; index < keys; index++) segments[keySlot(keyOf(index)) % SEGMENTS].push(index);
    fillOrder = Uint32Array.from(segments.flat());
  }
  return fillOrder;
}

const commands = {
  set: (client, key) => client.set(key, valueOf(++steps), { ex: ttlOf(steps) }),
  async get(client, key) {
    if ((await client.get(key))?.length !== SESSION_BYTES) throw new Error(`${key} is missing`);
  },
  async renew(client, key) {
    if (!(await client.expire(key, ttlOf(++steps)))) throw new Error(`${key} is missing`);
  },
  miss: (client) => client.get("absent"),
};

/** Sends a command for random keys among the first `keys`, one at a time. */
async function repeat(client, { command, times, keys }) {
  for (let done = 0; done < times; done++) await commands[command](client, keyOf(hash(++steps) % keys));
}

/** Adds the benchmark's methods to a class. */
const measured = (Base) =>
  class extends measurable(Base) {
    /**
     * Writes a range of keys in batches, or only those of one `shard`. With `sortedKeys`, it is a range of
     * {@link bySegment}. Returns the size of the database.
     */
    async fill(first, end, { shard, sortedKeys }) {
      for (let index = first; index < end; index++) {
        const key = keyOf(sortedKeys ? bySegment(sortedKeys)[index] : index);
        if (shard !== undefined && shardOf(key) !== shard) continue;
        commands.set(this.db ?? this, key);
        if (steps % WRITES_PER_TURN === 0) await scheduler.wait(1);
      }
      return this.size();
    }
    /** Stores each write separately, as with one request per write. */
    async repeat({ times, ...options }) {
      const client = this.db?.asyncClient() ?? this;
      for (let done = 0; done < times; done += 100) {
        await repeat(client, { ...options, times: 100 });
        await scheduler.wait(1);
      }
    }
  };

/** The baseline: a session store written directly on SQLite. */
export class Plain extends measured(DurableObject) {
  constructor(ctx, env) {
    super(ctx, env);
    this.sql = ctx.storage.sql;
    this.sql.exec("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT, expires INTEGER) WITHOUT ROWID");
    this.sql.exec("CREATE INDEX IF NOT EXISTS expiry ON kv (expires)");
  }
  get(key) {
    return this.sql.exec("SELECT value FROM kv WHERE key = ? AND expires > ?", key, Date.now()).toArray()[0]?.value;
  }
  set(key, value, { ex }) {
    this.sql.exec("INSERT OR REPLACE INTO kv VALUES (?, ?, ?)", key, value, Date.now() + 1_000 * ex);
  }
  expire(key, seconds) {
    this.sql.exec("UPDATE kv SET expires = ? WHERE key = ?", Date.now() + 1_000 * seconds, key);
    return true;
  }
  removeExpired() {
    this.sql.exec("DELETE FROM kv WHERE expires <= ?", Date.now());
  }
  keyCount() {
    return this.sql.exec("SELECT count(*) AS keys FROM kv").one().keys;
  }
}

export class Stored extends measured(CacheletObject) {
  memoryLimit = "32mb";
  config = { maxstorage: "5gb" };

  removeExpired() {
    return this.alarm();
  }
  keyCount() {
    return this.db.dbsize();
  }
}

export class Shard extends measured(CacheletObject) {
  config = { maxstorage: "5gb" };
}

const clusterOf = (env) => cluster(env.Shard, { name: "sessions", shards: SHARDS });

function clientOf(env, target) {
  if (target.kind === "Shard") return clusterOf(env);
  return target.kind === "Plain" ? stubOf(env, target) : cacheletClient(env[target.kind], target.name);
}

export const actions = {
  skip: (_env, _target, { ms }) => void (skippedMs = ms),
  liveBytes() {
    fillOrder = [];
    return globalThis.production.liveBytes();
  },
  status: (env) => clusterOf(env).status(),
  method: (env, target, [name, ...args]) => stubOf(env, target)[name](...args),
  repeat: (env, target, options) => repeat(clientOf(env, target), options),

  /** Writes a range of keys in one pipeline. */
  async pipeline(env, target, { first, end }) {
    const pipeline = clientOf(env, target).pipeline();
    for (let index = first; index < end; index++) commands.set(pipeline, keyOf(index));
    await pipeline.exec();
  },

  start: (env, target) => clientOf(env, target).get("absent"),
};

export default workerOf(actions);
