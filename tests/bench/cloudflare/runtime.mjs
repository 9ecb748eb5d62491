// Runs the benchmark's Worker in workerd, and measures the CPU time of that process.
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { root } from "../../../scripts/shell.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { median } from "../measure.mjs";

/** The process ID of the workerd that this process started. */
export function findWorkerd() {
  if (!existsSync("/proc/self/schedstat")) throw new Error("this benchmark reads CPU times from /proc and needs Linux");
  const children = readdirSync("/proc").filter((pid) => {
    try {
      return new RegExp(`^\\d+ \\(workerd\\) [^Z] ${process.pid} `).test(readFileSync(`/proc/${pid}/stat`, "utf8"));
    } catch {
      // Not a process, or one that has exited.
      return false;
    }
  });
  if (children.length !== 1) throw new Error(`expected one workerd process, found ${children.length}`);
  return children[0];
}

/** Sums the scheduler's nanosecond counters of all threads. /proc/PID/stat only counts in steps of 10 ms. */
export function cpuMs(pid) {
  const nanoseconds = (thread) => Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"));
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanoseconds(thread), 0) / 1e6;
}

/**
 * Starts workerd with empty storage, passes it to `work`, and stops it. It runs `bundle`, or else the worker.mjs in
 * `directory`. The other options are Miniflare's.
 */
export async function withWorkerd(work, { directory = import.meta.dirname, bundle, ...options } = {}) {
  bundle ??= await bundleWorker(`export * from "./worker.mjs"; export { default } from "./worker.mjs";`, {
    directory,
    wasm: readFileSync(join(root, "dist/wasm/cachelet.wasm")),
  });
  const miniflare = startWorker(bundle, {
    production: { except: { all: "its checks would add to the measurements" } },
    durableObjects: { CACHE: "Cache", PLAIN: "Plain" },
    // Bypasses Miniflare's own entry Worker, which would add to every measurement.
    unsafeDirectSockets: [{ host: "127.0.0.1" }],
    ...options,
  });
  try {
    const url = await miniflare.unsafeGetDirectURL();
    const pid = findWorkerd();
    /** Runs one of the Worker's actions and returns its result. */
    const call = async (action, argument) => {
      // A new connection each time: after a long action, workerd may close a connection just as it is reused.
      const sent = request(url, { method: "POST", agent: false }).end(JSON.stringify({ action, argument }));
      const [response] = await once(sent, "response");
      const body = await text(response);
      if (response.statusCode !== 200) throw new Error(`${action}: ${body}`);
      return JSON.parse(body);
    };
    /** Runs an action and returns workerd's CPU time in milliseconds. */
    const time = async (action, argument) => {
      const start = cpuMs(pid);
      await call(action, argument);
      return cpuMs(pid) - start;
    };
    return await work({ call, time, url, cpuMs: () => cpuMs(pid) });
  } finally {
    await miniflare.dispose();
  }
}

/**
 * Runs the functions in turns, after `warmUp` unrecorded rounds. Each returns the CPU time of one request.
 * Returns their medians, less the median of a request that does nothing.
 */
export async function medians({ time }, samplers, { rounds, warmUp }) {
  const all = [() => time("nothing"), ...samplers];
  const samples = all.map(() => []);
  for (let round = -warmUp; round < rounds; round++) {
    for (const [index, sample] of all.entries()) {
      const ms = await sample();
      if (round >= 0) samples[index].push(ms);
    }
  }
  const [overhead, ...results] = samples.map(median);
  return results.map((ms) => ms - overhead);
}
