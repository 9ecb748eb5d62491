// @ts-check
// The CPU time that `cachelet serve` and Redis spend on every data command, pipelined over one TCP connection.
// commands/cases.txt lists the cases. CACHELET_BENCH_ROWS selects some, and CACHELET_BENCH_SIZES sets the sizes of keys.
import { fileURLToPath } from "node:url";
import { openSync } from "../../dist/platform/node.js";
import { redisJsonServer, referenceServer } from "../../scripts/servers.mjs";
import { declarationOf } from "../simulator/commands.mjs";
import { runScaling } from "./commands/scaling.mjs";
import { Subject } from "./commands/subject.mjs";
import { CASES, constantsFor, encode, FIXTURES, fixturesOf, templatesOf, workload } from "./commands/workload.mjs";
import { isSelected, median, ratio, table } from "./measure.mjs";
import { startCachelet, startRedis } from "./peers.mjs";

const SIZES = (process.env.CACHELET_BENCH_SIZES ?? "10,10000,100000").split(",").map(Number);

/** A pipeline grows until it takes this much CPU time, or has this many calls. */
const TARGET_MS = 5;
const MAX_CALLS = 4000;

/** A case whose round takes longer than this, with its preparation, gets fewer rounds. */
const SLOW_ROUND_MS = 25;

/** @typedef {Record<string, Record<string, number>[]>} Results Nanoseconds per call, by case, size and server. */

/**
 * The closest case that Redis can run, for the commands that it lacks.
 * @type {(line: string) => string}
 */
const forRedis = (line) => line.replace(/^DELIFEQ (\S+)/, "DELEX $1 IFEQ").replace(/^DUMP\w+ (\S+).*/, "DUMP $1");

/** @param {string} line */
function referenceFor(line) {
  const { group, since } = declarationOf(templatesOf(line)[0]);
  return group === "json" ? "json" : parseFloat(since) > 7.4 ? "redis8" : "redis";
}

/** @param {ReturnType<typeof referenceFor>} name */
async function startReference(name) {
  const { program, args } =
    name === "json" ? await redisJsonServer() : { program: await referenceServer(name), args: [] };
  return new Subject("Redis", await startRedis(args, program));
}

/** @param {number} size */
async function dumpOfHash(size) {
  const db = openSync();
  for (const [name, ...args] of FIXTURES.hash("hash", size)) db.call(String(name), ...args);
  const dump = /** @type {Uint8Array} */ (db.binary().dump("hash"));
  await db.close();
  return dump;
}

/**
 * Nanoseconds per call on each server.
 * @param {Subject[]} subjects
 * @param {string} line
 * @param {number} size
 * @param {ReturnType<typeof constantsFor>} constants
 */
async function measure(subjects, line, size, constants) {
  for (const subject of subjects) await subject.prepare(fixturesOf(line), size);
  let calls = 1;
  /** @type {Record<string, Buffer[]>} */
  const requests = {};
  async function round() {
    const times = [];
    for (const subject of subjects) {
      const own = subject.name === "Redis" ? forRedis(line) : line;
      requests[calls + own] ??= Object.values(workload(own, { size, calls, constants })).map(encode);
      times.push(await subject.measure(requests[calls + own]));
    }
    return times;
  }

  // Redis sets the number of calls, because it needs no warm-up.
  let reference;
  for (;;) {
    reference = (await round())[subjects.length - 1];
    const preparationLimit = line.includes("!") ? (2 * SLOW_ROUND_MS) / reference.total : Infinity;
    const factor = Math.min(TARGET_MS / reference.measured, MAX_CALLS / calls, preparationLimit, 100);
    if (factor < 1.5) break;
    calls = Math.round(calls * factor);
  }
  // V8 optimizes a command during its first rounds.
  const [warmUps, count] = reference.total > SLOW_ROUND_MS ? [0, 3] : [size === SIZES[0] ? 6 : 1, 5];
  const rounds = [];
  while (rounds.length < warmUps + count) rounds.push(await round());
  for (const subject of subjects) await subject.checkErrors(line);
  const counted = rounds.slice(warmUps);
  return Object.fromEntries(
    subjects.map(({ name }, i) => [name, (median(counted.map((times) => times[i].measured)) * 1e6) / calls]),
  );
}

/**
 * @param {Results} results
 * @param {string[]} builds
 */
function report(results, builds) {
  const heads = SIZES.flatMap((size) => [`N=${size}`, ...builds.map((name) => `${name} / Redis`)]);
  const rows = Object.entries(results).map(([line, sizes]) => [
    line,
    ...sizes.flatMap((times) => [times.Cachelet.toFixed(0), ...builds.map((name) => ratio(times[name], times.Redis))]),
    // The growth from the second largest size to the largest.
    ...["Cachelet", "Redis"].map((name) => ratio(sizes[sizes.length - 1][name], (sizes.at(-2) ?? sizes[0])[name])),
  ]);
  table([["ns of CPU time per call", ...heads, "growth", "in Redis"], ...rows]);
  for (const name of builds) {
    for (const [i, size] of SIZES.entries()) {
      const ratios = Object.entries(results).map(([line, sizes]) => ({ line, value: sizes[i][name] / sizes[i].Redis }));
      const mean = Math.exp(ratios.reduce((sum, { value }) => sum + Math.log(value), 0) / ratios.length);
      console.log(`${name} / Redis, N=${size}: geometric mean ${mean.toFixed(2)} over ${ratios.length} cases`);
      for (const { line, value } of ratios) if (value > 2) console.log(`  ${value.toFixed(2)}  ${line}`);
    }
  }
}

/** @param {{ against?: string }} options */
export async function run({ against }) {
  if (!SIZES.every((size) => /^10+$/.test(String(size))))
    throw new Error("CACHELET_BENCH_SIZES must list powers of ten");
  const builds = {
    Cachelet: fileURLToPath(new URL("../../dist", import.meta.url)),
    ...(against && { before: against }),
  };
  const own = [];
  /** @type {Record<string, Subject>} */
  const references = {};
  /** @type {Results} */
  const cases = {};
  try {
    for (const [name, dist] of Object.entries(builds)) own.push(new Subject(name, await startCachelet([], dist)));
    for (const subject of own) await subject.warmUp();
    for (const size of SIZES) {
      const constants = constantsFor(size, await dumpOfHash(size));
      for (const line of CASES.filter(isSelected)) {
        const reference = (references[referenceFor(line)] ??= await startReference(referenceFor(line)));
        (cases[line] ??= []).push(await measure([...own, reference], line, size, constants));
      }
    }
  } finally {
    for (const subject of [...own, ...Object.values(references)]) subject.stop();
  }
  if (CASES.some(isSelected)) report(cases, Object.keys(builds));
  return { cases, scaling: await runScaling(builds) };
}
