// Ordinary cache work in process, beside lru-cache with TTLs enabled: more keys than the read cache holds.
// The floor is a bare Map that copies its values into one buffer, as any cache outside the JavaScript heap must.
import { LRUCache } from "lru-cache";
import { inTurns, isSelected, processorTime, ratio, table } from "./measure.mjs";
import { builds, numbers } from "./workloads.mjs";

const BASELINES = ["lru-cache", "floor"];
const KEY_COUNT = 50_000;
const TTL_SECONDS = 3600;
const HOT_KEYS = 64;
const MAX_VALUES = 64;
const MAX_VALUE_BYTES = 1100;
/** The values of one data set differ in length by less than this. */
const SPARE_BYTES = 8;
const TURNS = { times: 50_000, rounds: 21, clock: processorTime };

/** A flat string, like one that was read from a request. */
const flat = (text) => JSON.parse(JSON.stringify(text));

const keysOf = (prefix) => Array.from({ length: KEY_COUNT }, (_, i) => flat(`${prefix}:${i}`));
const valuesOf = (text, length) =>
  Array.from({ length: MAX_VALUES }, (_, i) => flat(`${i}:${text.repeat(length)}`.slice(0, length)));

const small = valuesOf("session", 20);
const large = valuesOf("The cafe opens at nine and closes after the last concert. ", 1024);
const accented = valuesOf("Le café ouvre à neuf heures et ferme après le dernier concert. ", 1024);
const japanese = valuesOf("カフェは9時に開店し、最後の演奏のあとに閉店します。", 340);
const profiles = small.map((token, i) => ({
  name: `User ${i}`,
  email: `user${i}@example.com`,
  role: "member",
  visits: `${i}`,
  token,
}));

/** The order of the keys, and the number of values that are reused. */
const RANDOM = { order: Int32Array.from({ length: 1 << 17 }, numbers(KEY_COUNT)), valueCount: 61 };

/** The best case for lru-cache, which then walks through its arrays from one end to the other. */
const SEQUENTIAL = { order: Int32Array.from({ length: 1 << 17 }, (_, i) => i % KEY_COUNT), valueCount: MAX_VALUES };

/** The operations of one cache, as functions of a key and a value. */
function cacheletOperations(db) {
  const client = db.asyncClient();
  return {
    set: (key, value) => db.set(key, value),
    setWithTtl: (key, value) => db.set(key, value, { ex: TTL_SECONDS }),
    get: (key) => db.get(key),
    setFields: (key, value) => db.hset(key, value),
    getFields: (key) => db.hgetall(key),
    awaitedGet: (key) => client.get(key),
  };
}

function lruOperations() {
  const lru = new LRUCache({ max: 2 * KEY_COUNT, ttl: TTL_SECONDS * 1000 });
  return {
    set: (key, value) => lru.set(key, value),
    setWithTtl: (key, value) => lru.set(key, value, { ttl: TTL_SECONDS * 1000 }),
    get: (key) => lru.get(key),
    setFields: (key, value) => lru.set(key, JSON.stringify(value)),
    getFields: (key) => JSON.parse(lru.get(key)),
    awaitedGet: (key) => lru.get(key),
  };
}

/** It has no expiration or eviction, and overwrites a value in place. */
function floorOperations() {
  const buffer = Buffer.allocUnsafe(KEY_COUNT * MAX_VALUE_BYTES);
  const places = new Map();
  let used = 0;
  const set = (key, value) => {
    let place = places.get(key);
    if (!place) {
      places.set(key, (place = { start: used, length: 0, room: Buffer.byteLength(value) + SPARE_BYTES }));
      used += place.room;
    }
    return (place.length = buffer.write(value, place.start, place.room));
  };
  const get = (key) => {
    const { start, length } = places.get(key);
    return buffer.toString("utf8", start, start + length);
  };
  return {
    set,
    setWithTtl: set,
    get,
    setFields: (key, value) => set(key, JSON.stringify(value)),
    getFields: (key) => JSON.parse(get(key)),
    awaitedGet: get,
  };
}

/** Each data set has its own keys, and the operation that first writes them. */
const DATA = {
  small: { keys: keysOf("user:session"), values: small, fill: "set" },
  expiring: { keys: keysOf("user:token"), values: small, fill: "setWithTtl" },
  large: { keys: keysOf("page:en"), values: large, fill: "setWithTtl" },
  accented: { keys: keysOf("page:fr"), values: accented, fill: "set" },
  japanese: { keys: keysOf("page:ja"), values: japanese, fill: "set" },
  profiles: { keys: keysOf("user:profile"), values: profiles, fill: "setFields" },
};

/** The rows of the geometric mean: name, operation and data. */
const ROWS = [
  ["set, 20 bytes", "set", DATA.small],
  ["set with ex, 20 bytes", "setWithTtl", DATA.expiring],
  ["get, 20 bytes", "get", DATA.small],
  ["set with ex, 1 KB", "setWithTtl", DATA.large],
  ["get, 1 KB", "get", DATA.large],
  ["set, 1 KB with accents", "set", DATA.accented],
  ["get, 1 KB with accents", "get", DATA.accented],
  ["hset of five fields", "setFields", DATA.profiles],
  ["hgetall of five fields", "getFields", DATA.profiles],
  ["awaited get of a hot key", "awaitedGet", DATA.small],
];

const OTHER_ROWS = [
  ["set, 1 KB of Japanese", "set", DATA.japanese],
  ["get, 1 KB of Japanese", "get", DATA.japanese],
];

/** Returns a function that runs an operation so many times, and fails if any call finds nothing. */
function loop(operations, name, { keys, values }, { order, valueCount } = RANDOM) {
  const operation = operations[name];
  if (name === "awaitedGet") {
    return async (times) => {
      for (let i = 0; i < times; i++) if (!(await operation(keys[i % HOT_KEYS]))) throw new Error(`${name} missed`);
    };
  }
  let at = 0;
  return (times) => {
    for (const end = at + times; at < end; at++) {
      const result = operation(keys[order[at & (order.length - 1)]], values[at % valueCount]);
      if (result === null || result === undefined) throw new Error(`${name} missed`);
    }
  };
}

/** Measures one row on new caches, which hold only that row's keys. */
async function measure(openers, operation, data, pattern) {
  const dbs = Object.entries(openers).map(([name, openSync]) => [name, openSync()]);
  const caches = [
    ...dbs.map(([name, db]) => [name, cacheletOperations(db)]),
    ["lru-cache", lruOperations()],
    ["floor", floorOperations()],
  ];
  for (const [, operations] of caches) {
    for (const [i, key] of data.keys.entries()) operations[data.fill](key, data.values[i % pattern.valueCount]);
  }
  const subjects = Object.fromEntries(
    caches.map(([name, operations]) => [name, loop(operations, operation, data, pattern)]),
  );
  const row = await inTurns(subjects, TURNS);
  for (const [, db] of dbs) await db.close();
  return row;
}

/** The time of `set` with a TTL as a multiple of a plain `set`. */
async function costOfTtl(openSync) {
  const [plain, expiring] = [openSync(), openSync()];
  const subjects = {
    plain: loop(cacheletOperations(plain), "set", DATA.small),
    expiring: loop(cacheletOperations(expiring), "setWithTtl", DATA.small),
  };
  for (const fill of Object.values(subjects)) fill(RANDOM.order.length);
  const times = await inTurns(subjects, TURNS);
  await Promise.all([plain.close(), expiring.close()]);
  return times.expiring / times.plain;
}

/** Measures and prints all rows for one access pattern. */
async function measureRows(openers, label, pattern) {
  const names = Object.keys(openers);
  const results = {};
  for (const [title, operation, data] of [...ROWS, ...OTHER_ROWS]) {
    if (isSelected(title)) results[title] = await measure(openers, operation, data, pattern);
  }
  const measured = ROWS.map(([title]) => results[title]).filter(Boolean);
  const mean = (name) => measured.reduce((product, row) => product * row[name], 1) ** (1 / measured.length);
  results["geometric mean of the first ten"] = Object.fromEntries(
    [...names, ...BASELINES].map((name) => [name, mean(name)]),
  );
  const pairs = BASELINES.flatMap((baseline) => names.map((name) => [name, baseline]));
  console.log();
  table([
    [`${label}: ns of CPU time per call`, ...names, ...BASELINES, ...pairs.map((pair) => pair.join(" / "))],
    ...Object.entries(results).map(([title, row]) => [
      title,
      ...Object.values(row).map((ns) => ns.toFixed(0)),
      ...pairs.map(([name, baseline]) => ratio(row[name], row[baseline])),
    ]),
  ]);
  return results;
}

export async function run(options) {
  const openers = await builds(options);
  const names = Object.keys(openers);
  const results = await measureRows(openers, "Random order", RANDOM);
  results["insertion order"] = await measureRows(openers, "Insertion order, 64 values", SEQUENTIAL);
  results["set with ex / set"] = {};
  for (const name of names) results["set with ex / set"][name] = await costOfTtl(openers[name]);
  table(
    Object.entries(results["set with ex / set"]).map(([name, cost]) => [`set with ex / set, ${name}`, cost.toFixed(2)]),
  );
  return results;
}
