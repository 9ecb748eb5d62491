// Sorted sets of millions of members in a Durable Object. docs/benchmarks.md describes the method. It needs Linux.
//
//   npm run bench -- leaderboards                   build, then measure everything
//   node tests/bench/main.mjs leaderboards          measure the existing build
//   npm run bench -- leaderboards --against DIR     compare `busy`, `cold` and `several` with the dist directory of another checkout
//
//   CACHELET_BENCH_SIZES=200000,5000000             the numbers of members. `windows` uses the first
//   CACHELET_BENCH_ROWS='cpu|wake'                  some of: space, cpu, inside, rows, wake, slowest, windows, busy, cold and several
//   CACHELET_BENCH_REQUESTS=12000                   the commands that a row measures
import { join } from "node:path";
import { LARGE_MEASURES, measureLarge, measureWindows } from "./leaderboards/large.mjs";
import { measureMedium, MEDIUM_MEASURES } from "./leaderboards/medium.mjs";
import { option, print, withBuilds, withWorkerd } from "./maxstorage/workerd.mjs";
import { isSelected } from "./measure.mjs";

const WORKER = {
  directory: join(import.meta.dirname, "leaderboards"),
  classes: ["Plain", "Stored"],
  production: { except: { memory: "its garbage collections would add to the CPU times" } },
};

const selected = (measures) => measures.filter(({ name }) => isSelected(name));

/** @param {{ against?: string }} options */
export async function run({ against }) {
  const sizes = option("SIZES", "200000,5000000").split(",").map(Number);
  const commands = Number(option("REQUESTS", 12_000));
  const large = selected(LARGE_MEASURES);
  const medium = selected(MEDIUM_MEASURES);
  const results = {};
  if (large.length > 0)
    results.large = await withWorkerd(WORKER, (workerd) => print(measureLarge(workerd, sizes, commands, large)));
  if (isSelected("windows"))
    results.windows = await withWorkerd(WORKER, (workerd) => print(measureWindows(workerd, sizes[0], commands)));
  if (medium.length > 0)
    results.medium = await withBuilds(WORKER, against, (builds) => print(measureMedium(builds, commands, medium)));
  return results;
}
