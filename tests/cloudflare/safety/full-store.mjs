// Runs in workerd: the scenarios of object-safety.test.mjs in which SQLite is full.
import { cluster } from "cachelet/durable-object";
import { check, range, same } from "../../contract/registry.mjs";
import { sleep, until } from "../../support/wait.mjs";
import { docs, isAcknowledged, MB, Subject, text } from "./subject.mjs";

export const untilIdle = (object) =>
  until("nothing is scheduled", () => object.inside((db) => db.instance.door.nextTick() < 0));

export const FULL_STORE_SCENARIOS = {
  async fullStore(env, capacity, config) {
    const object = config ? new Subject(env.Cache, docs(config), capacity) : new Subject(env.Next, {}, capacity);
    await object.signIn();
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
    await object.createOwnTable();
    await object.fill("session:", 500, 100, { px: 1500 });
    let count = 0;
    const add = (db) => range(10).forEach((at) => db.hset(`hash:${count + at}`, "field", text(count + at, bytes)));
    while (await fits(add)) count += 10;
    await object.takeFreeSpace();
    await sleep(1500);
    await object.restart();
    const { starts } = object;
    const read = (db, at) => check(db.hget(`hash:${at}`, "field") === text(at, bytes), `hash ${at} is intact`);
    await object.each(count, read);
    check((await object.client.dbsize()) < count + 10, "the sessions have expired");
    await untilIdle(object);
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

  /** 15 MB of pages in a store of 20 MB, which has no space for a second copy. */
  async lowerMemoryInFullStore(env, memoryLimit, config) {
    const object = new Subject(env.Cache, {}, 20 * MB);
    await object.fill("page:", 300, 50_000);
    await object.fill("session:", 1000, 100);
    // The free space would otherwise depend on how far a checkpoint has got.
    await untilIdle(object);
    await object.signIn();
    for (const round of range(2)) {
      await object.restart({ ...docs(config), memoryLimit });
      same(await object.count("page:", 300, 50_000), 300, "the pages");
      same(await object.count("session:", 1000, 100), 1000, "the sessions");
      same(await object.client.incr("rounds"), round + 1, "the counter");
      await object.client.durable();
    }
    same(object.starts, 3, "the number of starts");
  },

  async overwriteInTightStore(env) {
    const object = new Subject(env.Cache, {}, 8 * MB);
    await object.each(1000, (db, index) => db.set(`page:${index % 120}`, text(index % 120, 50_000)), 5);
    same(object.starts, 1, "the number of starts");
    await object.restart();
    same(await object.count("page:", 120, 50_000), 120, "the pages");
  },

  async writeAfterFailedSave(env) {
    const object = new Subject(env.Cache, {}, 6 * MB);
    await object.createOwnTable();
    await object.fill("key:", 5000, 500);
    await object.client.call("SAVE");
    // The objects that this snapshot replaces would otherwise provide the space for the next.
    await untilIdle(object);
    await object.fill("new:", 100, 500);
    await object.takeFreeSpace();
    same(await isAcknowledged(object.client.call("SAVE"), /ERR/), false, "SAVE");
    await object.inside((db, { sql }) => void sql.exec("DELETE FROM own"));
    same(await object.client.del("key:0"), 1, "DEL");
  },

  async deleteFromFullStore(env, bytes, batch) {
    const object = new Subject(env.Cache, {}, 4 * MB);
    let count = 0;
    for (const size of [10 * batch, batch, 1]) {
      const add = (db) => range(size).forEach((at) => db.set(`key:${count + at}`, text(count + at, bytes)));
      while (await isAcknowledged(object.inside(add), /is full/)) count += size;
    }
    for (let at = 0; await isAcknowledged(object.client.set(`tiny:${at}`, text(at, 100)), /is full/);) at++;
    for (const round of range(20)) await object.client.del(...range(batch).map((at) => `key:${round * batch + at}`));
    await object.restart();
    same(await object.count("key:", count, bytes), count - 20 * batch, "the keys");
  },

  async lowerMaxmemoryWithoutSpace(env) {
    const object = new Subject(env.Cache, {}, 26 * MB);
    await object.createOwnTable();
    await object.fill("page:", 2000, 10_000);
    await object.takeFreeSpace();
    await object.restart({ ...docs({ maxmemory: "4mb", "maxmemory-policy": "allkeys-lru" }), memoryLimit: "64mb" });
    await object.count("page:", 2000, 10_000);
    await object.restart();
    return (await object.count("page:", 2000, 10_000)) / 2000;
  },

  async lowerMemoryTooFar(env) {
    const object = new Subject(env.Cache, {}, 20 * MB);
    await object.fill("page:", 300, 50_000);
    await object.restart({ ...docs(), memoryLimit: "8mb" });
    const reason = /Set memoryLimit to .*Nothing was changed. The storage is full/;
    same(await isAcknowledged(object.fill("page:", 1, 10), reason), false, "the start");
    await object.restart({});
    same(await object.count("page:", 300, 50_000), 300, "the pages");
  },

  /** A write that changes nothing marks its value as one that the log may read. */
  async evictValuesReadByLog(env, config) {
    const object = new Subject(env.Cache, docs({ "maxmemory-policy": "allkeys-lru", ...config }), 16 * MB);
    await object.fill("session:", 10_000, 100);
    const write = (db, index) => {
      db.set(`page:${index}`, text(index, 100_000));
      db.setrange(`page:${index}`, 0, "");
    };
    await object.each(400, write, 1);
    await object.client.durable();
    same(object.starts, 1, "the number of starts");
    await object.restart();
    same(await object.count("session:", 10_000, 100), 10_000, "the sessions");
    return (100_000 * (await object.count("page:", 400, 100_000))) / (16 * MB);
  },

  async deleteValueReadByLog(env) {
    const object = new Subject(env.Cache, docs({ "maxmemory-policy": "noeviction" }), 8 * MB);
    await object.createOwnTable();
    await object.fill("session:", 10_000, 100);
    await object.fill("page:", 40, 100_000);
    await object.inside((db) => db.setrange("page:0", 0, ""));
    await object.takeFreeSpace();
    await object.client.del("page:0");
    await object.fill("new:", 1, 80_000);
    await object.restart();
    same([await object.count("page:", 40, 100_000), await object.count("new:", 1, 80_000)], [39, 1], "the pages");
  },

  /** Reads evict keys for a lower `maxmemory`, and the store has no space to log that. */
  async deleteAfterPostponedEviction(env) {
    const object = new Subject(env.Cache, {}, 8 * MB);
    await object.createOwnTable();
    await object.fill("session:", 20_000, 100);
    await object.takeFreeSpace();
    await object.restart({ config: { maxmemory: "1mb", "maxmemory-policy": "allkeys-lru" } });
    check((await object.count("session:", 20_000, 100)) < 15_000, "sessions were evicted");
    const names = range(20_000).map((index) => `session:${index}`);
    const evicted = await object.inside((db) => names.filter((name) => !db.exists(name)));
    const isDeleted = await isAcknowledged(object.client.del(...evicted), /is full/);
    await object.restart({});
    same((await object.client.exists(...evicted)) === 0, isDeleted, "whether the keys are gone");
  },

  /** The only stored value frees too little for the log of the expired keys. */
  async expireBesideOneValue(env) {
    const object = new Subject(env.Docs, {}, 4 * MB);
    await object.createOwnTable();
    await object.fill("page:", 1, 1100);
    await object.fill("key:", 5000, 20);
    await object.fill("session:", 5000, 20, { pxat: Date.now() + 1500 });
    await object.takeFreeSpace();
    await object.restart();
    await sleep(1500);
    same([await object.count("session:", 5000, 20), await object.count("key:", 5000, 20)], [0, 5000], "the keys");
  },
};
