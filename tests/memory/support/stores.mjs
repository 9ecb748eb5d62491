// Kinds of storage with different capabilities. Each function returns a new, empty one for a test.
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { built } from "./build.mjs";
import { MB } from "./values.mjs";

const { files } = await built("storage/files.js");
const { check } = await built("storage/internal/contract.js");
const { memory } = await built("storage/memory.js");

/** A directory that is removed when the test ends. */
export function temporaryDirectory(t) {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-memory-rule-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export function directoryBytes(directory) {
  return readdirSync(directory).reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
}

/**
 * A third-party adapter: it has only the required methods of `Store`, so no `read`, and it enforces its limits.
 * An asynchronous operation runs once `delay()` has resolved.
 */
export function minimalStorage({ delay = setImmediate, ...capabilities } = {}, objects = new Map()) {
  const description = "minimal storage";
  const open = () => {
    const backend = memory(objects).open();
    const run = (operation) => (store.synchronous ? operation() : delay().then(operation));
    const store = {
      description,
      limits: backend.limits,
      synchronous: true,
      atomic: false,
      appends: true,
      logs: true,
      eventual: false,
      ...capabilities,
      get: (name) => run(() => backend.get(name)),
      list: (prefix) => run(() => backend.list(prefix)),
      write: (operations) =>
        run(() => {
          check(store, operations);
          backend.write(operations);
        }),
      sync: () => run(() => backend.sync()),
      close: () => run(() => backend.close()),
    };
    return store;
  };
  return { description, open };
}

export const STORES = {
  memory: () => memory(),
  files: (t) => files(temporaryDirectory(t)),
  // The limits are close to those of Deno KV.
  "async store with small objects": (_, delay) =>
    minimalStorage({
      delay,
      synchronous: false,
      appends: false,
      limits: { object: 60_000, operations: 100, bytes: 750_000 },
    }),
  // The limits are those of Workers KV.
  "eventual snapshot-only store": (_, delay) =>
    minimalStorage({
      delay,
      synchronous: false,
      appends: false,
      logs: false,
      eventual: true,
      limits: { object: 25 * MB, operations: 40, bytes: 32 * MB },
    }),
};
