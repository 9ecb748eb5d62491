// @ts-check
// Runs the endurance workloads and prints a table. docs/benchmarks.md describes the method.
// This does not use node:test, whose async hooks retain memory for each promise until the event loop turns.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { commands } from "./commands.mjs";
import { connections } from "./connections.mjs";
import { measureGrowth } from "./growth.mjs";
import { leaks } from "./leaks.mjs";
import { libraries } from "./libraries.mjs";
import { startInNode } from "./node.mjs";
import { recipes } from "./recipes.mjs";

/** A run passes over its key set this many times. */
const PASSES = 20;
const WIDTHS = [10, 17, 19, 19, 18, 13, 7];

const length = process.argv[2] === "long" ? "long" : "short";
const words = process.argv.slice(3);
const defaultProfiles = length === "long" ? ["node", "worker"] : ["node"];

assert.deepEqual(
  Object.keys(recipes)
    .map((name) => `${name}.mjs`)
    .sort(),
  readdirSync(new URL("../../../examples/recipes", import.meta.url))
    // These only adapt other libraries, or support the other recipes.
    .filter((name) => !["opentelemetry.mjs", "retry.mjs", "tanstack-query.mjs"].includes(name))
    .sort(),
  "each recipe needs a workload",
);

const runs = Object.entries({ ...commands, ...recipes, ...leaks, ...connections, ...libraries }).flatMap(
  ([name, workload]) =>
    (workload.profiles ?? defaultProfiles).map((profile) => ({
      name: `${name}/${profile}`,
      planned: workload[length],
      expectedLeak: workload.expectedLeak,
      start: () => startInNode(workload, profile, workload[length] / PASSES),
    })),
);
runs.push({
  name: "mixed/durable-object",
  // workerd takes no V8 flags, and its heap grows for about 13,000 operations while it warms up. The run must be able to
  // extend well beyond that.
  planned: { short: 1_600, long: 20_000 }[length],
  expectedLeak: undefined,
  start: async () => (await import("./workerd.mjs")).startInWorkerd(),
});

/**
 * @param {string} label
 * @param {(string | number)[]} cells
 */
function printRow(label, cells) {
  console.log(label.padEnd(30), ...cells.map((cell, column) => String(cell).padStart(WIDTHS[column])));
}

/** @param {(typeof runs)[number]} run */
async function check({ name, planned, expectedLeak, start }) {
  const startedAt = performance.now();
  const subject = await start();
  try {
    const { operations, sizes, growth, leaks } = await measureGrowth(subject, planned);
    const cell = (/** @type {keyof typeof sizes} */ metric) =>
      `${sizes[metric] >> 10} (${growth[metric] < 0 ? "" : "+"}${growth[metric]})`;
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    printRow(name, [
      operations,
      cell("wasm"),
      cell("engine"),
      cell("heap"),
      cell("store"),
      subject.storePeak() >> 10,
      seconds,
    ]);
    if (expectedLeak) assert(leaks.includes(expectedLeak), "the deliberate leak was not detected");
    else assert(leaks.length === 0, `these sizes keep growing: ${leaks.join(", ")}`);
  } finally {
    await subject.close();
  }
}

const unknown = words.find((word) => !runs.some(({ name }) => name.includes(word)));
assert(!unknown, `no workload matches "${unknown}". Choose from: ${runs.map(({ name }) => name).join(", ")}`);
const selected = runs.filter(({ name }) => words.length === 0 || words.some((word) => name.includes(word)));

console.log("Sizes are in KiB. The growth after the warm-up is in parentheses, in bytes.");
printRow("Workload", ["Operations", "Wasm memory", "Engine", "JS heap", "Store", "Store peak", "Seconds"]);
let failed = 0;
for (const run of selected) {
  await check(run).catch((error) => {
    failed++;
    console.log(`FAIL ${run.name}: ${error.stack}`);
  });
}
console.log(`${selected.length - failed} passed, ${failed} failed, 0 skipped`);
// After a failure, open connections could keep the process alive.
if (failed > 0) process.exit(1);
