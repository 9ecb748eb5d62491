// Counts what Cloudflare bills, inside workerd. The Worker and its objects share one isolate there, and so one meter.
import { sleep } from "../../support/wait.mjs";

const zero = () => ({
  calls: 0,
  instances: 0,
  alarms: 0,
  rowsRead: 0,
  bytesRead: 0,
  chunksRead: 0,
  rowsWritten: 0,
  rowsDeleted: 0,
  bytesWritten: 0,
  snapshots: 0,
});

export const counts = zero();

/** Returns the counts and resets them. */
export function takeCounts() {
  const taken = { ...counts };
  Object.assign(counts, zero());
  return taken;
}

/** Returns the counts of `work` alone. */
export async function countsOf(work) {
  takeCounts();
  await work();
  return takeCounts();
}

/** Resolves once no metered object has used its storage for `ms` milliseconds. */
export async function untilIdle(ms) {
  for (let last; last !== JSON.stringify(counts); await sleep(ms)) last = JSON.stringify(counts);
}

const sizeOf = (values) => values.reduce((sum, value) => sum + (value?.byteLength ?? value?.length ?? 0), 0);

/** A chunk starts with a frame of kind S in format 4. See src/persist/mod.rs. */
const startsChunk = (bytes) => bytes?.byteLength > 14 && String(new Uint8Array(bytes, 12, 2)) === "83,4";

/** Counts the rows and bytes that go through an object's `ctx.storage`. */
export function meterStorage(storage) {
  const exec = storage.sql.exec.bind(storage.sql);
  storage.sql.exec = (query, ...bindings) => {
    const cursor = exec(query, ...bindings);
    counts.rowsWritten += cursor.rowsWritten;
    if (/^\s*DELETE/i.test(query)) counts.rowsDeleted += cursor.rowsWritten;
    else if (cursor.rowsWritten > 0) {
      counts.bytesWritten += sizeOf(bindings);
      if (bindings.includes("manifest")) counts.snapshots++;
    }
    return meteredCursor(cursor);
  };
  // Each of these calls is billed as a written row.
  for (const [owner, methods] of [
    [storage, ["setAlarm", "deleteAlarm", "put", "delete"]],
    [storage.kv, ["put", "delete"]],
  ]) {
    for (const method of methods) {
      const original = owner[method].bind(owner);
      owner[method] = (...args) => {
        counts.rowsWritten++;
        return original(...args);
      };
    }
  }
}

/** A cursor reads rows on demand, so they are counted as they are consumed. */
function meteredCursor(cursor) {
  let rowsRead = 0;
  const count = (rows) => {
    counts.rowsRead += cursor.rowsRead - rowsRead;
    rowsRead = cursor.rowsRead;
    for (const row of rows) {
      counts.bytesRead += sizeOf(Object.values(row));
      if (startsChunk(row.bytes)) counts.chunksRead++;
    }
    return rows;
  };
  const iterate = (source) => ({
    next() {
      const step = source.next();
      count(step.done ? [] : [step.value]);
      return step;
    },
    toArray: () => count([...source]),
    [Symbol.iterator]() {
      return this;
    },
  });
  count([]);
  return { ...iterate(cursor), one: () => count([cursor.one()])[0], raw: () => iterate(cursor.raw()) };
}

const namespaces = new Map();

/** Wraps a namespace so that every RPC call on its stubs is counted. */
export function countingCalls(namespace) {
  const counting = (stub) =>
    new Proxy(stub, {
      get: (_, name) =>
        typeof stub[name] !== "function"
          ? stub[name]
          : (...args) => {
              counts.calls++;
              return stub[name](...args);
            },
    });
  // Clients may cache state by namespace, so each namespace has one wrapper.
  if (!namespaces.has(namespace)) {
    namespaces.set(namespace, {
      idFromName: (name) => namespace.idFromName(name),
      idFromString: (id) => namespace.idFromString(id),
      get: (...args) => counting(namespace.get(...args)),
      getByName: (...args) => counting(namespace.getByName(...args)),
    });
  }
  return namespaces.get(namespace);
}

/** Returns the size of all WebAssembly memories that are created while `work` runs. */
export async function wasmBytesOf(work) {
  const { Instance } = WebAssembly;
  const memories = [];
  WebAssembly.Instance = class extends Instance {
    constructor(...args) {
      super(...args);
      memories.push(this.exports.memory);
    }
  };
  try {
    await work();
  } finally {
    WebAssembly.Instance = Instance;
  }
  return sizeOf(memories.map((memory) => memory.buffer));
}
