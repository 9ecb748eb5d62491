// Runs in workerd: the scenarios of object-safety.test.mjs.
import { isolate } from "../../../dist/storage/internal/space-limit.js";
import { takeCounts } from "../../bench/cloudflare/meter.mjs";
import { check, range, same } from "../../contract/registry.mjs";
import { sleep, until } from "../../support/wait.mjs";
import { FULL_STORE_SCENARIOS, untilIdle } from "./full-store.mjs";
import { SPACE_CHECK_SCENARIOS } from "./space-check.mjs";
import { below, createClasses, docs, isAcknowledged, MB, rollBack, Subject, subject, text } from "./subject.mjs";

const ENTRY_BYTES = 100_000;

const addEntry = (db, stream, bytes) => void db.call("XADD", `stream:${stream}`, "*", "field", text(stream, bytes));

const SCENARIOS = {
  async readsInRollbacks(env, method) {
    const object = new Subject(env.Cache, docs({ maxmemory: "2mb" }));
    await object.signIn();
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
      const object = new Subject(hasMaxstorage ? env.Docs : env.Cache, {});
      await object.signIn();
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

  async restartWithoutOnRollback(env, method, config) {
    const object = new Subject(env.Plain, { config: { appendfsync: "always", ...config } });
    await object.inside((db) => (db.set("session", "ada"), db.durable()));
    const rollbacks = {
      transaction: (db, storage) =>
        storage.transaction(async (transaction) => {
          db.del("session");
          await db.durable();
          transaction.rollback();
        }),
      transactionSync: (db, storage) =>
        rollBack(storage, method, () => {
          db.del("session");
          range(100).forEach((index) => db.set("page", text(index, 100_000)));
        }),
    };
    const succeeds = (work) => isAcknowledged(object.inside(work), /rolled back/);
    const read = (db) => db.get("session");
    if (await succeeds(rollbacks[method])) same(await succeeds(read), false, "the read that finds the rollback");
    same([await object.inside(read), object.starts], ["ada", 2], "the value and the number of starts");
    same(await object.inside((db) => db.del("session")), 1, "the repeated DEL");
    const tables = (db, { sql }) => sql.exec("SELECT name FROM sqlite_master WHERE name LIKE 'cachelet%'").toArray();
    same(await object.inside(tables), [{ name: "cachelet" }], "the tables");
  },

  async nestedRollbacks(env) {
    const object = new Subject(env.Docs, {});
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
    const object = new Subject(env.Docs, {});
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
    await object.signIn();
    await object.each(50_000, (db, index) => db.set(`session:${index}`, text(index, 100), { ex: 5000 }), 2000);
    const pages = Math.floor((20 * MB) / 100_000);
    await object.fill("page:", pages + 1, 100_000, { ex: 9000 });
    if (isRestarted) await object.restart().then(() => object.fill("session:", 1, 100));
    same(await object.count("page:", pages + 1, 100_000), pages, "the pages");
    same(await object.count("session:", 50_000, 100), 50_000, "the sessions");
  },

  async lowerMemory(env, isOneDeploy) {
    const object = new Subject(env.Cache, {});
    await object.signIn();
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
    const object = new Subject(env.Docs, {});
    await object.signIn();
    const fields = range(5000).flatMap((index) => [`player:${index}`, index]);
    await object.each(150, (db, index) => db.call("HSET", `board:${index}`, ...fields), 1);
    await object.fill("page:", 5000, pageBytes);
    await sleep(2000);
    const before = await object.bytesPerWake("page:");
    const scores = range(150).fill(0);
    const increment = (db, index) => same(db.hincrby(`board:${index}`, "player:0", 1), ++scores[index], "the score");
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
    // An object hibernates only after its pending checkpoint.
    await untilIdle(object);
    return object.bytesPerWake("key:");
  },

  async appendToLargeStreams(env) {
    const object = new Subject(env.Docs, {});
    await object.signIn();
    await object.fill("page:", 300, 20_000);
    let length = 800;
    for (const stream of range(4)) await object.each(length, (db) => addEntry(db, stream, 10_000), 50);
    for (const rounds of [3, 1]) {
      for (const turn of range(4 * rounds)) {
        await object.inside((db) => addEntry(db, turn % 4, 12));
        await sleep(1000);
      }
      length += rounds;
      same(await object.count("page:", 300, 20_000), 300, "the pages");
      await object.restart();
      await object.each(4, (db, stream) => same(db.xlen(`stream:${stream}`), length, "a stream's length"), 1);
    }
  },

  async outgrowMemory(env) {
    const object = new Subject(env.Docs, {});
    await object.signIn();
    await object.fill("page:", 1000, 20_000);
    const refusal = /OOM value too large to move to storage.*(?:maxmemory|memoryLimit)/;
    let length = 0;
    const append = () => object.inside((db) => void db.hset("hash", length, text(0, ENTRY_BYTES)));
    for (const when of ["before the restart", "after the restart"]) {
      while (length * ENTRY_BYTES < 20 * MB && (await isAcknowledged(append(), refusal))) length++;
      same(await object.count("page:", 1000, 20_000), 1000, `the pages ${when}`);
      same(await object.client.hlen("hash"), length, `the hash's length ${when}`);
      check(length * ENTRY_BYTES > 12 * MB && length * ENTRY_BYTES < 16 * MB, `${length} fields ${when}`);
      await object.restart();
    }
    await object.client.hdel("hash", ...range(length - 10).map(String));
    await append();
  },

  async outgrowMemoryInParts(env) {
    const object = new Subject(env.Docs, {});
    await object.signIn();
    await object.fill("page:", 1000, 20_000);
    const length = Math.ceil((40 * MB) / ENTRY_BYTES);
    await object.each(length, (db) => addEntry(db, 0, ENTRY_BYTES), 5);
    await object.restart();
    same(await object.count("page:", 1000, 20_000), 1000, "the pages");
    same(await object.client.xlen("stream:0"), length, "the stream's length");
  },

  ...FULL_STORE_SCENARIOS,
  ...SPACE_CHECK_SCENARIOS,
};

const handler = {
  async fetch(request, env) {
    const [name, ...args] = await request.json();
    // Unlike the objects of an account, the scenarios have different limits.
    isolate.limit = undefined;
    const result = await SCENARIOS[name](env, ...args);
    if (subject.cookie) await subject.checkSignedIn();
    // Its background work would count in the next scenario.
    await subject.restart();
    return Response.json(result ?? null);
  },
};

export const createWorker = (...examples) => ({ handler, ...createClasses(...examples) });
