// The value store of files(), opfs() and memory(): crashes, failures, space and corruption.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { StorageError } from "../../dist/errors/index.js";
import { files } from "../../dist/storage/files.js";
import { PackedValues } from "../../dist/storage/internal/packed-values.js";
import { memory } from "../../dist/storage/memory.js";
import { opfs } from "../../dist/storage/opfs.js";
import { Disk } from "../js/storage/faulty.mjs";
import { Files, install } from "../js/storage/opfs-model.mjs";
import { dice } from "../js/storage/power-cuts.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 1);
const STORAGE_ERROR = { name: "StorageError" };
const here = (path) => fileURLToPath(new URL(path, import.meta.url));

/** files() on a model of the file system. */
const { outputFiles } = await build({
  stdin: {
    contents: 'export { files } from "../../dist/storage/files.js"; export { model } from "node:fs";',
    resolveDir: here("."),
  },
  alias: { "node:fs": here("../js/storage/fs-model.mjs") },
  bundle: true,
  write: false,
  format: "esm",
  platform: "node",
});
const modelled = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);
const origin = install();

function partOf(id, part, length) {
  const bytes = new Uint8Array(length);
  let state = id * 31 + part;
  for (let at = 0; at < length; at++) {
    state = Math.imul(state ^ (state >>> 15), 0x9e3779b1) + 1;
    bytes[at] = state >>> 24;
  }
  return bytes;
}

const isEqual = (a, b) => a !== undefined && Buffer.compare(a, b) === 0;
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
const bytesIn = (objects) => sum([...objects.values()].map((bytes) => bytes.length));

/** A value store with packs of `packBytes`. `before` sees every call, and may throw. */
function packed(store, packBytes, { before, ...options } = {}) {
  const methods = {
    list: (prefix) => store.list(prefix),
    sync: () => store.sync(),
    write(operations, durable) {
      for (const { bytes } of operations) assert.ok((bytes?.length ?? 0) <= packBytes);
      store.write(operations, durable);
    },
    read(name, offset, target) {
      if (store.read) return store.read(name, offset, target);
      const bytes = store.get(name)?.subarray(offset, offset + target.length);
      if (bytes) target.set(bytes);
      return bytes?.length;
    },
  };
  const limited = { description: "store", limits: { object: packBytes, operations: 1, bytes: packBytes + 64 } };
  for (const [name, method] of Object.entries(methods)) {
    limited[name] = (...args) => (before?.(name, ...args), method(...args));
  }
  return new PackedValues(limited, options);
}

/** Values in memory. `reopen()` returns a new instance over the same objects. */
function inMemory(packBytes, options) {
  const objects = new Map();
  const store = memory(objects).open();
  const reopen = () => packed(store, packBytes, options);
  return { objects, store, reopen, values: reopen() };
}

function fill(values, first, last, length) {
  for (let id = first; id <= last; id++) values.put(id, 0, partOf(id, 0, length));
}

function faultyDisk(seed, options) {
  const disk = new Disk({ seed, scattered: true });
  return {
    options,
    open: () => disk.storage.open({ takeOver: true }),
    calls: () => disk.count,
    inject(kind, at, count) {
      for (let call = at; call < at + count; call++) disk.faults[call] = kind;
    },
    restart(isPowerLoss) {
      disk.faults = {};
      disk.crash({ machine: isPowerLoss });
    },
  };
}

/** A real store on a model of the calls below it. */
function onModel(machine, storage, error, options) {
  let isFailing = () => false;
  const call = machine.call.bind(machine);
  machine.call = (work) => {
    if (!isFailing(machine.calls)) return call(work);
    machine.calls++;
    throw error;
  };
  return {
    options,
    open: () => storage.open({ takeOver: true }),
    calls: () => machine.calls,
    inject(kind, at, count) {
      if (kind === "crash") machine.crashAt = at;
      else isFailing = (call) => call >= at && call < at + count;
    },
    restart(isPowerLoss) {
      isFailing = () => false;
      if (isPowerLoss) return machine.restart();
      machine.abandon();
      Object.assign(machine, { hasCrashed: false, crashAt: Infinity });
    },
  };
}

let directories = 0;
const SYSTEMS = {
  "a faulty disk": (seed) => faultyDisk(seed),
  "a faulty disk, rewriting finished packs": (seed) => faultyDisk(seed, { rewritesFinished: true }),
  "files()": (seed) =>
    onModel(modelled.model(dice(seed)), modelled.files("model"), Object.assign(new Error("EIO"), { code: "EIO" })),
  "opfs()": (seed) =>
    onModel((origin.files = new Files(dice(seed))), opfs(`${directories++}`), new Error("I/O error"), {
      rewritesFinished: true,
    }),
};

/** Plays the engine's role, and knows which values must be readable. */
class Model {
  /** The lengths of each value's parts. */
  live = new Map();
  unsynced = new Set();

  constructor(seed) {
    this.random = dice(seed);
  }

  run(values, store, steps) {
    const { random, live, unsynced } = this;
    let id = values.last();
    for (let step = 0; step < steps; step++) {
      const choice = random(10);
      if (choice < (live.size < 24 ? 7 : 3)) {
        const lengths = Array.from({ length: random(5) ? 1 : 3 }, () => (random(30) ? random(70) : 700));
        id += random(20) ? 1 : 2 ** 21;
        if (succeeds(() => lengths.forEach((length, part) => values.put(id, part, partOf(id, part, length))))) {
          live.set(id, lengths);
          unsynced.add(id);
        } else {
          values.delete(id);
        }
      } else if (choice < 9) {
        const [victim = 1] = [...live.keys()].slice(random(live.size || 1));
        live.delete(victim);
        values.delete(victim);
      } else if (random(3) === 0) {
        succeeds(() => store.write([{ kind: "append", name: "log", bytes: new Uint8Array(1) }], true));
      } else if (succeeds(() => values.sync())) {
        unsynced.clear();
      }
    }
  }

  /** Deletes the values that have reappeared or were never acknowledged, and checks the others. */
  recover(values) {
    for (const id of this.unsynced) this.live.delete(id);
    this.unsynced.clear();
    for (const id of values.list(1, Infinity)) if (!this.live.has(id)) values.delete(id);
    this.check(values);
  }

  check(values) {
    assert.deepEqual(values.list(1, Infinity), [...this.live.keys()]);
    assert.equal(values.size(), sum([...this.live.values()].flat()));
    for (const [id, lengths] of this.live) {
      assert.ok(id <= values.last());
      lengths.forEach((length, part) => assert.ok(isEqual(values.get(id, part), partOf(id, part, length)), `${id}`));
      assert.equal(values.get(id, lengths.length), undefined);
    }
  }
}

function succeeds(work) {
  try {
    work();
    return true;
  } catch (error) {
    if (!["StorageError", "Crashed"].includes(error.name)) throw error;
    return false;
  }
}

/** Runs a history with a fault at call `at`, then another after recovery. Returns the calls of the first. */
async function simulate(system, seed, kind, at, count) {
  const model = new Model(seed);
  const open = async () => {
    const store = await system.open();
    return [packed(store, 512, system.options), store];
  };
  let [values, store] = await open();
  const start = system.calls();
  system.inject(kind, start + at, count);
  model.run(values, store, 110);
  const calls = system.calls() - start;
  if (at >= calls) model.check(values);
  system.restart(at % 3 > 0);

  [values, store] = await open();
  system.inject("crash", system.calls() + (at % 23), 1);
  // Recovery itself may be interrupted, so only its deletions are repeated here.
  for (const id of model.unsynced) model.live.delete(id);
  if (succeeds(() => values.list(1, Infinity).forEach((id) => model.live.has(id) || values.delete(id)))) {
    model.run(values, store, 15);
  }
  system.restart(true);

  [values, store] = await open();
  model.recover(values);
  for (const id of model.live.keys()) values.delete(id);
  assert.deepEqual(store.list("value/"), []);
  return calls;
}

for (const [name, create] of Object.entries(SYSTEMS)) {
  test(`a crash or failure at any operation of ${name} loses no synced value and leaks no object`, async () => {
    // To stay quick, only the first system gets a fault at every call, unless more seeds are requested.
    const stride = SEEDS > 1 || name === "a faulty disk" ? 1 : name === "opfs()" ? 29 : 7;
    for (let seed = 1; seed <= SEEDS; seed++) {
      const calls = await simulate(create(seed), seed, "crash", 1e6, 1);
      for (let at = 0; at < calls; at += stride) {
        for (const [kind, count] of [
          ["crash", 1],
          ["fail", 1],
          ["fail", 2 + (at % 4)],
        ]) {
          await simulate(create(seed * 10_000 + at), seed, kind, at, count).catch((cause) => {
            throw new Error(`seed ${seed}: ${kind} at ${at}, ${count} times`, { cause });
          });
        }
      }
    }
  });
}

test("after a failed flush, even in another write, sync() and put() throw until the store is reopened", () => {
  for (const flush of [(store) => store.values.sync(), (store) => store.sync()]) {
    const machine = modelled.model(dice(1));
    let store = modelled.files("model").open();
    fill(store.values, 1, 1, 100);
    store.values.sync();
    fill(store.values, 2, 2, 100);
    machine.failing = "flush";
    assert.throws(() => flush(store), STORAGE_ERROR);
    machine.failing = "";
    store.sync();
    assert.throws(() => fill(store.values, 3, 3, 100), STORAGE_ERROR);
    assert.throws(() => store.values.sync(), /must be reopened/);
    store.values.delete(2);
    assert.throws(() => store.values.sync(), /must be reopened/);
    machine.restart();
    store = modelled.files("model").open({ takeOver: true });
    assert.ok(isEqual(store.values.get(1, 0), partOf(1, 0, 100)));
    fill(store.values, 4, 4, 100);
    store.values.sync();
  }
});

test("a copy of the active pack that could not be deleted does not replace later parts", () => {
  const { store } = inMemory(1024);
  let isFailing = false;
  const before = (method, [operation] = []) => {
    if (!isFailing || method !== "write" || operation.kind === "append") return;
    if (operation.kind === "put") store.write([operation], true);
    throw new StorageError("I/O error");
  };
  const values = packed(store, 1024, { before, rewritesFinished: true });
  fill(values, 1, 1, 500);
  isFailing = true;
  assert.throws(() => fill(values, 2, 2, 600), STORAGE_ERROR);
  const isStored = succeeds(() => (fill(values, 3, 3, 10), values.sync()));
  assert.deepEqual(packed(store, 1024).list(1, 9), isStored ? [1, 3] : [1]);
});

test("deletions free space on a full disk, and puts then work again", () => {
  const disk = new Disk({ capacity: 40_000 });
  const values = packed(disk.storage.open(), 4096);
  let last = 0;
  while (succeeds(() => fill(values, last + 1, last + 1, 300))) last++;
  values.sync();
  // No pack becomes empty, so only compaction can free space.
  disk.capacity += 700;
  for (let id = 1; id <= last; id++) if (id % 6 > 0) values.delete(id);
  fill(values, last + 2, last + 60, 300);
  values.sync();
  for (let id = 6; id <= last; id += 6) assert.ok(isEqual(values.get(id, 0), partOf(id, 0, 300)));
});

test("only put() creates objects, and sync() flushes only new parts", () => {
  const calls = [];
  const { values } = inMemory(4096, {
    before: (method, _, durable) => calls.push(durable === true ? "flush" : method),
  });
  values.sync();
  assert.deepEqual(calls, []);
  assert.deepEqual([values.last(), values.list(1, 9), values.size(), values.get(1, 0)], [0, [], 0, undefined]);
  values.delete(1);
  values.clear();
  assert.deepEqual(calls, ["list", "list"]);
  fill(values, 1, 1, 10);
  calls.length = 0;
  fill(values, 2, 3, 10);
  values.sync();
  values.sync();
  values.get(2, 0);
  assert.deepEqual(calls, ["write", "write", "flush", "read"]);
  assert.deepEqual([values.list(2, 1), values.list(2, 9), values.list(4, 9)], [[2], [2, 3], []]);
  assert.throws(() => fill(values, 3, 3, 10), STORAGE_ERROR);
  fill(values, 2 ** 40 - 1, 2 ** 40 - 1, 10);
  assert.deepEqual(values.list(3, 9), [3, 2 ** 40 - 1]);
});

test("clear() works whether or not the objects have been deleted already", () => {
  for (const isErased of [false, true]) {
    const { objects, values, reopen } = inMemory(1024);
    fill(values, 1, 30, 100);
    if (isErased) objects.clear();
    values.clear();
    values.sync();
    assert.deepEqual([objects.size, values.last(), values.size()], [0, 0, 0]);
    fill(values, 1, 2, 50);
    assert.deepEqual(reopen().list(1, 9), [1, 2]);
  }
});

test("space stays within 1.35 times the live data, and ordered deletions rewrite nothing", () => {
  const [PACK, LENGTH, COUNT] = [32_768, 1024, 1500];
  const part = new Uint8Array(LENGTH);
  for (const order of ["random", "fifo"]) {
    let rewritten = 0;
    const before = (method, [operation] = []) => {
      if (method === "write" && operation.kind === "put" && operation.bytes.length > 4) {
        rewritten += operation.bytes.length;
      }
    };
    const { objects, values } = inMemory(PACK, { before });
    const random = dice(1);
    const ids = [];
    const remove = () => {
      values.delete(ids.splice(order === "fifo" ? 0 : random(ids.length), 1)[0]);
      const live = ids.length * LENGTH;
      assert.ok(bytesIn(objects) <= 1.35 * live + 2 * PACK, `${bytesIn(objects)} for ${live}`);
      assert.ok(objects.size <= (4.2 * live) / PACK + 6, `${objects.size} objects for ${live}`);
    };
    for (let id = 1; id <= 5 * COUNT; id++) {
      values.put(id, 0, part);
      if (ids.push(id) > COUNT) remove();
    }
    assert.ok(rewritten <= 2 * 4 * COUNT * LENGTH);
    while (ids.length > 0) remove();
    assert.equal(objects.size, 0);
    if (order === "fifo") assert.equal(rewritten, 0);
  }
});

test("small packs are merged", () => {
  const { objects, values, reopen } = inMemory(4096);
  // Each small value gets a pack to itself, which has no dead bytes.
  for (let id = 1; id <= 200; id++) fill(values, id, id, id % 2 ? 10 : 4050);
  for (let id = 2; id <= 200; id += 2) values.delete(id);
  assert.ok(objects.size <= 8, `${objects.size}`);
  assert.equal(reopen().size(), 1000);
});

test("a pack that cannot be read or parsed is never deleted, and others are still compacted", () => {
  let unreadable;
  const before = (method, name) => {
    if (method === "read" && name === unreadable) throw new StorageError("I/O error");
  };
  const { objects, values: writer, reopen } = inMemory(1024, { before });
  fill(writer, 1, 350, 100);
  const [, garbled, zeroed, failing] = objects.keys();
  objects.get(garbled).fill(7);
  objects.get(zeroed).fill(0, 4);
  const values = reopen();
  unreadable = failing;
  assert.throws(() => values.last(), STORAGE_ERROR);
  unreadable = undefined;
  assert.equal(values.list(1, 999).length, 336);
  unreadable = failing;
  for (let id = 1; id <= 350; id++) if (id % 7 > 0) values.delete(id);
  assert.ok(objects.has(failing) && bytesIn(objects) < 14_000, `${bytesIn(objects)}`);
  unreadable = undefined;
  for (let id = 29; id <= 350; id++) values.delete(id);
  assert.ok(isEqual(reopen().get(28, 0), partOf(28, 0, 100)));
  assert.ok(objects.has(garbled) && objects.has(zeroed));
  values.clear();
  assert.equal(objects.size, 0);
});

test("one corrupt byte affects at most one value", () => {
  const { objects, values, reopen } = inMemory(256);
  fill(values, 1, 7, 20);
  const intact = new Map(objects);
  for (const [name, bytes] of intact) {
    for (let at = 0; at < bytes.length; at++) {
      for (const [other, old] of intact) objects.set(other, old.slice());
      objects.get(name)[at] ^= 1 << (at % 8);
      const reopened = reopen();
      const lost = [1, 2, 3, 4, 5, 6, 7].filter((id) => !isEqual(reopened.get(id, 0), partOf(id, 0, 20)));
      assert.ok(lost.length <= 1, `${name} at ${at}: ${lost}`);
    }
  }
});

test("fuzzed packs open, read each part from its own place, and take new values", () => {
  const random = dice(1);
  const { objects, values, reopen } = inMemory(512);
  fill(values, 1, 30, 40);
  const intact = [...objects];
  const placeOf = (id) =>
    intact.map(([name, bytes]) => [name, Buffer.from(bytes).indexOf(partOf(id, 0, 40))]).find(([, at]) => at >= 0);
  const places = new Map(values.list(1, 99).map((id) => [id, placeOf(id)]));
  for (let round = 0; round < 600 * SEEDS; round++) {
    objects.clear();
    for (const [name, bytes] of intact) objects.set(name, bytes.slice());
    for (let changes = 1 + random(4); changes > 0; changes--) {
      const [name] = intact[random(intact.length)];
      const bytes = objects.get(name);
      const at = random(2) ? random(bytes.length + 1) : Math.max(0, bytes.length - random(24));
      const noise = Uint8Array.from({ length: random(90) }, () => random(256));
      const changed = [
        () => bytes.slice(0, at),
        () => bytes.fill([0, 255, random(256)][random(3)], at, at + 1 + random(90)),
        () => Buffer.concat([bytes.subarray(0, at), noise, bytes.subarray(at + noise.length)]),
        () => Buffer.concat([bytes, intact[random(intact.length)][1].subarray(at)]),
        () => intact[random(intact.length)][1].slice(),
      ][random(5)]();
      objects.set(name, new Uint8Array(changed));
    }
    const corrupt = new Map(objects);
    const fuzzed = reopen();
    assert.ok(fuzzed.last() <= 30);
    for (const id of fuzzed.list(1, 99)) {
      const [name, at] = places.get(id);
      assert.ok(isEqual(fuzzed.get(id, 0), corrupt.get(name).subarray(at, at + 40)), `round ${round}`);
      if (random(3) > 0) fuzzed.delete(id);
    }
    const id = fuzzed.last() + 1;
    fill(fuzzed, id, id, 33);
    assert.ok(isEqual(reopen().get(id, 0), partOf(id, 0, 33)), `round ${round}`);
  }
});

test("opfs() keeps its logs free, and forgets its values when it is cleared", async () => {
  origin.files = new Files(dice(1));
  const store = await opfs("values").open();
  for (let part = 0; part < 9; part++) store.values.put(1, part, new Uint8Array(1 << 20).fill(part));
  const logs = Array.from({ length: 8 }, (_, log) => origin.files.sizeOf(`/values/log-${log}`));
  assert.equal(logs.filter((size) => size > 0).length, 1);
  assert.equal(store.values.get(1, 3)[0], 3);
  store.clear();
  assert.equal(store.values.size(), 0);
  await store.close();
});

test("files() stores a value of many parts across packs and restarts", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-values-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const packs = () => readdirSync(directory).filter((name) => name.startsWith("value"));
  const large = (part) => Buffer.alloc(1 << 20, `part ${part}`);
  let store = files(directory).open();
  fill(store.values, 1, 100, 2000);
  for (let part = 0; part < 18; part++) store.values.put(101, part, large(part));
  fill(store.values, 102, 200, 2000);
  store.values.sync();
  store.close();
  assert.equal(packs().length, 3);

  store = files(directory).open();
  const { values } = store;
  assert.deepEqual([values.last(), values.size()], [200, 199 * 2000 + (18 << 20)]);
  for (let part = 0; part < 18; part++) assert.ok(isEqual(values.get(101, part), large(part)));
  const [first] = packs();
  values.delete(101);
  for (const id of values.list(1, 999)) {
    assert.ok(isEqual(values.get(id, 0), partOf(id, 0, 2000)));
    values.delete(id);
  }
  assert.deepEqual(packs(), []);
  assert.equal(store.read(first.replace("_", "/"), 0, new Uint8Array(1)), undefined);
  store.close();
});
