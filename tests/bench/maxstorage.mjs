// Data larger than memory, with `maxstorage`. docs/benchmarks.md describes the method. It needs Linux.
//
//   npm run bench -- maxstorage                     build, then measure everything
//   node tests/bench/maxstorage.mjs objects cost    measure some groups of the existing build
//
//   CACHELET_BENCH_SIZES=10000,100000    the numbers of keys for `objects`
//   CACHELET_BENCH_OVERWRITES=10         how often `objects` overwrites every key
//   CACHELET_BENCH_REQUESTS=20000        the requests among which it finds the slowest, for each row
//   CACHELET_BENCH_SECONDS=120           how long `cost` reads
//   CACHELET_BENCH_GIGABYTES=6           the data for `server`
//   CACHELET_BENCH_MAXMEMORY=128mb       its `maxmemory`, which leaves half of 256 MB to Node
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { VALUE_BYTES } from "./maxstorage/data.mjs";
import { measureCost, measureObjects } from "./maxstorage/objects.mjs";
import { measureServer } from "./maxstorage/server.mjs";
import { option } from "./maxstorage/workerd.mjs";
import { table } from "./measure.mjs";

function requireDisk(dataBytes) {
  const { bavail, bsize } = statfsSync(tmpdir());
  const needed = 1.5 * dataBytes;
  if (bavail * bsize < needed) throw new Error(`this needs ${Math.ceil(needed / 2 ** 30)} GB free in ${tmpdir()}`);
}

/** Each group yields tables. */
const groups = {
  async *objects() {
    for (const keys of option("SIZES", "10000,100000").split(",").map(Number)) {
      requireDisk(2 * keys * VALUE_BYTES);
      yield measureObjects(keys, Number(option("OVERWRITES", 10)));
    }
  },
  async *cost() {
    requireDisk(2e9);
    yield measureCost(Number(option("SECONDS", 120)));
  },
  async *server() {
    const gigabytes = Number(option("GIGABYTES", 6));
    requireDisk(gigabytes * 2 ** 30);
    yield measureServer(gigabytes, option("MAXMEMORY", "128mb"));
  },
};

export async function run({ words = [] } = {}) {
  const unknown = words.find((word) => !Object.hasOwn(groups, word));
  if (unknown) throw new Error(`unknown group "${unknown}". Choose from: ${Object.keys(groups).join(", ")}`);
  const results = {};
  for (const name of words.length > 0 ? words : Object.keys(groups)) {
    for await (const rows of groups[name]()) {
      (results[name] ??= []).push(rows);
      console.log();
      table(rows);
    }
  }
  return results;
}

if (process.argv[1] === import.meta.filename) await run({ words: process.argv.slice(2) });
