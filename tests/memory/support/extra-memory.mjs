// Measures the memory that an operation needs in addition to the data. Each measurement runs in a fresh process,
// because wasm memory never shrinks and `used_memory_peak` cannot be reset.
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/** The bound on extra memory, not counting the largest single string. */
export const TARGET_BYTES = 8 << 20;

export const OPERATIONS = ["log recovery", "snapshot recovery", "SAVE", "full sync", "slot migration"];

const SCRIPT = fileURLToPath(new URL("./extra-memory-process.mjs", import.meta.url));

/** Without the second flag, `arrayBuffers` still counts dead buffers when gc() returns. */
const FLAGS = ["--expose-gc", "--no-concurrent-array-buffer-sweeping"];

/**
 * Runs an operation on `count` values of a data set in datasets.mjs. Sizes are in bytes, and where the operation has
 * two engines, they are those of the engine that needed more.
 *
 * - `data`: `used_memory` with all data loaded.
 * - `wasmPeak`: `used_memory_peak` above the data. It is an upper bound if writing the data had a higher peak.
 * - `wasmGrowth`: growth of the wasm memory that the growth of the data does not explain.
 * - `javascript`: the highest `heapUsed + arrayBuffers` after a garbage collection, above its value at the start.
 * - `ms`: elapsed time, without the time taken by the measurement.
 */
export async function measure(operation, dataset, count) {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-extra-memory-"));
  const run = async (task) => {
    const args = [...FLAGS, SCRIPT, task, dataset, String(count), directory];
    try {
      return (await promisify(execFile)(process.execPath, args)).stdout;
    } catch (cause) {
      throw new Error(`${task} failed: ${/^\w*Error\b.*/m.exec(cause.stderr)?.[0] ?? cause.message}`, { cause });
    }
  };
  try {
    if (operation === "log recovery") await run("write log");
    if (operation === "snapshot recovery") await run("write snapshot");
    return JSON.parse(await run(operation));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
