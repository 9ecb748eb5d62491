// Writes to lists, streams and sorted sets of every size in turn, in a Durable Object with more data than memory, and prints
// the worst ratio to a SQLite INSERT. docs/benchmarks.md describes the method. It needs Linux.
//
//   npm run bench -- collections                  build, then measure everything
//   node tests/bench/main.mjs collections         measure the existing build
//   npm run bench -- collections --against DIR    measure the dist directory of another checkout too
//
//   CACHELET_BENCH_TYPES=list,stream,zset         the types
//   CACHELET_BENCH_SIZES=1,100,100000             the sizes of a collection, in KB
//   CACHELET_BENCH_REQUESTS=2000                  the writes that each figure covers
import { join } from "node:path";
import { measureSweep } from "./collections/sweep.mjs";
import { option, print } from "./maxstorage/workerd.mjs";

const WORKER = {
  directory: join(import.meta.dirname, "collections"),
  classes: ["Plain", "Stored"],
  production: { except: { memory: "its garbage collections would add to the CPU times" } },
};

/** These include both sides of about 10 KB and of 256 KB, where the way of storing a collection changes. */
const SIZES = "1,4,8,16,40,100,240,300,1000,10000,100000";

/** @param {{ against?: string }} options */
export async function run({ against }) {
  const sweep = {
    types: option("TYPES", "list,stream,zset").split(","),
    sizes: option("SIZES", SIZES).split(",").map(Number),
    writes: Number(option("REQUESTS", 2_000)),
  };
  const current = await print(measureSweep(WORKER, sweep));
  if (!against) return { current };
  console.log(`\nThe build in ${against}:`);
  return { current, before: await print(measureSweep({ ...WORKER, dist: against }, sweep)) };
}
