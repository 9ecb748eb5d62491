// Lists and streams of millions of jobs in a Durable Object. docs/benchmarks.md describes the method. It needs Linux.
//
//   npm run bench -- queues                       build, then measure everything
//   node tests/bench/main.mjs queues              measure the existing build
//   npm run bench -- queues --against DIR         compare `resident` with the dist directory of another checkout
//
//   CACHELET_BENCH_SIZES=200000,5000000           the numbers of jobs
//   CACHELET_BENCH_TYPES=list,stream              the types of queue
//   CACHELET_BENCH_ROWS='cpu|wake'                some of: space, cpu, inside, rows, wake, slowest and resident
//   CACHELET_BENCH_REQUESTS=12000                 the jobs that each row of `cpu`, `inside`, `rows` and `slowest` measures
import { join } from "node:path";
import { option, print, withBuilds, withWorkerd } from "./maxstorage/workerd.mjs";
import { isSelected } from "./measure.mjs";
import { BACKLOG_MEASURES, measureBacklogs } from "./queues/backlog.mjs";
import { measureResident } from "./queues/resident.mjs";

const WORKER = {
  directory: join(import.meta.dirname, "queues"),
  classes: ["Plain", "Stored", "InMemory"],
  production: { except: { memory: "its garbage collections would add to the CPU times" } },
};

/** @param {{ against?: string }} options */
export async function run({ against }) {
  const types = option("TYPES", "list,stream").split(",");
  const sizes = option("SIZES", "200000,5000000").split(",").map(Number);
  // By default, enough jobs to fill an index page.
  const jobs = Number(option("REQUESTS", 12_000));
  const measures = BACKLOG_MEASURES.filter(({ name }) => isSelected(name));
  const results = {};
  for (const type of measures.length > 0 ? types : [])
    results[type] = await withWorkerd(WORKER, (workerd) =>
      print(measureBacklogs(workerd, { type, sizes, jobs, measures })),
    );
  if (isSelected("resident"))
    results.resident = await withBuilds(WORKER, against, (builds) => print(measureResident(builds, types)));
  return results;
}
