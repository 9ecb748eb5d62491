// cachelet/rate-limit beside @upstash/ratelimit, on the same Durable Object. docs/benchmarks.md describes the method.
import { join } from "node:path";
import { withWorkerd } from "./cloudflare/runtime.mjs";
import { median, ratio, table } from "./measure.mjs";

const LIBRARIES = ["Cachelet", "Upstash, REST", "Upstash, RPC"];
const ALGORITHMS = ["sliding-window", "fixed-window", "token-bucket"];
const WARM_UP_ROUNDS = 5;
const ROUNDS = 21;
const DECISIONS_PER_ROUND = 200;
const METERED_DECISIONS = 5_000;
const FLOOD_REQUESTS = 10_000;

const WORKLOADS = [
  ...ALGORITHMS.map((algorithm) => ({ label: algorithm, algorithm, window: "1m", identifiers: 100 })),
  // The largest state: one identifier has requests in every slice of its window.
  { label: "sliding-window, full", algorithm: "sliding-window", window: "60ms", identifiers: 1 },
];

const RUNS = WORKLOADS.flatMap(({ label, algorithm, window, identifiers }, workload) =>
  LIBRARIES.map((library, at) => ({
    label,
    library,
    options: { algorithm, limit: 1_000, window, prefix: `r${workload}-${at}:` },
    times: DECISIONS_PER_ROUND,
    identifiers,
  })),
);

/** Metering costs CPU time, so it has a workerd of its own. */
const start = (isMetered, work) =>
  withWorkerd(work, {
    directory: join(import.meta.dirname, "rate-limit"),
    durableObjects: { CACHE: "Cache" },
    bindings: { IS_METERED: isMetered },
  });

/** Returns each run's CPU time per decision, in microseconds. */
async function cpuTimes({ time }) {
  const samples = RUNS.map(() => []);
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++)
    for (const [at, run] of RUNS.entries()) samples[at].push((1000 * (await time("decide", run))) / run.times);
  return samples.map((times) => median(times.slice(WARM_UP_ROUNDS)));
}

/** Returns the calls and written rows per decision. */
async function billed({ call }, run) {
  // Upstash's scripts have a flag that only the REST API accepts, so RPC can run them but not load them.
  await call("decide", { ...run, library: "Upstash, REST", times: 1 });
  await call("decide", run);
  await call("counts");
  await call("decide", { ...run, times: METERED_DECISIONS });
  const { calls, rowsWritten } = await call("counts");
  return [calls, rowsWritten].map((count) => (count / METERED_DECISIONS).toFixed(3));
}

/** Sends each refused decision as an HTTP request of its own. */
async function flood({ call }) {
  const run = { library: "Cachelet", options: { limit: 1, window: "1h" }, times: 1, identifiers: 1 };
  await call("decide", run);
  await call("counts");
  const began = performance.now();
  for (let request = 0; request < FLOOD_REQUESTS; request++) await call("decide", { ...run, isAllowed: false });
  const seconds = (performance.now() - began) / 1000;
  const { calls, rowsWritten } = await call("counts");
  return [
    ["Refused requests", "seconds", "calls", "rows written", "target"],
    [FLOOD_REQUESTS, seconds.toFixed(1), calls, rowsWritten, `20 calls: ${calls <= 20 ? "met" : "MISSED"}`],
  ];
}

export async function run() {
  const times = await start(false, cpuTimes);
  const decisions = [["Allowed decision", "library", "calls", "rows written", "CPU, µs", "Cachelet ×"]];
  for (const [at, each] of RUNS.entries()) {
    // An empty store, so that no run pays for a snapshot of another's writes.
    const costs = await start(true, (workerd) => billed(workerd, each));
    const ours = times[at - (at % LIBRARIES.length)];
    decisions.push([each.label, each.library, ...costs, Math.round(times[at]), ratio(ours, times[at])]);
  }
  table(decisions);
  const refusals = await start(true, flood);
  table(refusals);
  return { decisions, refusals };
}
