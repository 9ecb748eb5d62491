// The slowest request of a phase, which a mean hides. Each request is a separate call of the Worker.
//
// Times are those of workerd's main thread, because compilation and garbage collection on other threads stall no request.
// They include the meter, and any background work that runs between a request's arrival and its reply.
import { median } from "../measure.mjs";
import { count, metered, verdict } from "./workerd.mjs";

/**
 * @typedef {{ ms: number, rowsRead: number, rowsWritten: number }} Sample
 * @typedef {(step: number) => [action: string, options: object]} ActionOf
 */

const REQUESTS = Number(process.env.CACHELET_BENCH_REQUESTS ?? 20_000);

/** The target for a command on one key. */
const TARGET_MS = 50;

const WAKE_UPS = 25;

/** A checkpoint follows about 1,000 small writes, so the wake-ups meet logs of all lengths. */
const WRITES_BETWEEN_WAKE_UPS = 130;

/** @returns {Promise<Sample>} */
async function sample({ call, mainThreadMs }, target, action) {
  const start = mainThreadMs();
  const { rowsRead, rowsWritten } = await call("counted", target, action);
  return { ms: mainThreadMs() - start, rowsRead, rowsWritten };
}

/**
 * Samples successive requests to an object that is awake.
 * @param {ActionOf} actionOf
 */
export async function sampleRequests(workerd, target, actionOf, requests = REQUESTS) {
  const samples = [];
  await metered(workerd, target, async () => {
    await workerd.call("start", target);
    for (let step = 0; step < requests; step++) samples.push(await sample(workerd, target, actionOf(step)));
  });
  return samples;
}

/**
 * Samples the first request of new instances. Each follows some writes, and no idle time in which to make a checkpoint.
 * @param {ActionOf} actionOf
 * @param {ActionOf} writeOf
 */
export async function sampleWakeUps(workerd, target, actionOf, writeOf) {
  const samples = [];
  await metered(workerd, target, async () => {
    for (let round = 0; round < WAKE_UPS; round++) {
      for (let write = 0; write < WRITES_BETWEEN_WAKE_UPS; write++)
        await sample(workerd, target, writeOf(round * WRITES_BETWEEN_WAKE_UPS + write));
      await workerd.call("stop", target);
      samples.push(await sample(workerd, target, actionOf(round)));
    }
  });
  return samples;
}

/** @param {Sample[]} samples */
const maxOf = (samples, name) => samples.reduce((max, figures) => Math.max(max, figures[name]), 0);

/** The three maxima may belong to different requests. */
const describe = (samples) =>
  [maxOf(samples, "ms").toFixed(1), count(maxOf(samples, "rowsRead")), count(maxOf(samples, "rowsWritten"))].join(
    " / ",
  );

/**
 * A row of a table that compares the plain object, if there is one, with Cachelet.
 * @param {(target: object) => Promise<Sample[]>} measure
 * @param {(medianMs: number) => number} targetMsOf
 */
export async function slowestRow(label, [plain, stored], measure, targetMsOf = () => TARGET_MS) {
  const base = plain ? describe(await measure(plain)) : "";
  const samples = await measure(stored);
  const medianMs = median(samples.map(({ ms }) => ms));
  const targetMs = targetMsOf(medianMs);
  return [
    `Slowest ${label}, ms / rows read / written`,
    base,
    describe(samples),
    `median ${medianMs.toFixed(1)} ms`,
    verdict(`${Math.round(targetMs)} ms`, maxOf(samples, "ms") <= targetMs),
  ];
}
