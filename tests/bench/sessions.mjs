// Millions of small keys in a Durable Object with `maxstorage`. docs/benchmarks.md describes the method. It needs Linux.
//
//   npm run bench -- sessions                 build, then measure everything
//   node tests/bench/sessions.mjs object      measure some groups of the existing build
//
//   CACHELET_BENCH_SIZES=200000,2000000              the numbers of sessions for `object`
//   CACHELET_BENCH_ROWS='wake|cpu'                   some of: wake, cpu, slowest, pipelines, rows, space and expiry
//   CACHELET_BENCH_REQUESTS=20000                    the requests among which `slowest` searches, for each row
//   CACHELET_BENCH_STORE=DIR                         keeps the filled stores for the next run, unless `expiry` runs
//   CACHELET_BENCH_MEGABYTES=100                     the data of each shard for `shards`
//   CACHELET_BENCH_USERS=500000                      the users for `better-auth`
import { join } from "node:path";
import { option, print, withWorkerd } from "./maxstorage/workerd.mjs";
import { authWorker, measureAuth } from "./sessions/better-auth.mjs";
import { measureObject } from "./sessions/object.mjs";
import { measureShards } from "./sessions/shards.mjs";

const WORKER = {
  directory: join(import.meta.dirname, "sessions"),
  classes: ["Plain", "Stored", "Shard"],
  resourcePersistencePath: option("STORE"),
  production: { except: { memory: "its garbage collections would add to the CPU times" } },
};

/** Each group lists its tables, as functions that yield rows. */
const groups = {
  object: option("SIZES", "200000,2000000")
    .split(",")
    .map((keys) => (workerd) => measureObject(workerd, Number(keys))),
  shards: [(workerd) => measureShards(workerd, Number(option("MEGABYTES", 100)))],
  "better-auth": [(workerd) => measureAuth(workerd, Number(option("USERS", 500_000)))],
};

export async function run({ words = [] } = {}) {
  const unknown = words.find((word) => !Object.hasOwn(groups, word));
  if (unknown) throw new Error(`unknown group "${unknown}". Choose from: ${Object.keys(groups).join(", ")}`);
  const results = {};
  for (const name of words.length > 0 ? words : Object.keys(groups)) {
    for (const measure of groups[name]) {
      const worker = { ...WORKER, ...(name === "better-auth" && authWorker()) };
      (results[name] ??= []).push(await withWorkerd(worker, (workerd) => print(measure(workerd))));
    }
  }
  return results;
}

if (process.argv[1] === import.meta.filename) await run({ words: process.argv.slice(2) });
