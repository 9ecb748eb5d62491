// Runs in workerd: the scenarios of object-safety.test.mjs.
import { cacheletClient, CacheletObject, cluster, NextCacheObject } from "cachelet/durable-object";
import { meterStorage, takeCounts } from "../bench/cloudflare/meter.mjs";
import { check, range, same } from "../contract/registry.mjs";
import { sleep, until } from "../support/wait.mjs";

const MB = 1 << 20;
const SQLITE_PAGE_BYTES = 4096;

/** The fields of the class in docs/maxstorage.md. */
const docs = (config) => ({
  memoryLimit: "32mb",
  config: { maxstorage: "5gb", "maxmemory-policy": "allkeys-auto", ...config },
});

/** The object of the running scenario. It shares the Worker's isolate, so a scenario can change its class and run code in it. */
let subject;

const testable = (Base) =>
  class extends Base {
    constructor(ctx, env) {
      meterStorage(ctx.storage);
      if (subject.capacity) ctx.storage.sql.setMaxPageCountForTest(subject.capacity / SQLITE_PAGE_BYTES);
      super(ctx, env);
      Object.assign(this, subject.fields);
      subject.starts++;
    }

    run() {
      return subject.work(this.db, this.ctx.storage, this.ctx);
    }
  };

export const Cache = testable(CacheletObject);
export const Next = testable(NextCacheObject);

class Subject {
  starts = 0;
  name = crypto.randomUUID();

  constructor(namespace, fields, capacity) {
    subject = Object.assign(this, { namespace, fields, capacity });
  }

  get client() {
    return cacheletClient(this.namespace, this.name);
  }

  inside(work) {
    this.work = work;
    return this.namespace.getByName(this.name).run();
  }

  async restart(fields = this.fields) {
    await this.inside((db, storage, ctx) => ctx.abort("restart")).catch(() => {});
    this.fields = fields;
  }

  /** Calls `work` for each index, in requests of `batch` calls. */
  async each(count, work, batch = 100) {
    for (let first = 0; first < count; first += batch)
      await this.inside((db) => range(Math.min(batch, count - first)).forEach((at) => work(db, first + at)));
  }

  fill(prefix, count, bytes, options = {}) {
    return this.each(count, (db, index) => db.set(prefix + index, text(index, bytes), options));
  }

  /** The number of these keys that exist. Each must be intact. */
  async count(prefix, count, bytes) {
    let found = 0;
    await this.each(count, (db, index) => {
      const value = db.get(prefix + index);
      check(value === null || value === text(index, bytes), `${prefix}${index} is intact`);
      found += Number(value !== null);
    });
    return found;
  }

  /** The mean bytes that a wake-up reads in order to get one of the first keys. */
  async bytesPerWake(prefix, wakes = 10) {
    let bytes = 0;
    for (const index of range(wakes)) {
      await this.restart();
      takeCounts();
      await this.inside((db) => void db.get(prefix + index));
      bytes += takeCounts().bytesRead;
    }
    return Math.round(bytes / wakes);
  }
}

let state = 1;
const below = (limit) => (state = (state * 48_271) % 0x7fffffff) % limit;
const NOISE = range(1 << 18)
  .map(() => String.fromCharCode(48 + below(75)))
  .join("");
const text = (index, bytes) => `${index}:`.padEnd(bytes, NOISE.slice((index * 7919) % 100_000));

const UNDO = new Error("undo");

/** Runs `work` in a transaction of this method, which then throws. */
async function rollBack(storage, method, work) {
  const fail = () => {
    work();
    throw UNDO;
  };
  try {
    await storage[method](method === "transaction" ? async () => fail() : fail);
  } catch (error) {
    if (error.message !== UNDO.message) throw error;
  }
}

/** Resolves to whether a request was acknowledged. It may fail only because of a restart with this reason. */
const isAcknowledged = (request, reason) =>
  request.then(
    () => true,
    (error) => (check(reason.test(error.message), error.message), false),
  );

const SCENARIOS = {
  async readsInRollbacks(env, method) {
    const object = new Subject(env.Cache, docs({ maxmemory: "2mb" }));
    await object.fill("page:", 100, 20_000);
    for (const round of range(80)) {
      const write = (db) => range(20).forEach((at) => db.hset(`hash:${20 * round + at}`, "field", text(at, 2000)));
      if (!(await isAcknowledged(object.inside(write), /rolled back/))) await object.inside(write);
      const read = (db, storage) => rollBack(storage, method, () => db.get(`page:${round}`));
      await isAcknowledged(object.inside(read), /rolled back/);
    }
    if (method === "transactionSync") same(object.starts, 1, "the number of starts");
    await object.restart();
    await object.each(1600, (db, at) => check(db.hget(`hash:${at}`, "field") === text(at % 20, 2000), `hash ${at}`));
    same(await object.count("page:", 100, 20_000), 100, "the pages");
  },

  async writesInRollbacks(env, method, hasMaxstorage) {
    for (const bytes of [10, 5000, 200_000, 1_500_000]) {
      const object = new Subject(env.Cache, hasMaxstorage ? docs() : {});
      await object.client.set("key", text(0, bytes));
      const request = object.inside((db, storage) => {
        db.set("earlier", text(2, 3000));
        return rollBack(storage, method, () => db.set("key", text(1, bytes)));
      });
      const hasSucceeded = await isAcknowledged(request, /rolled back/);
      await object.restart();
      const [value, earlier] = await object.client.mget("key", "earlier");
      const allowed = method === "transactionSync" ? [1] : [0, 1];
      check(allowed.map((index) => text(index, bytes)).includes(value), `the value of ${bytes} bytes is intact`);
      check(!hasSucceeded || earlier === text(2, 3000), "the write before the transaction is stored");
    }
  },

  async retryAfterRollback(env) {
    const object = new Subject(env.Cache, {});
    await object.client.set("session", "ada");
    await object.inside((db, storage) =>
      storage.transaction(async (transaction) => {
        db.del("session");
        await db.durable();
        transaction.rollback();
      }),
    );
    await until("the deletion", () => isAcknowledged(object.client.del("session"), /rolled back/));
    await object.restart();
    same(await object.client.get("session"), null, "the session");
  },

  /** The client is not read from `this.db` again, as in a class that opens the database by itself. */
  async retryWithSameClient(env) {
    const object = new Subject(env.Cache, {});
    await object.client.set("session", "ada");
    const request = object.inside(async (db, storage) => {
      await storage.transaction(async (transaction) => {
        db.del("session");
        await db.durable();
        transaction.rollback();
      });
      db.del("session");
    });
    same(await isAcknowledged(request, /rolled back/), false, "the acknowledgement");
    same(await object.client.get("session"), "ada", "the session");
  },

  async shrinkIntoFullStore(env) {
    const { name } = new Subject(env.Cache, docs({ maxmemory: "3mb", "maxmemory-policy": "noeviction" }), 6 * MB);
    const db = cluster(env.Cache, { name, shards: 2 });
    for (const index of range(150)) await db.set(`page:${index}`, text(index, 50_000));
    await db.reshard(1);
    const { shards, failure } = await until(
      () =>
        db.status().then(
          (status) => !status.isBusy && status,
          () => false,
        ),
      { intervalMs: 200 },
    );
    same([shards.length, /storage is full/.test(failure?.reason)], [2, true], "the result");
    for (const index of range(150)) check((await db.get(`page:${index}`)) === text(index, 50_000), `page ${index}`);
  },

  async nestedRollbacks(env) {
    const object = new Subject(env.Cache, docs());
    await object.inside((db, storage) =>
      rollBack(storage, "transactionSync", () => {
        storage.kv.put("own", 1);
        db.set("page:0", text(0, 5000));
        void rollBack(storage, "transactionSync", () => db.set("page:1", text(1, 5000)));
        storage.transactionSync(() => db.set("page:2", text(2, 5000)));
      }),
    );
    await object.restart();
    same(await object.count("page:", 3, 5000), 3, "the pages");
    check(await object.inside((db, storage) => !storage.kv.get("own")), "the application's row is rolled back");
  },

  async largeRollback(env) {
    const object = new Subject(env.Cache, docs());
    await object.fill("page:", 100, 100_000);
    const overwrite = (db) => range(100).forEach((index) => db.set(`page:${index}`, text(1000, 100_000)));
    const request = object.inside((db, storage) => rollBack(storage, "transactionSync", () => overwrite(db)));
    same(await isAcknowledged(request, /rolled back/), false, "the acknowledgement");
    same(await object.count("page:", 100, 100_000), 100, "the pages");
  },

  async settingsInRollbacks(env, method) {
    const object = new Subject(env.Cache, {});
    await object.inside((db, storage) => rollBack(storage, method, () => db.call("CONFIG", "SET", "maxstorage", 1e9)));
    await object.restart();
    same(await object.client.call("CONFIG", "GET", "maxstorage"), { maxstorage: "1000000000" }, "the setting");
  },

  async alarmInRollback(env) {
    const object = new Subject(env.Cache, {});
    await object.inside((db, storage) => rollBack(storage, "transactionSync", () => db.set("key", 1, { ex: 5000 })));
    await until("the alarm", () => object.inside((db, storage) => storage.getAlarm()));
  },

  async evictPages(env, policy, isRestarted) {
    const object = new Subject(env.Cache, docs({ maxstorage: "20mb", "maxmemory-policy": policy }));
    await object.each(50_000, (db, index) => db.set(`session:${index}`, text(index, 100), { ex: 5000 }), 2000);
    const pages = Math.floor((20 * MB) / 100_000);
    await object.fill("page:", pages + 1, 100_000, { ex: 9000 });
    if (isRestarted) await object.restart().then(() => object.fill("session:", 1, 100));
    same(await object.count("page:", pages + 1, 100_000), pages, "the pages");
    same(await object.client.dbsize(), 50_000 + pages, "the keys");
  },

  async lowerMemory(env, isOneDeploy) {
    const object = new Subject(env.Cache, {});
    await object.fill("page:", 350, 100_000);
    await object.fill("session:", 5000, 100);
    if (!isOneDeploy) await object.restart({ config: docs().config });
    for (const fields of [docs(), docs()]) {
      await object.restart(fields);
      same(await object.count("page:", 350, 100_000), 350, "the pages");
      same(await object.count("session:", 5000, 100), 5000, "the sessions");
    }
  },

  async wakeAfterUpdates(env, pageBytes) {
    const object = new Subject(env.Cache, docs());
    const members = range(5000).flatMap((index) => [index, `player:${index}`]);
    await object.each(150, (db, index) => db.call("ZADD", `board:${index}`, ...members), 1);
    await object.fill("page:", 5000, pageBytes);
    await sleep(2000);
    const before = await object.bytesPerWake("page:");
    const scores = range(150).fill(0);
    const increment = (db, index) => same(db.zincrby(`board:${index}`, 1, "player:0"), ++scores[index], "the score");
    takeCounts();
    await object.each(250, (db) => increment(db, below(150)), 1);
    const { rowsWritten, bytesWritten } = takeCounts();
    const after = await object.bytesPerWake("page:");
    await object.each(150, increment);
    return { before, after, rowsWritten, bytesWritten };
  },

  async wakeWithSmallValues(env, policy) {
    const object = new Subject(env.Cache, docs({ "maxmemory-policy": policy }));
    await isAcknowledged(object.fill("key:", 26_000, 700), /OOM/);
    return object.bytesPerWake("key:");
  },

  async fullStore(env, capacity, config) {
    const object = config ? new Subject(env.Cache, docs(config), capacity) : new Subject(env.Next, {}, capacity);
    const pages = Math.ceil((1.3 * capacity) / 100_000);
    await object.fill("session:", 2000, 100, { ex: 5000 });
    await object.fill("page:", pages, 100_000, { ex: 9000 });
    await object.each(1500, (db, index) => db.hset(`hash:${index}`, "field", text(index, 2000)));
    for (const index of range(6)) {
      await object.client.set(`new:${index}`, text(index, 100_000), { ex: 9000 });
      check((await object.client.get(`new:${index}`)) === text(index, 100_000), "a new page is stored");
    }
    await object.client.durable();
    same(object.starts, 1, "the number of starts");
    await object.restart();
    same(await object.count("session:", 2000, 100), 2000, "the sessions");
    return (100_000 * (await object.count("page:", pages, 100_000))) / capacity;
  },

  async readsInFullStore(env, hasMaxstorage, bytes) {
    const fields = hasMaxstorage ? docs({ maxmemory: "2mb", "maxmemory-policy": "noeviction" }) : {};
    const object = new Subject(env.Cache, fields, 8 * MB);
    const fits = (work) => isAcknowledged(object.inside(work), /is full|OOM/);
    await object.inside((db, { sql }) => void sql.exec("CREATE TABLE own (bytes)"));
    await object.fill("session:", 500, 100, { px: 1500 });
    let count = 0;
    const add = (db) => range(10).forEach((at) => db.hset(`hash:${count + at}`, "field", text(count + at, bytes)));
    while (await fits(add)) count += 10;
    for (let size = MB; size >= 1024; size /= 4)
      while (await fits((db, { sql }) => void sql.exec("INSERT INTO own SELECT zeroblob(?)", size)));
    await sleep(1500);
    await object.restart();
    const { starts } = object;
    const read = (db, at) => check(db.hget(`hash:${at}`, "field") === text(at, bytes), `hash ${at} is intact`);
    await object.each(count, read);
    check((await object.client.dbsize()) < count + 10, "the sessions have expired");
    await until("nothing is scheduled", () => object.inside((db) => db.instance.door.nextTick() < 0));
    same(object.starts, starts + 1, "the number of starts");
    if (!hasMaxstorage) return;
    await object.client.flushall();
    await until("a write fits", () => fits((db) => db.set("page", text(0, 500_000))), { intervalMs: 200 });
  },

  async fullStoreWithoutEviction(env) {
    const object = new Subject(env.Cache, docs({ "maxmemory-policy": "noeviction" }), 4 * MB);
    const store = (index) => object.inside((db) => db.set(`page:${index}`, text(index, 100_000)));
    let pages = 0;
    while (await isAcknowledged(store(pages), /storage is full/)) pages++;
    same(await object.count("page:", pages, 100_000), pages, "the acknowledged pages");
    same(await object.client.del("page:0", "page:1"), 2, "the deleted pages");
    await store(pages);
  },
};

export default {
  async fetch(request, env) {
    const [name, ...args] = await request.json();
    const result = await SCENARIOS[name](env, ...args);
    // Its background work would count in the next scenario.
    await subject.restart();
    return Response.json(result ?? null);
  },
};
