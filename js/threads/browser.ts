// `cachelet/cluster` in browsers.
import type { AsyncClient } from "../client/portable.js";
import { loadEngine } from "../platform/browser.js";
import { type ClusterOptions, openOn, type Spawn } from "./index.js";

export * from "../client/errors.js";
export type { ClusterOptions } from "./index.js";

const spawn: Spawn = (hear, lost) => {
  // Bundlers find the worker's file only in this exact form.
  const worker = new Worker(new URL("./browser-worker.js", import.meta.url), { type: "module" });
  worker.onmessage = ({ data }) => hear(data);
  worker.onerror = ({ message }) => lost(new Error(message || "failed to load a cluster worker"));
  return { say: (message) => worker.postMessage(message), end: () => worker.terminate() };
};

/**
 * Opens a cluster of workers, and returns a client like `db.asyncClient()`. Each command runs in the worker that owns
 * its keys.
 */
export async function openCluster(options: ClusterOptions): Promise<AsyncClient> {
  return openOn(options, async () => options.module ?? loadEngine(), spawn);
}
