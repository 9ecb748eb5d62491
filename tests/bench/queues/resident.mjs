// Queues that stay whole in memory: short ones with `maxstorage`, and any without it. Each build has its own workerd.
import { buildsInTurns, count } from "../maxstorage/workerd.mjs";
import { ratio } from "../measure.mjs";
import { targetOf } from "./data.mjs";

const ROUNDS = 20;
const WARM_UP = 5;

/** 1,500 jobs take less than 256 KB, also in a stream that waits to be trimmed. */
const QUEUES = [
  { kind: "Stored", jobs: 1_500, title: "with maxstorage" },
  { kind: "InMemory", jobs: 1_500, title: "without maxstorage" },
  { kind: "InMemory", jobs: 50_000, title: "without maxstorage" },
];

/** RPC and the log's rows would hide a change in the engine, so two workloads use the object's sync client. */
const WORKLOADS = [
  { title: "add and take, by RPC", action: "repeat", times: 100, options: { steps: ["add", "take"], times: 100 } },
  {
    title: "add and take",
    action: "inBatches",
    times: 2_000,
    options: { steps: ["add", "take"], jobs: 2_000, batch: 1 },
  },
  { title: "read the middle", action: "inBatches", times: 2_000, options: { steps: ["range"], jobs: 2_000, batch: 1 } },
];

/** Returns each build's mean CPU time in microseconds, which includes checkpoints. */
async function measure(builds, target, { action, times, options }) {
  const means = await buildsInTurns(builds, [action, target, options], { rounds: ROUNDS, warmUp: WARM_UP });
  return means.map((ms) => (1_000 * ms) / times);
}

/**
 * Yields the rows of the table.
 * @param {object[]} builds The workerd of this build, and optionally that of an earlier one.
 * @param {("list" | "stream")[]} types
 */
export async function* measureResident(builds, types) {
  const isCompared = builds.length > 1;
  yield ["In memory, µs", "Cachelet", ...(isCompared ? ["before", "ratio"] : [])];
  for (const type of types) {
    for (const { kind, jobs, title } of QUEUES) {
      const target = targetOf(kind, type, jobs);
      for (const { call } of builds) await call("inBatches", target, { steps: ["add"], jobs });
      for (const workload of WORKLOADS) {
        const micros = await measure(builds, target, workload);
        const label = `A ${type} of ${count(jobs)} ${title}: ${workload.title}`;
        yield [label, ...micros.map((value) => value.toFixed(1)), ...(isCompared ? [ratio(...micros)] : [])];
      }
    }
  }
}
