// @ts-check
// Runs a workload in this process.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getHeapSpaceStatistics } from "node:v8";
import { open } from "cachelet";
import { files } from "cachelet/storage/files";
import { memory } from "cachelet/storage/memory";
import { compactLog, engineSizes, infoField, storeLimit } from "./engine.mjs";
import { until } from "../../support/wait.mjs";

/**
 * @typedef {object} Context
 * @property {import("cachelet").Cachelet} db
 * @property {import("cachelet").AsyncClient} client
 * @property {number} keys Size of the key set. Measurements fall on multiples of ten passes over it.
 * @property {(ms: number) => void} advance Moves the engine's clock, if the workload has `manualClock`.
 * @property {(cleanup: () => unknown) => void} defer
 *
 * @typedef {(index: number) => unknown} Operation Throws if a result is wrong.
 *
 * @typedef {object} Workload
 * @property {(context: Context) => Operation | Promise<Operation>} start
 * @property {number} short Operations in the short run: a multiple of 20.
 * @property {number} long Operations in the long run.
 * @property {boolean} [manualClock] Makes expiration independent of the machine's speed.
 * @property {boolean} [disconnects] Measurements wait until the server has noticed all disconnects.
 * @property {string[]} [profiles] Default: `node`, and in the long run also `worker`.
 * @property {keyof import("./growth.mjs").Sizes} [expectedLeak] The size that a deliberate leak must increase.
 */

const STORE_SAMPLE_INTERVAL = 50;

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/**
 * @type {Record<string, (defer: Context["defer"]) => {
 *   options: import("cachelet").OpenOptions, storeSize?: () => number, storeBuffers?: () => number }>}
 */
const PROFILES = {
  node: () => ({ options: {} }),
  // The defaults of CacheletObject.
  worker() {
    /** @type {Map<string, Uint8Array>} */
    const objects = new Map();
    return {
      options: {
        storage: memory(objects),
        memoryLimit: 96 << 20,
        config: { maxmemory: 48 << 20, appendfsync: "always" },
      },
      storeSize: () => sum([...objects.values()].map((bytes) => bytes.length)),
      storeBuffers: () => sum([...objects.values()].map((bytes) => bytes.buffer.byteLength)),
    };
  },
  files(defer) {
    const directory = mkdtempSync(join(tmpdir(), "cachelet-endurance-"));
    defer(() => rmSync(directory, { recursive: true }));
    const names = () => readdirSync(directory, { recursive: true, encoding: "utf8" });
    return {
      options: { storage: files(directory) },
      storeSize: () =>
        sum(names().map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)),
    };
  },
};

/** Live objects and array buffers, without machine code. */
function heapSize() {
  assert(globalThis.gc, "Node must run with --expose-gc");
  // Array buffers are released one collection late.
  globalThis.gc();
  globalThis.gc();
  const spaces = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith("code"));
  return sum(spaces.map((space) => space.space_used_size)) + process.memoryUsage().arrayBuffers;
}

/**
 * @param {Workload} workload
 * @param {string} profile
 * @param {number} keys
 * @returns {Promise<import("./growth.mjs").Subject>}
 */
export async function startInNode(workload, profile, keys) {
  /** @type {(() => unknown)[]} */
  const cleanups = [];
  /** @type {Context["defer"]} */
  const defer = (cleanup) => void cleanups.unshift(cleanup);
  const { options, storeSize, storeBuffers } = PROFILES[profile](defer);
  let now = Date.UTC(2030, 0);
  const db = await open({ ...options, seed: [1, 2], ...(workload.manualClock && { now: () => now }) });
  defer(() => db.close());
  const operation = await workload.start({
    db,
    client: db.asyncClient(),
    keys,
    advance: (ms) => void (now += ms),
    defer,
  });
  const clients = () => infoField(db, "clients", "connected_clients");
  const initialClients = clients();
  let peak = 0;
  return {
    // This loop only awaits. Unless the operation does I/O, no timer runs until the loop ends.
    async run(from, to) {
      for (let index = from; index < to; index++) {
        await operation(index);
        if (storeSize && index % STORE_SAMPLE_INTERVAL === 0) peak = Math.max(peak, storeSize());
      }
    },
    async measure() {
      if (workload.disconnects) await until("all connections are closed", () => clients() === initialClients);
      if (storeSize) await compactLog(db);
      const store = storeSize?.() ?? 0;
      assert(peak <= storeLimit(db, store), `the store grew to ${peak} bytes for ${store} bytes of data`);
      return { ...engineSizes(db), store, heap: heapSize() - (storeBuffers?.() ?? 0) };
    },
    storePeak: () => peak,
    async close() {
      for (const cleanup of cleanups) await cleanup();
    },
  };
}
