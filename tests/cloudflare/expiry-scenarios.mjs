// Runs in workerd: objects whose keys expire while nobody calls. See object-expiry.test.mjs.
import { cacheletClient, cluster } from "cachelet/durable-object";
import { until } from "../support/wait.mjs";
import { DAY_MS, handlerFor, idle, Metered, ownMeters, settle, takeUsage } from "./metered-object.mjs";

const MINUTE_MS = 60_000;

export class Plain extends Metered {
  /** Writes up to `count` keys, and stops at the first OOM. Returns the number written. */
  fill(prefix, count, bytes, ttlMs) {
    const value = "x".repeat(bytes);
    for (let at = 0; at < count; at++) {
      try {
        this.db.set(`${prefix}:${at}`, value, ttlMs ? { px: ttlMs } : {});
      } catch (error) {
        if (error.code === "OOM") return at;
        throw error;
      }
    }
    return count;
  }

  /** Unlike INFO and `stats()`, this does not remove expired keys. */
  expired() {
    return this.db.instance.door.figures().expired;
  }

  countKeys() {
    return [this.db.instance.stats().keys, this.db.dbsize()];
  }
}

/** Leaves room in the isolate for the very large strings that `fill()` creates. */
export class Small extends Plain {
  memoryLimit = "32mb";
}

export class Lru extends Plain {
  config = { "maxmemory-policy": "allkeys-lru" };
}

export class Unbounded extends Plain {
  memoryLimit = "16mb";
  config = { maxmemory: 0 };
}

export class Eager extends Plain {
  cacheletLoadOnDemand = false;
}

export class Replica extends Metered {
  cacheletReplicaOf = this.env.MASTER;
}

async function restart(stub) {
  await settle();
  await stub.restart().catch(() => {});
  globalThis.timers.clear();
}

export default handlerFor({
  /** 100 keys expire 100 ms apart, among `others` that do not. */
  async quiet(env, name, binding, others) {
    const stub = () => env[binding].getByName(name);
    await stub().fill("other", others, 200);
    const db = cacheletClient(env[binding], name);
    await Promise.all(Array.from({ length: 100 }, (_, at) => db.set(`key:${at}`, "x", { px: MINUTE_MS + 100 * at })));
    await db.save();
    await idle(env, MINUTE_MS / 2);
    await restart(stub());
    takeUsage();
    await idle(env, 33 * MINUTE_MS);
    const { rows, alarms } = takeUsage();
    const timers = await settle();
    await restart(stub());
    // If the removal had not been stored, DBSIZE would have to write it.
    const size = await db.dbsize();
    await idle(env, DAY_MS);
    return { rows, alarms, timers, size, later: takeUsage() };
  },

  /** Fills an object with keys that then expire, and writes again before their sweep. */
  async full(env, name, binding, { count, bytes, nextBytes, wakes }) {
    const stub = () => env[binding].getByName(name);
    const first = await stub().fill("old", count, bytes, 10 * MINUTE_MS);
    await settle();
    await idle(env, 11 * MINUTE_MS);
    if (wakes) await restart(stub());
    const wanted = Math.ceil((0.4 * first * bytes) / nextBytes);
    // One call leaves no time for background work.
    await stub().fill("new", wanted, nextBytes);
    await restart(stub());
    return { wanted, size: await stub().call("DBSIZE") };
  },

  async counted(env, name, binding, wakes) {
    const stub = () => env[binding].getByName(name);
    await stub().fill("kept", 3_000, 200);
    await stub().fill("expiring", 3_000, 200, MINUTE_MS);
    await settle();
    await idle(env, 2 * MINUTE_MS);
    if (wakes) await restart(stub());
    return stub().countKeys();
  },

  async unreadable(env, name) {
    const db = cluster(env.Plain, { name, shards: 2, locationHint: "weur", readFrom: "apac", maxStale: DAY_MS });
    await db.mset({ kept: "x" });
    await Promise.all([db.set("key", "x", { px: MINUTE_MS }), db.hset("hash", { a: 1, b: 2 })]);
    await db.call("HPEXPIRE", "hash", MINUTE_MS, "FIELDS", 1, "a");
    const reader = cluster(env.Plain, { name, shards: 2, locationHint: "weur", readFrom: "apac", maxStale: DAY_MS });
    await Promise.all([reader.get("key"), reader.hgetall("hash")]);
    await scheduler.wait(200);
    await idle(env, 2 * MINUTE_MS);
    const read = async (client) => [await client.get("key"), await client.hgetall("hash"), await client.hlen("hash")];
    const plain = cluster(env.Plain, { name, shards: 2 });
    const hlen = await plain.hlen("hash");
    return [hlen, await read(reader), await plain.dbsize(), (await plain.keys("*")).sort(), await read(plain)];
  },

  /** Returns the reply to each command, on a hash of its own whose many fields have all expired. */
  async deadHashes(env, name, binding, commands) {
    const db = cacheletClient(env[binding], name);
    const fields = Array.from({ length: 3_000 }, (_, at) => `field:${at}`);
    for (const [, key] of commands) {
      await db.hset(key, Object.fromEntries(fields.map((field) => [field, "x"])));
      await db.call("HPEXPIRE", key, MINUTE_MS, "FIELDS", fields.length, ...fields);
    }
    await idle(env, 2 * MINUTE_MS);
    await restart(env[binding].getByName(name));
    return Promise.all(commands.map((command) => db.call(...command)));
  },

  async busy(env, name) {
    const stub = env.Plain.getByName(name);
    await stub.fill("old", 100, 10, MINUTE_MS);
    await idle(env, 2 * MINUTE_MS);
    const before = await stub.expired();
    const db = cacheletClient(env.Plain, name);
    await Promise.all(Array.from({ length: 300 }, () => db.get("other")));
    await until("the sweep", async () => (await stub.expired()) === 100);
    return before;
  },

  /** Returns how long after a key's deadline the alarm is set. */
  async alarmDelay(env, name) {
    const deadline = Date.now() + MINUTE_MS;
    await env.Plain.getByName(name).call("SET", "key", "x", "PXAT", deadline);
    await settle();
    return ownMeters()[0].alarmAt - deadline;
  },

  call: (env, name, ...command) => env.Plain.getByName(name).call(...command),

  async polls(env, name) {
    await env.Replica.getByName(name).call("GET", "key");
    await settle();
    await idle(env, MINUTE_MS / 2);
    takeUsage();
    await idle(env, MINUTE_MS);
    return { ...takeUsage(), timers: await settle() };
  },
});
