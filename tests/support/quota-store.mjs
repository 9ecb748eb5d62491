// A store in memory with the quota rules of a browser.
import { StorageError } from "cachelet";

const limits = { object: 8 << 20, operations: 10_000, bytes: 64 << 20 };

export const sizeOf = (objects) => [...objects.values()].reduce((sum, bytes) => sum + bytes.length, 0);

/**
 * `disk.quota` may change at any time. `disk.onChange` is called whenever a crash would leave something new.
 * A write of the `chromium` and `opfs` kinds fails as a whole. One of the `firefox` kind keeps the objects that fit, and
 * may fail although all did. Only `opfs` is synchronous and appends.
 */
export function quotaStore(disk, kind) {
  const { objects } = disk;
  const isOpfs = kind === "opfs";
  const answer = (work) => (isOpfs ? work() : new Promise((resolve) => setImmediate(resolve)).then(work));
  const apply = ({ kind: change, name, bytes }) => {
    if (change === "delete") objects.delete(name);
    else objects.set(name, Buffer.concat([(change === "append" && objects.get(name)) || new Uint8Array(), bytes]));
  };
  const write = (operations) => {
    const needs = ({ kind: change, bytes }) => (change === "delete" ? 0 : bytes.length);
    const total = operations.reduce((sum, operation) => sum + needs(operation), 0);
    const fits = total === 0 || sizeOf(objects) + total + (kind === "firefox" ? 4096 : 0) <= disk.quota;
    for (const operation of operations)
      if (fits || (kind === "firefox" && sizeOf(objects) + needs(operation) <= disk.quota)) apply(operation);
    disk.onChange?.();
    if (!fits) throw new StorageError("store: quota exceeded", new DOMException("full", "QuotaExceededError"));
  };
  const store = {
    description: "store",
    limits,
    synchronous: isOpfs,
    atomic: !isOpfs,
    appends: isOpfs,
    logs: true,
    eventual: false,
    savePoints: "10 1 2 2000",
    get: (name) => answer(() => objects.get(name)),
    list: (prefix) => answer(() => [...objects.keys()].filter((name) => name.startsWith(prefix)).sort()),
    write: (operations) => answer(() => write(operations)),
    clear: () => answer(() => (objects.clear(), disk.onChange?.())),
    sync: () => answer(() => {}),
    close() {},
  };
  return { description: "store", open: () => store };
}
