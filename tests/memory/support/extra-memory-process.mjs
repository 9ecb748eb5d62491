// The child process of extra-memory.mjs. It runs one task without a memory limit and prints the results as JSON.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { open } from "../../../dist/platform/node.js";
import { files } from "../../../dist/storage/files.js";
import * as datasets from "./datasets.mjs";
import { connectReplica } from "./link.mjs";
import { Migration } from "./migration.mjs";
import { info } from "./state.mjs";

const [task, dataset, countText, directory] = process.argv.slice(2);
const count = Number(countText);

/** How far the peak of JavaScript memory may be underestimated. A higher resolution needs more collections. */
const RESOLUTION_BYTES = 256 << 10;

const NO_AUTOMATIC_SNAPSHOTS = { save: "", "auto-aof-rewrite-percentage": 0 };

function javascriptBytes() {
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

function wasmUsage(db) {
  const { used_memory: used, used_memory_peak: peak } = info(db, "memory");
  return { used: Number(used), peak: Number(peak), total: db.instance.door.memory };
}

class Meter {
  #baseline = Infinity;
  #peak = Infinity;
  #startedAt = 0;
  #samplingMs = 0;

  start() {
    globalThis.gc();
    this.#baseline = this.#peak = javascriptBytes();
    this.#samplingMs = 0;
    this.#startedAt = performance.now();
  }

  sample = () => {
    const sampledAt = performance.now();
    // A collection only lowers the reading, so it is needed only when the reading would be a new peak.
    if (javascriptBytes() > this.#peak + RESOLUTION_BYTES) {
      globalThis.gc();
      this.#peak = Math.max(this.#peak, javascriptBytes());
    }
    this.#samplingMs += performance.now() - sampledAt;
  };

  /** @param engines pairs of a database and its {@link wasmUsage} before the operation */
  stop(...engines) {
    const ms = performance.now() - this.#startedAt - this.#samplingMs;
    this.sample();
    const usages = engines.map(([db, before]) => [before, wasmUsage(db)]);
    const highest = (of) => Math.max(0, ...usages.map(([before, after]) => of(before, after)));
    return {
      data: highest((_, after) => after.used),
      wasmPeak: highest((before, after) => after.peak - Math.max(before.used, after.used)),
      wasmGrowth: highest((before, after) => after.total - before.total - Math.max(0, after.used - before.used)),
      javascript: this.#peak - this.#baseline,
      ms,
    };
  }
}

const meter = new Meter();

/** files(), with a sample in each call that transfers bytes. */
function sampledFiles() {
  const storage = files(directory);
  const openStore = (options) => {
    const store = storage.open(options);
    for (const method of ["get", "read", "write"]) {
      const original = store[method].bind(store);
      store[method] = (...args) => {
        const result = original(...args);
        meter.sample();
        // Using the arguments after the sample keeps their bytes alive during it.
        assert.ok(args.length > 0);
        return result;
      };
    }
    return store;
  };
  return { description: storage.description, open: openStore };
}

async function openFilled(options) {
  const db = await open(options);
  let commands = 0;
  for (const command of datasets[dataset](count)) {
    db.call(...command);
    if (++commands % 20 === 0) await setImmediate();
  }
  return db;
}

function assertComplete(db) {
  assert.equal({ list: () => db.llen("list"), hash: () => db.hlen("hash") }[dataset]?.() ?? db.dbsize(), count);
}

async function recover(isFromLog) {
  const empty = await open();
  meter.start();
  const db = await open({ storage: sampledFiles(), config: NO_AUTOMATIC_SNAPSHOTS });
  const results = meter.stop([db, wasmUsage(empty)]);
  assertComplete(db);
  assert.equal(db.recovered.keys === 0, isFromLog, "the data is not where this task should read it from");
  await db.close();
  return results;
}

async function copy(transfer) {
  const [source, target] = [await openFilled(), await open()];
  const engines = [source, target].map((db) => [db, wasmUsage(db)]);
  meter.start();
  await transfer(source, target);
  const results = meter.stop(...engines);
  assertComplete(target);
  await Promise.all([source.close(), target.close()]);
  return results;
}

async function save() {
  const db = await openFilled({ storage: sampledFiles(), config: { ...NO_AUTOMATIC_SNAPSHOTS, appendonly: "no" } });
  const before = wasmUsage(db);
  meter.start();
  await db.asyncClient().save();
  const results = meter.stop([db, before]);
  await db.close();
  return results;
}

const TASKS = {
  "write log": async () => (await openFilled({ storage: files(directory), config: NO_AUTOMATIC_SNAPSHOTS })).close(),
  "write snapshot": save,
  "log recovery": () => recover(true),
  "snapshot recovery": () => recover(false),
  SAVE: save,
  "full sync": () =>
    copy(async (master, replica) => {
      const deliver = connectReplica(replica, master);
      while (info(replica, "replication").master_link_status !== "up") {
        // A sync that stalls or runs out of memory starts again, so this also turns a hang into an error.
        assert.ok(info(master, "stats").sync_full <= 1, "the full sync was restarted");
        deliver();
        meter.sample();
        await setImmediate();
      }
    }),
  "slot migration": () =>
    copy((source, target) => {
      const migration = new Migration(source, target);
      migration.hold();
      while (!migration.isCaughtUp) migration.transfer(meter.sample);
      migration.commit();
    }),
};

console.log(JSON.stringify((await TASKS[task]()) ?? null));
