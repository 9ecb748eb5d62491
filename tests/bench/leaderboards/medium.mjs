// Sorted sets that would fit in memory whole, so that a build without parts can run them too. Each build has its own workerd.
import { buildsInTurns, count, IDLE_MS, metered } from "../maxstorage/workerd.mjs";
import { median, ratio } from "../measure.mjs";
import { targetOf, TOP_LENGTH } from "./data.mjs";
import { fill, interrupt, rowsPerStep, settle, single, WAKE_UPS } from "./prepare.mjs";

/** The first is too small for parts. Whole, the last nearly fills memory. */
const BUSY_SIZES = [1_000, 30_000, 250_000];
const COLD_SIZES = [30_000, 250_000];
const STEPS_PER_REQUEST = 200;

/** More than memory holds, so writing them unloads everything else. */
const SESSIONS = 60_000;
const COLD_WRITES = 5;

/** Loading a whole set for each command is slow, so `several` measures fewer commands. */
const SEVERAL_DIVISOR = 10;

const rowOf = (label, results, digits) => [
  label,
  ...results.map((result) => result.toFixed(digits)),
  ...(results.length > 1 ? [ratio(...results)] : []),
];

/** Runs `work` for one build at a time, and returns the results. */
async function forEach(builds, work) {
  const results = [];
  for (const workerd of builds) results.push(await work(workerd));
  return results;
}

async function meanMicros(builds, target, action, step, commands, times = STEPS_PER_REQUEST) {
  const turns = { rounds: Math.ceil(commands / times), warmUp: 3 };
  const means = await buildsInTurns(builds, [action, target, { step, times }], turns);
  return means.map((ms) => (1_000 * ms) / times);
}

async function prepared(builds, members, options) {
  const target = targetOf("Stored", members, options);
  await forEach(builds, (workerd) => fill(workerd, target));
  return target;
}

/** A board that is in constant use. */
async function* busy(builds, commands) {
  for (const members of BUSY_SIZES) {
    const target = await prepared(builds, members);
    await forEach(builds, (workerd) => settle(workerd, target));
    const titles = { increment: "ZINCRBY", rank: "ZREVRANK", top: `top ${TOP_LENGTH}` };
    for (const [step, title] of Object.entries(titles)) {
      const label = `${count(members)} in use: ${title}`;
      yield rowOf(`${label}, µs`, await meanMicros(builds, target, "repeat", step, commands), 0);
      yield rowOf(`${label} without RPC, µs`, await meanMicros(builds, target, "repeatInside", step, commands), 0);
    }
    const rows = await forEach(builds, (workerd) => rowsPerStep(workerd, target, "increment", 4 * commands));
    yield rowOf(`${count(members)} in use: billed rows for ZINCRBY`, rows, 2);
    await forEach(builds, ({ call }) => call("repeat", target, { step: "verify", times: 1 }));
  }
}

async function wakeUpMs(workerd, target) {
  const samples = [];
  for (let round = 0; round < WAKE_UPS.warmUp + WAKE_UPS.rounds; round++) {
    await interrupt(workerd, target);
    samples.push(await workerd.time("repeat", target, { step: "rank", times: 1 }));
  }
  return median(samples.slice(WAKE_UPS.warmUp));
}

/** Returns the median CPU time and rows of a write to a board that sessions have pushed out of memory. */
async function coldWrite(workerd, target) {
  const { call, mainThreadMs } = workerd;
  const times = [];
  const rows = [];
  await metered(workerd, target, async () => {
    for (let round = 0; round < COLD_WRITES; round++) {
      await call("writeSessions", target, { sessions: SESSIONS });
      await call("idle", null, { ms: IDLE_MS });
      const start = mainThreadMs();
      const { rowsWritten } = await call("counted", target, single("increment"));
      times.push(mainThreadMs() - start);
      await call("idle", null, { ms: IDLE_MS });
      rows.push(rowsWritten + (await call("counts")).rowsWritten);
    }
  });
  return { ms: median(times), rows: median(rows) };
}

/** A board that is not in memory. */
async function* cold(builds) {
  let target;
  for (const members of COLD_SIZES) {
    target = await prepared(builds, members, { isCold: true });
    const times = await forEach(builds, (workerd) => wakeUpMs(workerd, target));
    yield rowOf(`${count(members)}: wake-up to ZREVRANK, ms`, times, 1);
  }
  const results = await forEach(builds, (workerd) => coldWrite(workerd, target));
  const label = `${count(target.members)} beside sessions: a cold ZINCRBY`;
  yield rowOf(
    `${label}, ms`,
    results.map(({ ms }) => ms),
    1,
  );
  yield rowOf(
    `${label}, billed rows`,
    results.map(({ rows }) => rows),
    0,
  );
}

/** Boards that are used in turn. Whole, four fill memory and eight do not fit. */
async function* several(builds, commands) {
  const times = Math.ceil(commands / SEVERAL_DIVISOR);
  for (const sets of [4, 8]) {
    const target = await prepared(builds, 100_000, { sets });
    const label = `${sets} boards of ${count(target.members)} in turn`;
    const micros = await meanMicros(builds, target, "repeat", "increment", times, STEPS_PER_REQUEST / SEVERAL_DIVISOR);
    yield rowOf(`${label}: ZINCRBY, µs`, micros, 0);
    const rows = await forEach(builds, (workerd) => rowsPerStep(workerd, target, "increment", times));
    yield rowOf(`${label}: billed rows for ZINCRBY`, rows, 2);
  }
}

export const MEDIUM_MEASURES = [busy, cold, several];

/**
 * Yields the rows of the table.
 * @param {object[]} builds The workerd of this build, and optionally that of an earlier one.
 */
export async function* measureMedium(builds, commands, measures) {
  yield ["Smaller leaderboards", "Cachelet", ...(builds.length > 1 ? ["before", "ratio"] : [])];
  for (const measure of measures) yield* measure(builds, commands);
}
