// @ts-check
// Memory per item in Cachelet, Redis 8.8 and Valkey 9.1. For each row, a new instance of each runs the same commands.
//
// The first table is the growth of `used_memory`. On both sides, that is the size of the blocks that the allocator
// handed out, with its rounding. Cachelet's figure also includes dlmalloc's header of each block.
// The second table is the growth of `used_memory_rss`, which adds free space between blocks and allocator metadata.
// For Cachelet that is the size of the wasm memory, which grows in steps of a sixteenth.
import { openSync } from "../../dist/platform/node.js";
import { referenceServer, SERVERS } from "../../scripts/servers.mjs";
import { until } from "../support/wait.mjs";
import { Server } from "./eviction.mjs";
import { ratio, table } from "./measure.mjs";
import { startRedis } from "./peers.mjs";

const ITEMS = Number(process.env.CACHELET_BENCH_ITEMS ?? 200_000);
const BATCH = 500;
const PEERS = { redis8: `Redis ${SERVERS.redis8.version}`, valkey: `Valkey ${SERVERS.valkey.version}` };
/** Longer than a server's background cycle, which finishes rehashing and samples the resident size. */
const SETTLE_MS = 150;

/** @typedef {(index: number, random: (end: number) => number) => (string | number)[]} Item */
/** @typedef {{ used: number, resident: number }} Usage */

/** @param {number} index */
const digits = (index) => String(index).padStart(6, "0");
/** @param {number} length */
const text = (length) => "".padEnd(length, "abcdefghijklmnopqrstuvwxyz");
/**
 * @template T
 * @param {number} length
 * @param {(index: number) => T} make
 */
const times = (length, make) => Array.from({ length }, (_, index) => make(index));

/**
 * A row without a TTL and one with.
 * @param {string} name
 * @param {(index: number) => string | number} value
 * @returns {Record<string, Item>}
 */
const strings = (name, value) => ({
  [name]: (i) => ["SET", `key:${digits(i)}`, value(i)],
  [`${name}, with a TTL`]: (i, random) => ["SET", `key:${digits(i)}`, value(i), "EX", 3600 + random(3600)],
});

/**
 * The command that adds one item, for each row.
 * @type {Record<string, Item>}
 */
const ROWS = {
  ...strings("integers", (i) => 100_000 + i),
  ...strings("strings of 16 B", () => text(16)),
  ...strings("strings of 100 B", () => text(100)),
  ...strings("strings of 1,000 B", () => text(1000)),
  "sessions of 300 B, with a TTL": (i) => ["SET", `session:${text(10)}${digits(i)}`, text(300), "EX", 3600],
  "hashes of 5 fields": (i) => {
    const user = { name: `user ${digits(i)}`, mail: `${digits(i)}@some.org`, age: 18 + (i % 80), city: "Amsterdam" };
    return ["HSET", `user:${digits(i)}`, ...Object.entries(user).flat(), "visits", i];
  },
  "sets of 10 integers": (i, random) => ["SADD", `set:${digits(i)}`, ...times(10, () => 100_000 + random(2e9))],
  "one sorted set": (i, random) => ["ZADD", "board", random(1e9), `member:${digits(i)}`],
  "one list of 19 B elements": (i) => ["RPUSH", "list", `some element ${digits(i)}`],
  "one hash": (i) => ["HSET", "hash", `field:${digits(i)}`, `v${i}`],
  "one hash, with field TTLs": (i) => ["HSETEX", "hash", "EX", 3600 + i, "FIELDS", 1, `field:${digits(i)}`, `v${i}`],
  "one set, members of 13 B": (i) => ["SADD", "set", `member:${digits(i)}`],
  // Both allocators round sizes up, at different lengths, so a single length can favor either.
  "one set, members of 8 to 39 B": (i) => ["SADD", "set", text(2 + (i % 32)) + digits(i)],
  "one stream": (i, random) => ["XADD", "stream", `${1_700_000_000_000 + i}-0`, "pascal", 1000 + random(3000)],
};

/**
 * The commands of a row in batches, the same in every run.
 * @param {Item} item
 */
function* batches(item) {
  let state = 7;
  /** @param {number} end */
  const random = (end) => (state = (state * 48_271) % 0x7fff_ffff) % end;
  for (let first = 0; first < ITEMS; first += BATCH) {
    yield times(Math.min(BATCH, ITEMS - first), (offset) => item(first + offset, random));
  }
}

/**
 * @param {string} info
 * @param {string} name
 */
function field(info, name) {
  const value = new RegExp(`^${name}:(.*)`, "m").exec(info)?.[1];
  if (value === undefined) throw new Error(`INFO has no field ${name}`);
  return value;
}

/**
 * The growth per item between two replies of INFO.
 * @param {string} before
 * @param {string} after
 * @returns {Usage}
 */
function perItem(before, after) {
  /** @param {string} name */
  const growth = (name) => (Number(field(after, name)) - Number(field(before, name))) / ITEMS;
  return { used: growth("used_memory"), resident: growth("used_memory_rss") };
}

/** @param {Item} item */
function measureCachelet(item) {
  const db = openSync();
  try {
    const before = String(db.call("INFO", "memory"));
    for (const batch of batches(item)) for (const [name, ...args] of batch) db.call(String(name), ...args);
    return perItem(before, String(db.call("INFO", "memory")));
  } finally {
    db.close();
  }
}

/**
 * Sends commands on a connection of their own, so that its buffers are not measured, and returns the last reply.
 * @param {number} port
 * @param {Iterable<(string | number)[][]>} requests
 */
async function send(port, requests) {
  const connection = await Server.open(port);
  try {
    let replies = [];
    for (const batch of requests) replies = await connection.run(batch);
    return String(replies.at(-1));
  } finally {
    connection.close();
  }
}

/**
 * INFO, once the memory in use has stopped changing.
 * @param {number} port
 */
async function settledInfo(port) {
  let last = NaN;
  const read = async () => {
    const info = await send(port, [[["INFO", "memory"]]]);
    const previous = last;
    last = Number(field(info, "used_memory"));
    return Math.abs(last - previous) < ITEMS / 20 && info;
  };
  return String(await until("memory use has settled", read, { intervalMs: SETTLE_MS }));
}

/**
 * @param {string} program
 * @param {Item} item
 */
async function measureServer(program, item) {
  const server = await startRedis(["--latency-tracking", "no"], program);
  try {
    const before = await settledInfo(server.port);
    await send(server.port, batches(item));
    return { ...perItem(before, await settledInfo(server.port)), allocator: field(before, "mem_allocator") };
  } finally {
    server.stop();
  }
}

export async function run() {
  const programs = await Promise.all(Object.keys(PEERS).map(referenceServer));
  const names = Object.values(PEERS);
  /** @type {Record<string, { cachelet: Usage, peers: (Usage & { name: string, allocator: string })[] }>} */
  const results = {};
  for (const [row, item] of Object.entries(ROWS)) {
    const measure = programs.map(async (program, at) => ({ name: names[at], ...(await measureServer(program, item)) }));
    const peers = await Promise.all(measure);
    results[row] = { cachelet: measureCachelet(item), peers };
  }
  for (const { name, allocator } of Object.values(results)[0].peers) console.log(`${name} uses ${allocator}`);
  for (const kind of /** @type {const} */ (["used", "resident"])) {
    const rows = Object.entries(results).map(([row, { cachelet, peers }]) => [
      row,
      ...[cachelet, ...peers].map((usage) => usage[kind].toFixed(1)),
      ratio(cachelet[kind], Math.min(...peers.map((usage) => usage[kind]))),
    ]);
    table([[`${kind} bytes per item, ${ITEMS} items`, "Cachelet", ...names, "ratio to the smaller"], ...rows]);
  }
  return results;
}
