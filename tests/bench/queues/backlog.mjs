// Long queues with `maxstorage`, beside plain SQLite objects. All sizes take turns in one workerd, so they can be compared.
import { sampleRequests, slowestRow } from "../maxstorage/slowest.mjs";
import { count, inTurns, metered, sum, verdict } from "../maxstorage/workerd.mjs";
import { median, ratio } from "../measure.mjs";
import { higherPeaks, JOB_BYTES, JOBS_PER_TURN, NO_PEAKS, targetOf, TRIM_INTERVAL } from "./data.mjs";

/**
 * @typedef {import("./data.mjs").Target} Target
 * @typedef {object} Setup
 * @property {"list" | "stream"} type
 * @property {[plain: Target, stored: Target][]} pairs One for each size.
 * @property {number} jobs The number of jobs to measure.
 */

const REPLACEMENTS = 3;
const JOBS_PER_REQUEST = 100_000;

/** Leaves a queue as long as it was. */
const CYCLE = ["add", "take"];

const WAKE_UPS = 25;

/** A checkpoint follows about 1,000 small writes, so the wake-ups meet logs of all lengths. */
const JOBS_BETWEEN_WAKE_UPS = 65;

const MAX_WAKE_UP_BYTES = 4e6;

const COMMANDS = {
  list: { add: "RPUSH", take: "LPOP", range: "LRANGE" },
  stream: { add: "XADD", take: "XREADGROUP, XACK", takeAndDelete: "XREADGROUP, XACK, XDEL", range: "XRANGE" },
};

const cycleName = (type) => CYCLE.map((step) => COMMANDS[type][step]).join(", ");

/** @param {Target} target */
const labelOf = (target, title) => `${count(target.jobs)}: ${title}`;

/** @returns {Promise<import("./data.mjs").Peaks>} */
async function inBatches({ call }, target, steps, jobs) {
  let peaks = NO_PEAKS;
  for (let done = 0; done < jobs; done += JOBS_PER_REQUEST) {
    const options = { steps, jobs: Math.min(JOBS_PER_REQUEST, jobs - done) };
    peaks = higherPeaks(peaks, await call("inBatches", target, options));
  }
  return peaks;
}

/**
 * Also reports the cost of the replacements, which last long enough to include the rarest background work.
 * @param {Setup} setup
 */
async function* space(workerd, { pairs }) {
  for (const [plain, stored] of pairs) {
    const jobs = REPLACEMENTS * stored.jobs;
    const live = stored.jobs * JOB_BYTES;
    const start = workerd.mainThreadMs();
    let peaks;
    const replace = async () => (peaks = await inBatches(workerd, stored, CYCLE, jobs));
    const { rowsWritten, rowsRead } = await metered(workerd, stored, replace);
    const micros = (1_000 * (workerd.mainThreadMs() - start)) / jobs;
    // SQLite reuses the pages of deleted rows, so replacing the plain object's jobs would change little.
    const base = await workerd.call("size", plain);
    const own = await workerd.call("size", stored);
    const label = labelOf(stored, `space after ${REPLACEMENTS} replacements, × live data`);
    yield [
      label,
      ratio(base, live),
      ratio(own, live),
      `peak ${ratio(peaks.bytes, live)}`,
      verdict("2", own <= 2 * live),
    ];
    const cost = [micros.toFixed(1), (rowsRead / jobs).toFixed(3), (rowsWritten / jobs).toFixed(3)].join(" / ");
    yield [labelOf(stored, "a job replaced in a batch, µs / rows read / written"), "", cost, "", ""];
    const most = `${count(peaks.rowsRead)} / ${count(peaks.rowsWritten)}`;
    yield [labelOf(stored, `most rows read / written for a batch of ${count(JOBS_PER_TURN)}`), "", most, "", ""];
  }
}

/** The options of `inTurns()` for microseconds per job. A median would leave out the checkpoints. */
const meanOf = (jobs) => ({
  rounds: Math.ceil(jobs / TRIM_INTERVAL),
  warmUp: 3,
  summarize: (samples) => (1_000 * sum(samples)) / samples.length / TRIM_INTERVAL,
});

/** @param {Setup} setup */
async function* cpu(workerd, { type, pairs, jobs }) {
  const times = TRIM_INTERVAL;
  const targets = pairs.flat();
  const samplersOf = (step) => targets.map((target) => () => workerd.time("repeat", target, { steps: [step], times }));
  function* report(step, results) {
    const title = COMMANDS[type][step];
    for (const [index, [, stored]] of pairs.entries()) {
      const [base, own] = results.slice(2 * index);
      const figures = [Math.round(base), Math.round(own), `${ratio(own, base)} ×`];
      yield [labelOf(stored, `${title}, µs`), ...figures, verdict("3 × plain", own <= 3 * base)];
    }
    const growth = [ratio(results.at(-2), results[0]), ratio(results.at(-1), results[1])];
    if (pairs.length > 1) yield [`${title}, last size ÷ first size`, ...growth, "", "the same"];
  }
  // Producers and consumers alternate, so the queues keep their lengths.
  const measure = (take) => inTurns(workerd, [...samplersOf("add"), ...samplersOf(take)], meanOf(jobs));
  const results = await measure("take");
  yield* report("add", results.slice(0, targets.length));
  yield* report("take", results.slice(targets.length));
  if (type === "stream") yield* report("takeAndDelete", (await measure("takeAndDelete")).slice(targets.length));
}

/**
 * RPC costs both objects more than the work itself, which brings the ratios of `cpu` closer to 1.
 * @param {Setup} setup
 */
async function* inside(workerd, { type, pairs, jobs }) {
  const work = { steps: CYCLE, times: TRIM_INTERVAL };
  const samplers = pairs.flat().map((target) => () => workerd.time("repeatInside", target, work));
  const results = await inTurns(workerd, samplers, meanOf(jobs));
  for (const [index, [, stored]] of pairs.entries()) {
    const [base, own] = results.slice(2 * index);
    const label = labelOf(stored, `${cycleName(type)} without RPC, µs`);
    yield [label, Math.round(base), Math.round(own), `${ratio(own, base)} ×`, ""];
  }
}

/** @param {Setup} setup */
async function* rows(workerd, { type, pairs, jobs }) {
  const measure = async (target) => {
    const work = () => workerd.call("repeatInside", target, { steps: CYCLE, times: jobs });
    return (await metered(workerd, target, work)).rowsWritten / jobs;
  };
  for (const [plain, stored] of pairs) {
    const base = await measure(plain);
    const own = await measure(stored);
    const target = type === "list" ? verdict("2.5", own <= 2.5) : "";
    yield [labelOf(stored, `billed rows for ${cycleName(type)}`), base.toFixed(3), own.toFixed(3), "", target];
  }
}

/** Stops an object after some writes, and no idle time in which to make a checkpoint. */
async function interrupt({ call }, target) {
  if (target.jobs > 0) await call("repeatInside", target, { steps: CYCLE, times: JOBS_BETWEEN_WAKE_UPS });
  await call("stop", target);
}

/** Returns the most bytes that a wake-up reads up to its first reply. */
async function mostBytesRead(workerd, target, step) {
  let most = 0;
  await metered(workerd, target, async () => {
    for (let round = 0; round < WAKE_UPS; round++) {
      await interrupt(workerd, target);
      const { bytesRead } = await workerd.call("counted", target, ["repeat", { steps: [step], times: 1 }]);
      most = Math.max(most, bytesRead);
    }
  });
  return most;
}

/** @param {Setup} setup */
async function* wake(workerd, { type, pairs }) {
  const step = type === "list" ? "take" : "range";
  const title = `wake-up to ${COMMANDS[type][step]}`;
  const samplerOf = (target, first) => async () => {
    await interrupt(workerd, target);
    return workerd.time("repeat", target, { steps: [first], times: 1 });
  };
  const samplers = [
    samplerOf(targetOf("Stored", type, 0), "takeNothing"),
    ...pairs.flat().map((target) => samplerOf(target, step)),
  ];
  const [empty, ...results] = await inTurns(workerd, samplers, { rounds: WAKE_UPS, warmUp: 4, summarize: median });
  for (const [index, [, stored]] of pairs.entries()) {
    const [base, ms] = results.slice(2 * index);
    const target = verdict(`6 × empty (${empty.toFixed(2)})`, ms <= 6 * empty);
    yield [labelOf(stored, `${title}, ms`), base.toFixed(2), ms.toFixed(2), `${ratio(ms, empty)} × empty`, target];
    const bytes = await mostBytesRead(workerd, stored, step);
    const label = labelOf(stored, `${title}, most MB read`);
    yield [label, "", (bytes / 1e6).toFixed(2), "", verdict(MAX_WAKE_UP_BYTES / 1e6, bytes <= MAX_WAKE_UP_BYTES)];
  }
}

/** @param {Setup} setup */
async function* slowest(workerd, { type, pairs, jobs }) {
  const pair = pairs.at(-1);
  const measure = (target) => sampleRequests(workerd, target, () => ["repeat", { steps: CYCLE, times: 1 }], jobs);
  yield slowestRow(`${cycleName(type)} at ${count(pair[1].jobs)}`, pair, measure);
}

/** `space` is first, so that the others measure queues that have been replaced. */
export const BACKLOG_MEASURES = [space, cpu, inside, rows, wake, slowest];

/** Yields the rows of the table for one type of queue. */
export async function* measureBacklogs(workerd, { type, sizes, jobs, measures }) {
  yield [`A ${type} of ${JOB_BYTES}-byte jobs`, "plain", "Cachelet", "ratio", "target"];
  const pairs = sizes.map((size) => ["Plain", "Stored"].map((kind) => targetOf(kind, type, size)));
  for (const target of pairs.flat())
    await metered(workerd, target, () => inBatches(workerd, target, ["add"], target.jobs));
  for (const measure of measures) yield* measure(workerd, { type, pairs, jobs });
}
