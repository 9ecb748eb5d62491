// Brings the sorted sets of the `leaderboards` benchmark into a steady state, and wakes their objects up.
import { metered } from "../maxstorage/workerd.mjs";
import { median } from "../measure.mjs";
import { BATCH } from "./data.mjs";

/** @typedef {import("./data.mjs").Target} Target */

const BATCHES_PER_REQUEST = 20;

/** Several times the changes that fill the edit buffers of 5,000,000 members. */
const SETTLING_CHANGES = 200_000;

/** A checkpoint follows about 1,000 small writes, so the wake-ups meet logs of all lengths. */
const WRITES_BETWEEN_WAKE_UPS = 130;

/** The options for taking turns at waking up. */
export const WAKE_UPS = { rounds: 25, warmUp: 4, summarize: median };

/** The action that sends one step from the Worker. */
export const single = (step) => ["repeat", { step, times: 1 }];

/**
 * Makes so many writes in batches. Returns the largest size of the database.
 * @param {Target} target
 * @param {"fillBatch" | "changeBatch" | "rescoreBatch"} step
 */
export async function inBatches({ call }, target, step, writes) {
  let peak = 0;
  for (let left = Math.ceil(writes / BATCH); left > 0; left -= BATCHES_PER_REQUEST)
    peak = Math.max(peak, await call("inBatches", target, { step, times: Math.min(left, BATCHES_PER_REQUEST) }));
  return peak;
}

/** @param {Target} target */
export async function fill(workerd, target) {
  const members = target.members * (target.sets ?? 1);
  await inBatches(workerd, target, "fillBatch", members);
}

/**
 * Changes scores until merges and sweeps run at their usual rate. The plain object has neither.
 * @param {Target} target
 */
export const settle = (workerd, target) =>
  inBatches(workerd, target, "changeBatch", Math.min(target.members, SETTLING_CHANGES));

/**
 * Stops an object after some writes, and no idle time in which to make a checkpoint.
 * @param {Target} target
 */
export async function interrupt({ call }, target) {
  if (target.members > 0) await call("repeatInside", target, { step: "increment", times: WRITES_BETWEEN_WAKE_UPS });
  await call("stop", target);
}

/**
 * Returns the billed rows of a step, including the background work after it.
 * @param {Target} target
 */
export async function rowsPerStep(workerd, target, step, times) {
  const { rowsWritten } = await metered(workerd, target, () => workerd.call("repeatInside", target, { step, times }));
  return rowsWritten / times;
}
