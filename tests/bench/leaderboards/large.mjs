// Large sorted sets with `maxstorage`, beside plain SQLite objects. All sizes take turns in one workerd, so they can be compared.
import { sampleRequests, slowestRow } from "../maxstorage/slowest.mjs";
import { count, inTurns, metered, sum, verdict } from "../maxstorage/workerd.mjs";
import { ratio } from "../measure.mjs";
import { BATCH, ENTRY_BYTES, targetOf, TOP_LENGTH } from "./data.mjs";
import { fill, inBatches, interrupt, rowsPerStep, settle, single, WAKE_UPS } from "./prepare.mjs";

/**
 * @typedef {import("./data.mjs").Target} Target
 * @typedef {object} Setup
 * @property {[plain: Target, stored: Target][]} pairs One for each size.
 * @property {number} commands The number of commands to measure.
 */

const CHANGES_PER_SCORE = 3;
const STEPS_PER_REQUEST = 200;
const MAX_WAKE_UP_BYTES = 4e6;

/** The rank's target applies from this size on. */
const MIN_RANKED_MEMBERS = 5_000_000;

const TITLES = {
  increment: "ZINCRBY",
  rank: "ZREVRANK",
  top: `top ${TOP_LENGTH}`,
  updateMany: `ZADD of ${count(BATCH)}`,
  slide: "ZADD, ZREMRANGEBYSCORE",
  delay: "ZADD, ZPOPMIN",
};

/** @param {Target} target */
const labelOf = (target, title) => `${count(target.members)}: ${title}`;

const pairOf = (members, options) => ["Plain", "Stored"].map((kind) => targetOf(kind, members, options));

/** The plain object counts rows to find a rank, so it gets few of these. */
const PLAIN_RANKS_PER_REQUEST = 4;

/** @param {Target} target */
function stepsPerRequest({ kind }, step) {
  if (step === "updateMany") return 1;
  return step === "rank" && kind === "Plain" ? PLAIN_RANKS_PER_REQUEST : STEPS_PER_REQUEST;
}

/**
 * Yields each size's mean CPU time for a step. A median would leave out merges and checkpoints.
 * @param {Setup} setup
 * @param {"repeat" | "repeatInside"} action
 * @param {(target: Target) => number | undefined} maxRatioOf
 */
async function* cpuRows(workerd, { pairs, commands }, action, step, maxRatioOf = () => undefined) {
  const targets = pairs.flat();
  const samplerOf = (target) => () => workerd.time(action, target, { step, times: stepsPerRequest(target, step) });
  const summarize = (samples) => sum(samples) / samples.length;
  const rounds = Math.ceil(commands / STEPS_PER_REQUEST);
  const means = await inTurns(workerd, targets.map(samplerOf), { rounds, warmUp: 3, summarize });
  const micros = means.map((ms, index) => (1_000 * ms) / stepsPerRequest(targets[index], step));
  for (const [index, [, stored]] of pairs.entries()) {
    const [base, own] = micros.slice(2 * index);
    const maxRatio = maxRatioOf(stored);
    yield [
      labelOf(stored, `${TITLES[step]}${action === "repeat" ? "" : " without RPC"}, µs`),
      Math.round(base),
      Math.round(own),
      `${(own / base).toPrecision(3)} ×`,
      maxRatio ? verdict(`${maxRatio} × plain`, own <= maxRatio * base) : "",
    ];
  }
}

/** @param {Setup} setup */
async function* billedRows(workerd, { pairs }, step, times, maxRows) {
  for (const [plain, stored] of pairs) {
    const base = await rowsPerStep(workerd, plain, step, Math.ceil(times / 10));
    const own = await rowsPerStep(workerd, stored, step, times);
    const target = maxRows ? verdict(maxRows, own <= maxRows) : "";
    yield [labelOf(stored, `billed rows for ${TITLES[step]}`), base.toFixed(2), own.toFixed(2), "", target];
  }
}

/**
 * Changes every score several times, then random ones as `settle()` does, and lets the object become idle.
 * @param {Setup} setup
 */
async function* space(workerd, { pairs }) {
  for (const [plain, stored] of pairs) {
    const live = stored.members * ENTRY_BYTES;
    let peak = await inBatches(workerd, stored, "rescoreBatch", CHANGES_PER_SCORE * stored.members);
    // The meter shows when the background work has finished.
    await metered(workerd, stored, async () => (peak = Math.max(peak, await settle(workerd, stored))));
    // The plain object updates its rows in place, so changing their scores would change little.
    const base = await workerd.call("size", plain);
    const own = await workerd.call("size", stored);
    const label = labelOf(stored, `space after ${CHANGES_PER_SCORE} changes of every score, × live data`);
    yield [label, ratio(base, live), ratio(own, live), `peak ${ratio(peak, live)}`, verdict("3", own <= 3 * live)];
  }
}

/** @param {Setup} setup */
async function* cpu(workerd, setup) {
  yield* cpuRows(workerd, setup, "repeat", "increment", () => 5);
  yield* cpuRows(workerd, setup, "repeat", "rank", ({ members }) => (members >= MIN_RANKED_MEMBERS ? 0.01 : undefined));
  yield* cpuRows(workerd, setup, "repeat", "top", () => 3);
  yield* cpuRows(workerd, setup, "repeat", "updateMany");
}

/**
 * RPC can cost more than the work itself, which brings the ratios of `cpu` closer to 1.
 * @param {Setup} setup
 */
async function* inside(workerd, setup) {
  for (const step of ["increment", "rank", "top"]) yield* cpuRows(workerd, setup, "repeatInside", step);
}

/** @param {Setup} setup */
async function* rows(workerd, setup) {
  yield* billedRows(workerd, setup, "increment", 4 * setup.commands, 3);
  yield* billedRows(workerd, setup, "updateMany", Math.ceil((4 * setup.commands) / BATCH));
}

/** Returns the most bytes that a wake-up reads up to its first rank. */
async function mostBytesRead(workerd, target) {
  let most = 0;
  await metered(workerd, target, async () => {
    for (let round = 0; round < WAKE_UPS.rounds; round++) {
      await interrupt(workerd, target);
      most = Math.max(most, (await workerd.call("counted", target, single("rank"))).bytesRead);
    }
  });
  return most;
}

/** @param {Setup} setup */
async function* wake(workerd, { pairs }) {
  const samplerOf = (target) => async () => {
    await interrupt(workerd, target);
    return workerd.time("repeat", target, { step: target.members > 0 ? "rank" : "rankNothing", times: 1 });
  };
  const [empty, ...results] = await inTurns(workerd, [targetOf("Stored", 0), ...pairs.flat()].map(samplerOf), WAKE_UPS);
  for (const [index, [, stored]] of pairs.entries()) {
    const [base, ms] = results.slice(2 * index);
    const figures = [base.toFixed(2), ms.toFixed(2), `${ratio(ms, empty)} × empty`];
    const target = verdict(`6 × empty (${empty.toFixed(2)})`, ms <= 6 * empty);
    yield [labelOf(stored, "wake-up to ZREVRANK, ms"), ...figures, target];
    const bytes = await mostBytesRead(workerd, stored);
    const label = labelOf(stored, "wake-up to ZREVRANK, most MB read");
    yield [label, "", (bytes / 1e6).toFixed(2), "", verdict(MAX_WAKE_UP_BYTES / 1e6, bytes <= MAX_WAKE_UP_BYTES)];
  }
}

/** @param {Setup} setup */
async function* slowest(workerd, { pairs, commands }) {
  const measureOf = (step, requests) => (target) => sampleRequests(workerd, target, () => single(step), requests);
  for (const pair of pairs) {
    const titleOf = (step) => `${TITLES[step]} at ${count(pair[1].members)}`;
    yield slowestRow(titleOf("increment"), pair, measureOf("increment", commands));
    const batches = Math.ceil(commands / STEPS_PER_REQUEST);
    yield slowestRow(titleOf("updateMany"), pair, measureOf("updateMany", batches), (medianMs) => 10 * medianMs);
  }
}

/** `space` is first, so that the others measure sets whose scores have all changed. */
export const LARGE_MEASURES = [space, cpu, inside, rows, wake, slowest];

/** Yields the rows of the table for leaderboards. Each measure ends with a check of some ranks. */
export async function* measureLarge(workerd, sizes, commands, measures) {
  yield ["Leaderboards", "plain", "Cachelet", "ratio", "target"];
  const pairs = sizes.map((members) => pairOf(members));
  for (const target of pairs.flat()) await fill(workerd, target);
  for (const [, stored] of pairs) await settle(workerd, stored);
  for (const measure of measures) {
    yield* measure(workerd, { pairs, commands });
    for (const target of pairs.flat()) await workerd.call("repeat", target, { step: "verify", times: 1 });
  }
}

/** Yields the rows of the table for a sliding window, and then for delayed jobs. */
export async function* measureWindows(workerd, members, commands) {
  yield ["Adding at one end and removing at the other", "plain", "Cachelet", "ratio", "target"];
  const setup = { pairs: [pairOf(members, { isWindow: true })], commands };
  for (const target of setup.pairs[0]) await fill(workerd, target);
  for (const step of ["slide", "delay"]) {
    yield* billedRows(workerd, setup, step, 4 * commands);
    yield* cpuRows(workerd, setup, "repeat", step);
    yield* cpuRows(workerd, setup, "repeatInside", step);
  }
}
