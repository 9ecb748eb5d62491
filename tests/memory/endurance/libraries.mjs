// @ts-check
// Workloads for cachelet/cache and BullMQ.
import assert from "node:assert/strict";
import { once } from "node:events";
import { setImmediate } from "node:timers/promises";
import { createCache } from "cachelet/cache";

const WRAP = { short: 2_000, long: 1_000_000, manualClock: true };

/** Compaction is paced by the database's clock, so a manual clock must keep moving. */
const pace = (/** @type {(ms: number) => void} */ advance, /** @type {number} */ index) =>
  index % 100 === 0 && advance(10);

/** @type {Record<string, import("./node.mjs").Workload>} */
export const libraries = {
  "wrap-tags": {
    ...WRAP,
    profiles: ["node", "worker"],
    start({ db, keys, advance }) {
      const cache = createCache(db, { ttl: "1h" });
      return async (index) => {
        pace(advance, index);
        const pass = Math.floor(index / keys);
        if (index % (5 * keys) === 0) await cache.deleteByTag("all");
        const value = await cache.wrap(`key:${index % keys}`, () => 1000 + pass, {
          tags: ["all", `group:${index % 10}`],
        });
        assert.equal(value, 1000 + pass - (pass % 5));
        assert.equal(cache.stats.errors, 0);
      };
    },
  },
  "wrap-stale": {
    ...WRAP,
    start({ db, keys, advance }) {
      /** @type {Promise<unknown> | undefined} */
      let reload;
      const cache = createCache(db, { ttl: "1m", stale: "1h", waitUntil: (load) => (reload = load) });
      return async (index) => {
        const pass = Math.floor(index / keys);
        pace(advance, index);
        if (index % (5 * keys) === 0) advance(61_000);
        const loadedIn = Math.max(pass - (pass % 5 || 5), 0);
        assert.equal(await cache.wrap(`key:${index % keys}`, () => 1000 + pass), 1000 + loadedIn);
        await reload;
        assert.equal(cache.stats.errors, 0);
      };
    },
  },
  "wrap-failing": {
    ...WRAP,
    start({ db, keys, advance }) {
      const cache = createCache(db, { ttl: "1m" });
      const failure = new Error("the origin is down");
      const load = async () => {
        // Node itself retains promises that reject before they have a handler, until the event loop turns.
        await Promise.resolve();
        throw failure;
      };
      return async (index) => {
        pace(advance, index);
        const call = () => cache.wrap(`key:${index % keys}`, load).catch((error) => error);
        for (const result of await Promise.all([call(), call()])) assert.equal(result, failure);
        assert.equal(cache.stats.loads, index + 1);
      };
    },
  },
  bullmq: {
    short: 400,
    long: 100_000,
    async start({ db, keys, defer }) {
      const [{ Queue, Worker }, { connectionTo }] = await Promise.all([import("bullmq"), import("cachelet/ioredis")]);
      const connection = connectionTo(db);
      // By default BullMQ retains every finished job.
      const defaultJobOptions = { attempts: 2, removeOnComplete: 10 };
      const queue = new Queue("jobs", { connection, defaultJobOptions });
      /** @param {import("bullmq").Job} job */
      const double = async ({ data, attemptsMade }) => {
        if (data.index % 10 === 0 && attemptsMade === 0) throw new Error("the first attempt fails");
        return 2 * data.index;
      };
      const worker = new Worker("jobs", double, { connection });
      defer(() => Promise.all([worker.close(), queue.close()]));
      return async (index) => {
        const [[, result]] = await Promise.all([once(worker, "completed"), queue.add("double", { index })]);
        assert.equal(result, 2 * index);
        // BullMQ trims its event stream approximately, so its size would differ between measurements.
        if ((index + 1) % (10 * keys) === 0) db.call("XTRIM", queue.keys.events, "MAXLEN", 0);
        await setImmediate();
      };
    },
  },
};
