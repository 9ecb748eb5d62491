// @ts-check
// Decides whether a workload runs in constant space.
//
// The first half of a run is the warm-up, and sizes are compared across the second half. A size can change once without
// leaking, for example when the JIT compiler optimizes a function. The run then continues to twice its length and the
// new second half is compared. A leak shows in every such interval, even in an array that grows by doubling.

/**
 * @typedef {object} Sizes All in bytes.
 * @property {number} wasm Size of the wasm memory. It never shrinks, so it records peaks between two measurements.
 * @property {number} engine Live allocations in the wasm memory.
 * @property {number} heap JavaScript heap after garbage collection.
 * @property {number} store Size of the store after log compaction.
 *
 * @typedef {object} Subject A running workload.
 * @property {(from: number, to: number) => Promise<void>} run Runs the operations with these indexes.
 * @property {() => Promise<Sizes>} measure
 * @property {() => number} storePeak The largest size of the store so far.
 * @property {() => Promise<void>} close
 */

const MAX_BYTES_PER_OPERATION = 1;
const MAX_EXTENSIONS = 5;

/** Changes up to these sizes are accepted however short the interval is. */
const NOISE = { wasm: 0, engine: 1 << 10, heap: 4 << 10, store: 1 << 10 };
const METRICS = /** @type {(keyof Sizes)[]} */ (Object.keys(NOISE));

/**
 * @param {Subject} subject
 * @param {number} planned the number of operations, unless the run is extended
 */
export async function measureGrowth(subject, planned) {
  await subject.run(0, planned / 2);
  // The first measurement allocates memory itself.
  await subject.measure();
  let before = await subject.measure();
  let suspects = METRICS;
  const growth = { ...before };
  for (let operations = planned; ; operations *= 2) {
    const interval = operations / 2;
    await subject.run(interval, operations);
    const sizes = await subject.measure();
    for (const metric of suspects) growth[metric] = sizes[metric] - before[metric];
    // A decrease is inconclusive too, because it could hide a leak.
    suspects = suspects.filter(
      (metric) => Math.abs(growth[metric]) > Math.max(NOISE[metric], interval * MAX_BYTES_PER_OPERATION),
    );
    if (suspects.length === 0 || operations === planned * 2 ** MAX_EXTENSIONS) {
      return { operations, sizes, growth, leaks: suspects.filter((metric) => growth[metric] > 0) };
    }
    before = sizes;
  }
}
