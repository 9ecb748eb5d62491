// `cachelet/cluster` in Node and Deno.
import { Worker } from "node:worker_threads";
import type { AsyncClient } from "../client/portable.js";
import { type ClusterOptions, openOn, type Spawn } from "./index.js";

export * from "../client/errors.js";
export type { ClusterOptions } from "./index.js";

const spawn: Spawn = (hear, lost) => {
  const worker = new Worker(new URL("./node-worker.js", import.meta.url));
  worker.on("message", hear);
  worker.on("error", lost);
  worker.on("exit", () => lost(new Error("a cluster worker exited")));
  return { say: (message) => worker.postMessage(message), end: () => worker.terminate() };
};

/**
 * Opens a cluster of worker threads, and returns a client like `db.asyncClient()`. Each command runs in the thread that
 * owns its keys. The cluster keeps the process running until it is closed.
 *
 * ```js
 * const cluster = await openCluster({ workers: 4 });
 * await cluster.mset({ a: 1, b: 2 });
 * await cluster.close();
 * ```
 */
export async function openCluster(options: ClusterOptions): Promise<AsyncClient> {
  const platform = "Deno" in globalThis ? import("../platform/deno.js") : import("../platform/node.js");
  return openOn(options, async () => options.module ?? (await platform).loadEngine(), spawn);
}
