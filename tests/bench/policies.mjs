// The hit ratios of the eviction policies at the same `maxmemory`, and what `allkeys-auto` adds to GET and SET.
// CACHELET_TRACES names a folder of real traces: files `*.trace` or `*.trace.xz` with 32-bit big-endian keys.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { openSync } from "../../dist/platform/node.js";
import { bytesFor, hitRatio, mixedValue, request, WORKLOADS } from "../support/cache-workloads.mjs";
import { inTurns, isSelected, processorTime, ratio, table } from "./measure.mjs";
import { drawn } from "./traces.mjs";

const POLICIES = ["allkeys-lru", "allkeys-lfu", "allkeys-auto"];
const MAX_TRACE_REQUESTS = 1_000_000;
const [REQUESTS, HELD] = [300_000, 2000];

function readTrace(path) {
  const bytes = path.endsWith(".xz") ? execFileSync("xz", ["-dc", path], { maxBuffer: 1 << 30 }) : readFileSync(path);
  const length = Math.min(bytes.length >> 2, MAX_TRACE_REQUESTS);
  return Uint32Array.from({ length }, (_, index) => bytes.readUInt32BE(4 * index));
}

function* cases() {
  const folder = process.env.CACHELET_TRACES;
  if (!folder) console.log("Set CACHELET_TRACES to include real traces.");
  for (const file of folder ? readdirSync(folder).filter((name) => /\.trace(\.xz)?$/.test(name)) : []) {
    const keys = readTrace(join(folder, file));
    for (const held of [500, 1000, 4000]) yield { title: `${file.split(".")[0]}, ${held} keys`, keys, held };
  }
  for (const [title, make] of Object.entries(WORKLOADS)) yield { title, keys: make(REQUESTS, HELD), held: HELD };
  for (const name of ["Zipf 0.99", "recency only"])
    yield { title: `${name}, mixed sizes`, keys: WORKLOADS[name](REQUESTS, HELD), held: HELD, makeValue: mixedValue };
}

function hitRatios() {
  const rows = [];
  for (const { title, keys, held, makeValue } of cases()) {
    if (!isSelected(`hits: ${title}`)) continue;
    const maxmemory = bytesFor(openSync, held, makeValue);
    const ratios = POLICIES.map((policy) => hitRatio(openSync, keys, { policy, maxmemory, makeValue }));
    rows.push([title, ...[...ratios, ratios[2] - ratios[0]].map((percent) => percent.toFixed(2))]);
  }
  table([["hits, %", ...POLICIES, "auto - lru"], ...rows]);
  return rows;
}

async function costs() {
  const held = 50_000;
  const [value, popular] = ["x".repeat(200), drawn(1 << 20, 20 * held, 0.99, 1)];
  const names = Array.from(drawn(1 << 16, 0.9 * held, 0, 2), (key) => `key:${key}`);
  const operations = {
    GET: (db, index) => db.get(names[index & 0xffff]),
    "GET of 64 keys": (db, index) => db.get(names[index & 63]),
    SET: (db, index) => db.set(names[index & 0xffff], value),
    "SET that evicts": (db, index) => db.set(`new:${index}`, value),
    "GET, and SET after a miss": (db, index) => request(db, popular[index & 0xfffff]),
  };
  const [rows, maxmemory] = [[], bytesFor(openSync, held)];
  for (const [title, operation] of Object.entries(operations).filter(([name]) => isSelected(`cost: ${name}`))) {
    const databases = ["lru", "auto"].map((name) =>
      openSync({ config: { maxmemory, "maxmemory-policy": `allkeys-${name}` } }),
    );
    for (const name of names) for (const db of databases) db.set(name, value);
    const [lru, auto] = databases.map((db) => {
      let index = 0;
      return (times) => {
        for (const end = index + times; index < end; index++) operation(db, index);
      };
    });
    const times = await inTurns({ lru, auto }, { times: 50_000, rounds: 61, clock: processorTime });
    rows.push([title, times.lru.toFixed(0), times.auto.toFixed(0), ratio(times.auto, times.lru)]);
    for (const db of databases) await db.close();
  }
  table([["CPU time, ns", "allkeys-lru", "allkeys-auto", "ratio"], ...rows]);
  return rows;
}

export const run = async () => ({ costs: await costs(), hitRatios: hitRatios() });
