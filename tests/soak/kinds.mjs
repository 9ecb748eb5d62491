// The stores of the soak test: the driver of each, the size of its disk in megabytes, and whether its data can be
// cleared from outside.
export const kinds = {
  "files-node": { drive: () => import("./processes.mjs"), size: 64 },
  "files-deno": { drive: () => import("./processes.mjs"), size: 64 },
  "deno-kv": { drive: () => import("./processes.mjs"), size: 64 },
  "durable-object": { drive: () => import("./workers.mjs"), size: 64, clears: true },
  // Snapshots only, and one writer. The disk is never filled, because workerd's KV then returns empty values for
  // existing keys.
  "workers-kv": { drive: () => import("./workers.mjs"), size: 64, lanes: 1, fills: false },
  // After the disk was completely full, Chromium's IndexedDB may need a browser restart.
  indexeddb: { drive: () => import("./browsers.mjs"), size: 160, clears: true, heals: false },
  opfs: { drive: () => import("./browsers.mjs"), size: 160, clears: true },
};
export const KINDS = Object.keys(kinds);
