// @ts-check
// Runs one cache-aside workload on three engines that differ only in their eviction policy.

/** @import { Cachelet } from "cachelet" */
/**
 * @typedef {(options: { seed: [number, number], now: () => number, config: Record<string, string> }) => Cachelet} Open
 * @typedef {{ title: string, requests: string[], popular: string[] }} Phase
 * @typedef {{ hits: number, evicted: number, cached: boolean[] }} Outcome `cached` says which of the popular pages are
 *   in the cache at the end of the phase.
 */

/** The approximate number of pages that fit in the cache. */
export const CAPACITY = 50;
const PAGE_BYTES = 10_240;
const REQUEST_INTERVAL_MS = 100;

/**
 * @param {string} prefix
 * @param {number} count
 */
const pages = (prefix, count) => Array.from({ length: count }, (_, index) => `${prefix}:${index + 1}`);

/**
 * Picks pages in a fixed pseudorandom order.
 * @param {string[]} keys
 * @param {number} count
 */
function randomRequests(keys, count) {
  let state = 1;
  return Array.from({ length: count }, () => keys[(state = (state * 48_271) % 0x7fff_ffff) % keys.length]);
}

/** @returns {Phase[]} */
function workload() {
  const [hits, news] = [pages("hit", 20), pages("news", 40)];
  return [
    { title: "Users read 20 popular pages", requests: randomRequests(hits, 1000), popular: hits },
    { title: "A crawler reads 200 other pages once", requests: pages("page", 200), popular: hits },
    { title: "Users return to the popular pages", requests: randomRequests(hits, 40), popular: hits },
    { title: "40 new pages become popular instead", requests: randomRequests(news, 400), popular: news },
  ];
}

/**
 * @param {Open} open
 * @param {string} policy
 * @param {Phase[]} phases
 * @returns {Outcome[]}
 */
function run(open, policy, phases) {
  let now = Date.UTC(2026, 0, 1, 12);
  const db = open({ seed: [1, 2], now: () => now, config: { "maxmemory-policy": policy } });
  /** @param {string} field */
  const info = (field) => Number(new RegExp(`^${field}:(\\d+)`, "m").exec(String(db.call("INFO")))?.[1]);
  try {
    const page = "x".repeat(PAGE_BYTES);
    db.call("CONFIG", "SET", "maxmemory", info("used_memory") + CAPACITY * PAGE_BYTES);
    return phases.map(({ requests, popular }) => {
      db.call("CONFIG", "RESETSTAT");
      for (const key of requests) {
        now += REQUEST_INTERVAL_MS;
        if (db.get(key) === null) db.set(key, page);
      }
      const [hits, evicted] = [info("keyspace_hits"), info("evicted_keys")];
      return { hits, evicted, cached: popular.map((key) => db.exists(key) === 1) };
    });
  } finally {
    void db.close();
  }
}

/** @param {Open} open Opens a database synchronously. */
export function comparePolicies(open) {
  const phases = workload();
  const [lru, lfu, auto] = ["allkeys-lru", "allkeys-lfu", "allkeys-auto"].map((policy) => run(open, policy, phases));
  return phases.map(({ title, requests }, index) => ({
    title,
    requests: requests.length,
    lru: lru[index],
    lfu: lfu[index],
    auto: auto[index],
  }));
}
