// `cachelet serve --maxstorage` with much more data than memory, through a `kill -9` in the middle of its writes.
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Raw, startServer } from "../../clients/_server.mjs";
import { until } from "../../support/wait.mjs";
import { keyOf, scattered, VALUE_BYTES, valueOf } from "./data.mjs";

/** Keys per MSET, and GETs per pipeline. */
const BATCH = 100;

/** How many scattered keys are verified, and how many of the last acknowledged ones. */
const SAMPLE = 20_000;
const LATEST = 1_000;

export const peakMegabytes = ({ pid }) =>
  Math.round(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))[1] / 1024);

/** The user and system time of a process. /proc counts it in hundredths of a second. */
export function cpuSeconds({ pid }) {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ").slice(11, 13).map(Number);
  return ((user + system) / 100).toFixed(2);
}

export function directoryBytes(directory) {
  // A running server may delete a file that has been listed.
  const sizeOf = (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0;
  return readdirSync(directory).reduce((sum, name) => sum + sizeOf(name), 0);
}

async function secondsOf(work) {
  const start = performance.now();
  await work();
  return ((performance.now() - start) / 1_000).toFixed(2);
}

const batchAt = (first) => Array.from({ length: BATCH }, (_, at) => first + at);

async function write(client, first) {
  const reply = await client.call("MSET", ...batchAt(first).flatMap((index) => [keyOf(index), valueOf(index)]));
  if (reply !== "OK") throw new Error(`MSET failed: ${reply}`);
}

async function verify(client, index) {
  if ((await client.call("GET", keyOf(index))) !== valueOf(index)) throw new Error(`${keyOf(index)} is wrong`);
}

export async function measureServer(gigabytes, maxmemory) {
  const keys = Math.ceil((gigabytes * 2 ** 30) / VALUE_BYTES / BATCH) * BATCH;
  const directory = mkdtempSync(join(tmpdir(), "cachelet-bench-"));
  let server, client;
  const start = async () => {
    const limits = ["--maxmemory", maxmemory, "--maxstorage", `${Math.ceil(2 * gigabytes)}gb`];
    server = await startServer({ args: [...limits, "--storage", directory, "--appendonly", "yes"] });
    client = await Raw.open(server.port);
    await until("the data is loaded", async () => (await client.call("PING")) === "PONG");
  };
  try {
    await start();
    const load = await secondsOf(async () => {
      for (let first = 0; first < keys; first += BATCH) await write(client, first);
    });
    const [loadCpu, loadPeak] = [cpuSeconds(server), peakMegabytes(server)];
    const interrupted = Promise.allSettled([0, 1, 2, 3].map((at) => write(client, keys + at * BATCH)));
    await once(client.socket, "data");
    await server.stop("SIGKILL");
    await interrupted;
    const restart = await secondsOf(() => start().then(() => verify(client, keys - 1)));
    const restartCpu = cpuSeconds(server);
    const size = await client.call("DBSIZE");
    if (size < keys) throw new Error(`${keys - size} keys are lost`);
    const reading = await secondsOf(async () => {
      for (let step = 0; step < SAMPLE; step += BATCH)
        await Promise.all(batchAt(step).map((at) => verify(client, scattered(at, keys))));
    });
    for (let index = Math.max(keys - LATEST, 0); index < size; index++) await verify(client, index);
    return [
      [`cachelet serve, ${gigabytes} GB, maxmemory ${maxmemory}`, ""],
      [`Writing ${keys.toLocaleString("en-US")} keys, s`, `${load} (CPU ${loadCpu})`],
      ["Peak RSS while writing, MB", loadPeak],
      ["Start to first GET after kill -9, s", `${restart} (CPU ${restartCpu})`],
      [`Verifying ${SAMPLE.toLocaleString("en-US")} scattered keys, s`, reading],
      ["Peak RSS after the restart, MB", peakMegabytes(server)],
      ["Directory, × live data", (directoryBytes(directory) / size / VALUE_BYTES).toFixed(3)],
    ];
  } finally {
    await server?.stop("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  }
}
