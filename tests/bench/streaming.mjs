// Extra memory and time of recovery, SAVE, full sync and slot migration. The target is less than 8 MB in wasm and
// JavaScript together, whatever the size of the data. tests/memory/support/extra-memory.mjs defines the columns.
//
//   npm run bench -- streaming              scales 1 and 10
//   node tests/bench/streaming.mjs 0.1 2    other scales
import { fileURLToPath } from "node:url";
import { measure, OPERATIONS, TARGET_BYTES } from "../memory/support/extra-memory.mjs";
import { table } from "./measure.mjs";

/** The data sets, with their numbers of 1,000-byte values at scale 1. */
const DATASETS = [
  { dataset: "keys", count: 40_000, unit: "keys" },
  { dataset: "taggedKeys", count: 40_000, unit: "keys under one hash tag" },
  { dataset: "list", count: 25_000, unit: "list elements" },
  { dataset: "hash", count: 25_000, unit: "hash fields" },
];

const megabytes = (bytes) => (bytes / 2 ** 20).toFixed(1);

export async function run({ scales = [1, 10] } = {}) {
  const results = {};
  for (const scale of scales) {
    for (const { dataset, count, unit } of DATASETS) {
      const values = Math.ceil(count * scale);
      const title = `${values.toLocaleString("en-US")} ${unit}`;
      const rows = [[title, "data MB", "wasm peak MB", "wasm growth MB", "JavaScript MB", "ms", "target"]];
      results[title] = {};
      for (const operation of OPERATIONS) {
        const result = await measure(operation, dataset, values).catch((error) => ({ error: error.message }));
        results[title][operation] = result;
        const { data, wasmPeak, wasmGrowth, javascript, ms, error } = result;
        const verdict = wasmPeak + javascript < TARGET_BYTES ? "met" : "missed";
        const cells = error
          ? ["", "", "", "", "", error]
          : [...[data, wasmPeak, wasmGrowth, javascript].map(megabytes), ms.toFixed(0), verdict];
        rows.push([operation, ...cells]);
      }
      table(rows);
      console.log();
    }
  }
  return results;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const scales = process.argv.slice(2).map(Number);
  if (!scales.every((scale) => scale > 0)) throw new RangeError("each scale must be a positive number");
  await run(scales.length > 0 ? { scales } : {});
}
