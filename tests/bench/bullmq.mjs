// BullMQ with a backlog that is far larger than memory, on a server with `maxstorage`. It needs Linux.
//
//   npm run bench -- bullmq
//
//   CACHELET_BENCH_SIZES=1000000          the numbers of jobs
//   CACHELET_BENCH_ROWS='delayed'         some of: waiting, prioritized, delayed and overdue
//   CACHELET_BENCH_REQUESTS=10000         the jobs that are processed before a `kill -9`, and again after it
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Queue, Worker } from "bullmq";
import { cpuSeconds, directoryBytes, peakMegabytes } from "./maxstorage/server.mjs";
import { count, option, print } from "./maxstorage/workerd.mjs";
import { isSelected } from "./measure.mjs";
import { jobOf } from "./queues/data.mjs";
import { hash } from "./sessions/data.mjs";

const BULK = 1_000;
const CONCURRENCY = 10;
const DAY_MS = 86_400_000;

const SAMPLE = Number(option("REQUESTS", 10_000));

/** A job that becomes due at a random time within a day, starting so many days from now. */
const dueIn = (days, number) => ({ timestamp: Date.now() + days * DAY_MS, delay: 1 + (hash(number) % DAY_MS) });

/** The options of a job in each state. Among the delayed jobs, enough for both samples are due. */
const STATES = {
  waiting: () => ({}),
  prioritized: (number) => ({ priority: 1 + (hash(number) % 100) }),
  delayed: (number) => dueIn(number < 2.1 * SAMPLE ? -1 : 1, number),
  overdue: (number) => dueIn(-1, number),
};

async function start(directory) {
  const server = fork(join(import.meta.dirname, "bullmq/server.mjs"), [directory]);
  const exited = once(server, "exit");
  const [port] = await Promise.race([once(server, "message"), exited]);
  if (!server.connected) throw new Error("the server did not start");
  const connection = { host: "127.0.0.1", port };
  const queue = new Queue("jobs", { connection });
  async function kill() {
    await queue.close();
    server.kill("SIGKILL");
    await exited;
  }
  return { server, connection, queue, kill };
}

async function add(queue, state, jobs) {
  for (let first = 0; first < jobs; first += BULK) {
    const numbers = Array.from({ length: Math.min(BULK, jobs - first) }, (_, index) => first + index);
    const optionsOf = (number) => ({ ...STATES[state](number), removeOnComplete: true });
    await queue.addBulk(numbers.map((number) => ({ name: "job", data: jobOf(number), opts: optionsOf(number) })));
  }
}

/** Processes a sample of jobs, and adds their numbers to `finished`. */
async function work(connection, finished) {
  const goal = finished.size + SAMPLE;
  const run = async ({ data }) => {
    const number = Number(data.slice(0, 10));
    if (data !== jobOf(number) || finished.has(number)) throw new Error(`job ${number} is corrupt, or ran twice`);
    finished.add(number);
  };
  const worker = new Worker("jobs", run, { connection, concurrency: CONCURRENCY });
  try {
    await new Promise((resolve, reject) => {
      worker.on("completed", () => finished.size >= goal && resolve());
      worker.on("failed", (_job, error) => reject(error));
      worker.on("error", reject);
    });
  } finally {
    await worker.close();
  }
}

async function* measure(state, jobs) {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-bench-"));
  const finished = new Set();
  let { server, connection, queue, kill } = await start(directory);
  async function microsPerJob(times, action) {
    const before = cpuSeconds(server);
    await action();
    return Math.round((1e6 * (cpuSeconds(server) - before)) / times);
  }
  const processSample = () => microsPerJob(SAMPLE, () => work(connection, finished));
  try {
    yield [`${count(jobs)} ${state} jobs`, ""];
    yield ["Server's CPU time to add a job, µs", await microsPerJob(jobs, () => add(queue, state, jobs))];
    yield ["Directory, bytes per job", Math.round(directoryBytes(directory) / jobs)];
    yield ["CPU time to process a job, µs", await processSample()];
    yield ["Peak RSS, MB", peakMegabytes(server)];
    await kill();
    ({ server, connection, queue, kill } = await start(directory));
    yield ["CPU time to start after kill -9, s", cpuSeconds(server)];
    yield ["CPU time to process a job after that, µs", await processSample()];
    const left = await queue.count();
    if (left !== jobs - finished.size) throw new Error(`${left} jobs are left after ${finished.size} of ${jobs}`);
  } finally {
    await kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

export async function run() {
  const tables = [];
  for (const jobs of option("SIZES", "1000000").split(",").map(Number))
    for (const state of Object.keys(STATES).filter(isSelected)) tables.push(await print(measure(state, jobs)));
  return tables;
}
