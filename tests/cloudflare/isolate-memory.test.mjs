// Durable Objects that share an isolate share its memory, in workerd. All have the default `memoryLimit`.
import assert from "node:assert/strict";
import { sampledTest } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const test = sampledTest(/eight objects fit/, /no weak references/);

const bundle = await bundleWorker(`
import { CacheletObject } from "cachelet/durable-object";

const MB = 1 << 20;
const warnings = [];
console.warn = (message) => warnings.push(message);
const valueOf = (index, size) => String(index).padEnd(size, ".");

export class Unset extends CacheletObject {
  /** Writes so much data, and returns the megabytes of wasm memory. */
  async fill(megabytes, size = 100_000) {
    for (let index = 0; index < (megabytes * MB) / size; index++) {
      this.db.set("key:" + index, valueOf(index, size));
      if ((index * size) % 200_000 < size) await scheduler.wait(1);
    }
    return this.memory();
  }
  /** Reads that data twice, so that it is cached. */
  async read(megabytes) {
    const size = 100_000;
    for (let index = 0; index < (megabytes * MB) / size; index++) {
      for (const _ of [1, 2]) if (this.db.get("key:" + index) !== valueOf(index, size)) throw new Error("lost " + index);
      if ((index * size) % 200_000 < size) await scheduler.wait(1);
    }
    return this.memory();
  }
  memory() {
    return this.db.instance.door.memory / MB;
  }
  used() {
    return this.db.instance.door.figures().usedMemory / MB;
  }
  warnings() {
    return warnings;
  }
  collect() {
    production.liveBytes();
  }
  stop() {
    this.ctx.abort("stopped");
  }
}

export class Stored extends Unset {
  config = { maxstorage: "1gb", "maxmemory-policy": "allkeys-lru" };
}

export default {
  async fetch(request, env) {
    const [kind, name, method, ...args] = await request.json();
    return env[kind].getByName(name)[method](...args).then(
      (value) => Response.json({ value }),
      (error) => Response.json({ error: error.message }),
    );
  },
};`);

/** Starts an isolate. The result takes a class and returns a new object, as a function that calls its methods. */
function isolate(t, options) {
  const classes = ["Unset", "Stored"].map((className) => [className, { className, unsafePreventEviction: true }]);
  const worker = startWorker(bundle, { durableObjects: Object.fromEntries(classes), ...options });
  t.after(() => worker.dispose());
  let objects = 0;
  return (kind) => {
    const name = String(objects++);
    return async (...call) => {
      const body = JSON.stringify([kind, name, ...call]);
      const { value, error } = await (await worker.dispatchFetch("http://worker/", { method: "POST", body })).json();
      if (error) throw new Error(error);
      return value;
    };
  };
}

const stop = (object) => assert.rejects(object("stop"), /stopped/);
const sum = (sizes) => sizes.reduce((total, size) => total + size, 0);

test("eight objects fit, whether they fill one after another or wake together", async (t) => {
  const create = isolate(t);
  const objects = Array.from({ length: 8 }, () => create("Stored"));
  const megabytes = (at) => (at === 0 ? 50 : 20);
  const sizes = [];
  for (const [at, object] of objects.entries()) sizes.push(await object("fill", megabytes(at)));
  assert.ok(sizes[0] > 45 && sum(sizes) < 112, `${sizes}`);
  assert.ok((await objects[0]("read", 50)) < 1.1 * sizes[0]);
  assert.ok((await objects[0]("used")) > 0.75 * sizes[0], "an object keeps using the memory that it has");

  for (const object of objects) await stop(object);
  for (const object of objects) await object("memory");
  const woken = await Promise.all(objects.map((object, at) => object("read", megabytes(at))));
  assert.ok(sum(woken) < 112, `${woken}`);
  assert.deepEqual(await objects[0]("warnings"), []);
});

test("objects without maxstorage count until they are collected", async (t) => {
  const create = isolate(t);
  const stored = create("Unset");
  await stored("call", "CONFIG", "SET", "maxstorage", "1gb");
  const others = [create("Unset"), create("Unset")];
  for (const other of others) await other("fill", 40);
  // These values are too small to be stored without their keys.
  // The engine's own few megabytes vary with the timing of checkpoints, so the data must be much more than those.
  const megabytes = 16;
  const size = await stored("fill", megabytes, 800);
  assert.ok(size < 0.75 * megabytes, `${size}`);
  assert.equal(await stored("call", "DBSIZE"), Math.ceil((megabytes << 20) / 800));
  for (const other of others) await stop(other);
  await until("the object uses the freed memory", async () => {
    await stored("collect");
    return (await stored("fill", 20)) > 20;
  });
});

test("one warning is logged near the limit, and restarts do not cause it", async (t) => {
  const create = isolate(t);
  const first = create("Unset");
  await first("fill", 36);
  for (let round = 0; round < 2; round++) {
    await stop(first);
    await first("read", 36);
  }
  let total = (await first("memory")) + (await create("Unset")("fill", 36));
  while (total <= 112) {
    assert.deepEqual(await first("warnings"), [], `at ${total} MB`);
    total += await create("Unset")("fill", 2);
  }
  await create("Unset")("memory");
  const warnings = await first("warnings");
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /isolate.*128 MB.*maxstorage/);
});

test("an object works with a compatibility date that has no weak references", async (t) => {
  const object = isolate(t, { compatibilityDate: "2025-04-01" })("Stored");
  await object("fill", 5);
  assert.ok((await object("read", 5)) > 5);
});
