// A store for tests of `maxstorage`, with a manual clock, counters and faults. It can be reopened as after a crash.
import { openSync } from "../../../dist/platform/node.js";
import { memory } from "../../../dist/storage/memory.js";
import { Chance } from "../../js/oracle/generate.mjs";

export const MB = 1 << 20;

export const DEBUG = { "enable-debug-command": "yes" };

const chance = new Chance(1);
const POOL = Array.from({ length: 1 << 16 }, () => String.fromCharCode(33 + chance.below(94))).join("");

/** A string of this length that depends on `index`. */
export const text = (index, length = 20_000) => `${index}:`.padEnd(length, POOL.slice((index * 7919) % 30_000));

export const range = (length) => Array.from({ length }, (_, index) => index);

/** Values by ID, as rows of a table hold them. */
function valueTable(place) {
  const { rows } = place;
  return {
    put(id, part, bytes) {
      place.step("put");
      if (part === 0) rows.set(id, []);
      rows.get(id).push(bytes.slice());
    },
    get: (id, part) => (place.step("get"), rows.get(id)?.[part]),
    delete: (id) => (place.step("delete"), void rows.delete(id)),
    list(first, limit) {
      const ids = [...rows.keys()].filter((id) => id >= first).sort((a, b) => a - b);
      place.calls.listed = (place.calls.listed ?? 0) + Math.min(ids.length, limit);
      return ids.slice(0, limit);
    },
    last: () => [...rows.keys()].reduce((last, id) => Math.max(last, id), 0),
    size: () => place.size,
    sync() {},
    clear: () => rows.clear(),
  };
}

/** Each start has another seed, as in production, but the same one in every run of a file. */
let starts = 0;

export class Place {
  now = 1_800_000_000_000;
  objects = new Map();
  rows = new Map();
  /** The calls to the store since the last {@link counted}. */
  calls = {};
  /** Called with the name of each call before it is made. It may throw. */
  onCall;

  constructor(options = {}) {
    this.options = { memoryLimit: 8 * MB, loadOnDemand: true, ...options };
  }

  step(name) {
    this.calls[name] = (this.calls[name] ?? 0) + 1;
    this.onCall?.(name);
  }

  /** The calls to the store that some work makes. */
  counted(work) {
    this.calls = {};
    work();
    return { get: 0, put: 0, delete: 0, ...this.calls };
  }

  /** The bytes of all stored values. */
  get size() {
    return [...this.rows.values()].flat().reduce((sum, part) => sum + part.length, 0);
  }

  /** The store as a crash would leave it now. */
  copy() {
    const objects = new Map([...this.objects].map(([name, bytes]) => [name, bytes.slice()]));
    const rows = new Map([...this.rows].map(([id, parts]) => [id, [...parts]]));
    return Object.assign(new Place(this.options), { now: this.now, objects, rows });
  }

  /** Drops the running database without warning, and opens the store again. */
  wake(options = {}) {
    this.sleep();
    const store = (this.store = memory(this.objects).open());
    const write = store.write.bind(store);
    store.write = (...args) => (this.step("write"), write(...args));
    Object.defineProperty(store, "values", { value: valueTable(this) });
    const config = { appendfsync: "always", maxstorage: "1gb", ...DEBUG, ...this.options.config, ...options.config };
    const storage = { description: "memory", open: () => store };
    const prepared = (instance) => (instance.onSchedule = () => {});
    const seed = [1, ++starts];
    return (this.db = openSync({ seed, ...this.options, ...options, config, storage, prepared, now: () => this.now }));
  }

  sleep() {
    this.db?.instance.close();
    this.store?.close();
    this.db = this.store = undefined;
  }

  /** Runs the background work of this many milliseconds. */
  pass(milliseconds = 3_000) {
    const [{ instance }, end] = [this.db, this.now + milliseconds];
    for (let at; (at = instance.door.nextTick()) >= 0 && at <= end;) {
      this.now = Math.max(this.now, at);
      instance.work(() => instance.tick());
      instance.persistence.pump();
    }
    this.now = end;
  }

  /** The size of the store according to INFO. Any command may move data out, so this repeats until INFO has not. */
  reportedSize() {
    const names = ["stored_values_bytes", "stored_values_orphaned_bytes", "stored_keys_page_bytes"];
    for (;;) {
      let bytes = 0;
      const calls = this.counted(() => names.forEach((name) => (bytes += this.info(name))));
      if (calls.put + calls.delete === 0) return bytes;
    }
  }

  /** A number from INFO. */
  info(name) {
    return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(this.db.call("INFO", "all"))?.[1]);
  }
}
