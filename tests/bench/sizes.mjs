// A full cache whose value sizes change: the share of refused writes, the hit ratio beside redis-server's with the same
// maxmemory, and the longest call in CPU time. Each request is a GET, followed by a SET on a miss.
import { openSync } from "../../dist/platform/node.js";
import { Server } from "./eviction.mjs";
import { processorTime, table } from "./measure.mjs";
import { haveRedis, startRedis } from "./peers.mjs";
import { drawn } from "./traces.mjs";

const MB = 1 << 20;
/** The default memory limit in a Worker. */
const MEMORY = 96 * MB;
const SEEDS = [1, 2];

/** The range of value sizes in each phase. */
const PHASES = {
  growing: [
    [20, 200],
    [300, 3000],
    [8000, 12_000],
    [60_000, 120_000],
    [500_000, 1_000_000],
  ],
  shrinking: [
    [500_000, 1_000_000],
    [60_000, 120_000],
    [8000, 12_000],
    [300, 3000],
    [20, 200],
  ],
  "in turns": [
    [20, 200],
    [900_000, 1_100_000],
    [20, 200],
    [3_000_000, 6_000_000],
    [1000, 2000],
    [60_000, 60_000],
    [20, 200],
  ],
};

/** The bytes requested per phase, and the maximum number of requests per phase. */
const PHASE_BYTES = 200 * MB;
const MAX_PHASE_REQUESTS = 150_000;

/** Yields requests as `[key, size]`. Each phase draws from three times as many keys as fit. */
function* changing(phases, seed) {
  for (const [phase, [least, most]] of phases.entries()) {
    const mean = (least + most) / 2;
    const keys = drawn(
      Math.min(MAX_PHASE_REQUESTS, Math.ceil(PHASE_BYTES / mean)),
      Math.ceil((1.5 * MEMORY) / mean),
      0.7,
      10 * seed + phase,
    );
    for (const key of keys)
      yield [`${phase}:${key}`, least + Math.floor(((key * 7919) % 1000) * ((most - least) / 1000))];
  }
}

/** Sessions of a few hundred bytes, with one page of up to a few hundred kilobytes per 20 sessions. */
function* sessionsAndPages(seed) {
  const sessions = drawn(300_000, 200_000, 0.7, 10 * seed);
  const pages = drawn(sessions.length / 20, 1000, 0.7, 10 * seed + 1);
  for (const [at, key] of sessions.entries()) {
    yield [`session:${key}`, 200 + (key % 400)];
    const page = at % 20 === 0 ? pages[at / 20] : undefined;
    if (page !== undefined) yield [`page:${page}`, 20_000 + 4000 * ((page * 31) % 100)];
  }
}

const traces = {
  ...Object.fromEntries(Object.entries(PHASES).map(([name, phases]) => [name, (seed) => changing(phases, seed)])),
  "sessions beside pages": sessionsAndPages,
};

/** One value for each size. `repeat()` would return a rope, which V8 only flattens inside the measured call. */
const values = new Map();
const valueOf = (size) => {
  if (!values.has(size)) values.set(size, Buffer.alloc(size, "v").toString("latin1"));
  return values.get(size);
};

/** Runs the requests on Cachelet, in process. */
function playHere(requests, policy) {
  const db = openSync({ memoryLimit: MEMORY, config: { maxmemory: MEMORY / 2, "maxmemory-policy": policy } });
  const result = { requests: 0, hits: 0, writes: 0, refused: 0, longest: 0, when: "" };
  const time = (what, call) => {
    const start = processorTime();
    try {
      return call();
    } catch {
      result.refused++;
    } finally {
      const took = processorTime() - start;
      if (took > result.longest) Object.assign(result, { longest: took, when: what });
    }
  };
  for (const [key, size] of requests) {
    result.requests++;
    if (time(`GET of ${size}`, () => db.get(key)) !== null) result.hits++;
    else {
      result.writes++;
      const value = valueOf(size);
      time(`SET of ${size}`, () => db.set(key, value));
    }
  }
  db.close();
  return result;
}

/** Runs the requests on redis-server, 16 at a time. Returns the hit ratio in percent. */
async function playThere(server, requests, policy) {
  await server.run([["FLUSHALL"], ["CONFIG", "SET", "maxmemory", MEMORY / 2, "maxmemory-policy", policy]]);
  let [count, hits, batch] = [0, 0, []];
  const send = async () => {
    const found = await server.run(batch.map(([key]) => ["STRLEN", key]));
    const missing = batch.filter((_, at) => found[at] === 0);
    hits += batch.length - missing.length;
    if (missing.length > 0) await server.run(missing.map(([key, size]) => ["SET", key, valueOf(size)]));
    batch = [];
  };
  for (const request of requests) {
    count++;
    batch.push(request);
    if (batch.length === 16) await send();
  }
  await send();
  return (100 * hits) / count;
}

export async function run() {
  const redis = haveRedis() ? await startRedis() : undefined;
  const server = redis && (await Server.open(redis.port));
  const rows = [
    ["96 MB of memory, maxmemory 48 MB", "writes", "refused", "hits, %", "redis-server", "longest call, ms", "which"],
  ];
  const results = {};
  for (const [name, make] of Object.entries(traces)) {
    for (const seed of SEEDS) {
      const policy = "allkeys-lru";
      const mine = playHere(make(seed), policy);
      const theirs = server && (await playThere(server, make(seed), policy));
      const ratio = (100 * mine.hits) / mine.requests;
      rows.push([
        `${name}, seed ${seed}`,
        mine.writes,
        `${((100 * mine.refused) / mine.writes).toFixed(2)} %`,
        ratio.toFixed(2),
        theirs?.toFixed(2) ?? "",
        mine.longest.toFixed(1),
        mine.when,
      ]);
      console.log(rows.at(-1).join("  "));
      results[`${name} ${seed}`] = { ...mine, ratio, theirs };
    }
  }
  server?.close();
  redis?.stop();
  table(rows);
  return results;
}
