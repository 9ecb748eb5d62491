// Runs a benchmark's Worker, and measures its CPU time and billed rows. It needs Linux.
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { request } from "node:http";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { root } from "../../../scripts/shell.mjs";
import { workerdChildren } from "../../js/ps.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { table } from "../measure.mjs";

/** Longer than the timers that keep an object awake, so that it has finished its background work. */
export const IDLE_MS = 1_200;

export const option = (name, fallback) => process.env[`CACHELET_BENCH_${name}`] ?? fallback;
export const count = (value) => value.toLocaleString("en-US");
export const verdict = (target, isMet) => `${target}: ${isMet ? "met" : "MISSED"}`;
export const sum = (values) => values.reduce((total, value) => total + value, 0);

/**
 * Runs the worker.mjs of `directory` in workerd while `work` lasts, with the build in `dist`. The remaining options are
 * those of `startWorker()`. Storage is temporary by default.
 */
export async function withWorkerd({ directory, classes, dist = join(root, "dist"), ...options }, work) {
  const bundle = await bundleWorker(`export * from "./worker.mjs"; export { default } from "./worker.mjs";`, {
    directory,
    wasm: readFileSync(join(dist, "wasm/cachelet.wasm")),
    alias: { "cachelet/durable-object": resolve(dist, "cloudflare/durable-object.js") },
  });
  const others = workerdChildren();
  const miniflare = startWorker(bundle, {
    ...options,
    // On a slow machine, an object would otherwise hibernate while it waits for its turn.
    durableObjects: Object.fromEntries(classes.map((name) => [name, { className: name, unsafePreventEviction: true }])),
    // Bypasses Miniflare's own entry Worker, which would add to every measurement.
    unsafeDirectSockets: [{ host: "127.0.0.1" }],
  });
  try {
    const url = await miniflare.unsafeGetDirectURL();
    const pid = workerdChildren().find((child) => !others.includes(child));
    const tasks = `/proc/${pid}/task`;
    const threadMs = (task) => Number.parseInt(readFileSync(`${tasks}/${task}/schedstat`, "utf8")) / 1e6;
    const cpuMs = () => sum(readdirSync(tasks).map(threadMs));
    const call = async (...action) => {
      const [response] = await once(
        request(url, { method: "POST", agent: false }).end(JSON.stringify(action)),
        "response",
      );
      const body = await text(response);
      if (response.statusCode !== 200) throw new Error(`${action[0]}: ${body}`);
      return JSON.parse(body);
    };
    const time = async (...action) => {
      const start = cpuMs();
      await call(...action);
      return cpuMs() - start;
    };
    return await work({ url, call, time, mainThreadMs: () => threadMs(pid) });
  } finally {
    await miniflare.dispose();
  }
}

/** Returns what `work` and the background work after it add to the meter, on a new instance of an object. */
export async function metered({ call }, target, work) {
  await call("stop", target);
  await call("meter", null, { isOn: true });
  await call("counts");
  await work();
  await call("idle", null, { ms: IDLE_MS });
  await call("meter", null, { isOn: false });
  const counts = await call("counts");
  await call("stop", target);
  return counts;
}

export async function infoOf({ call }, target, field) {
  return Number(new RegExp(`^${field}:(\\d+)`, "m").exec(await call("info", target))[1]);
}

/** Runs the samplers in turns, and summarizes each one's CPU times, less those of a request that does nothing. */
export async function inTurns({ time }, samplers, { rounds, warmUp, summarize }) {
  const all = [() => time("nothing"), ...samplers];
  const samples = all.map(() => []);
  for (let round = 0; round < warmUp + rounds; round++) {
    // A sample can pay for the garbage of the one before it, so the order alternates.
    const turns = round % 2 === 0 ? [...all.entries()] : [...all.entries()].reverse();
    for (const [index, sample] of turns) samples[index].push(await sample(round));
  }
  const [overhead, ...results] = samples.map((times) => summarize(times.slice(warmUp)));
  return results.map((ms) => ms - overhead);
}

/**
 * Lets builds take turns at an action, each in its own workerd. Returns their mean CPU times in milliseconds, which include
 * checkpoints.
 */
export async function buildsInTurns(builds, action, { rounds, warmUp }) {
  const samples = builds.map(() => []);
  for (let round = 0; round < warmUp + rounds; round++) {
    const turns = round % 2 === 0 ? [...builds.entries()] : [...builds.entries()].reverse();
    for (const [index, { call, mainThreadMs }] of turns) {
      // Other threads compile the engine for a long time, and not equally in two processes.
      const start = mainThreadMs();
      await call(...action);
      samples[index].push(mainThreadMs() - start);
    }
  }
  return samples.map((ms) => sum(ms.slice(warmUp)) / rounds);
}

/** Calls `work` with the workerd of this build, followed by that of the dist directory `against` if there is one. */
export const withBuilds = (worker, against, work) =>
  withWorkerd(worker, (current) =>
    against ? withWorkerd({ ...worker, dist: against }, (before) => work([current, before])) : work([current]),
  );

/**
 * Prints a table, and returns its rows.
 * @param {AsyncIterable<unknown[]>} source
 */
export async function print(source) {
  const rows = [];
  for await (const row of source) {
    rows.push(row);
    // A table takes minutes.
    console.error(`… ${row.join("  ")}`);
  }
  console.log();
  table(rows);
  return rows;
}
