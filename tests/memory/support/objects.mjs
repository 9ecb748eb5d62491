// Runs worker.mjs in workerd, with Durable Object storage that survives a restart of the process.
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";

/** Turns a request that is never answered into a failure. */
const REQUEST_TIMEOUT_MS = 60_000;

let modules;

/** Starts workerd with empty storage. It stops when the test ends. */
export async function startObjects(t) {
  const source = readFileSync(new URL("./worker.mjs", import.meta.url), "utf8");
  modules ??= await bundleWorker(source);
  const directory = mkdtempSync(join(tmpdir(), "cachelet-memory-rule-"));
  const start = (bindings) =>
    startWorker(modules, {
      bindings,
      durableObjects: { CACHE: "Cache" },
      resourcePersistencePath: directory,
    });
  let miniflare = start();
  t.after(async () => {
    await miniflare.dispose();
    rmSync(directory, { recursive: true, force: true });
  });

  async function request(method, path, body) {
    const url = new URL(path, await miniflare.ready);
    const response = await fetch(url, { method, body, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
    if (!response.ok) throw new Error(`${path} ${method === "POST" ? body : ""}: ${await response.text()}`);
    return response.json();
  }

  const run = (action, ...args) => request("POST", action, JSON.stringify(args));
  return {
    /** Runs one of the actions in worker.mjs. */
    run,
    /** Runs a command in the object that is not part of a cluster. */
    call: (...command) => run("call", ...command),
    /** Puts bytes directly into the storage of that object. */
    storeObject: (name, bytes) => request("PUT", name, bytes),
    async restart(bindings) {
      await miniflare.dispose();
      miniflare = start(bindings);
    },
  };
}
