// A Durable Object keeps its data through rollbacks, changed limits and a full SQLite database, and wakes up cheaply.
// The site is that of getting-started.md, and `Docs` is the class of maxstorage.md. The safety folder has the steps.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";
import { parseExamples } from "../packaging/doc-examples.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const MB = 1 << 20;
const sized = (short, long) => (runsAllCases ? long : short);

/** Returns a page's first example as a module specifier. */
function exampleOf(page) {
  const [{ code }] = parseExamples(readFileSync(join(root, "docs", page), "utf8")).examples;
  const path = join(directory, `${page}.ts`);
  writeFileSync(path, code);
  return JSON.stringify(path);
}

// Inside the checkout, the examples import the same build as the scenarios.
const directory = mkdtempSync(join(root, "target", "safety-"));
const source = `
import app from ${exampleOf("getting-started.md")};
import { Cache as Documented } from ${exampleOf("maxstorage.md")};
import { createWorker } from ${JSON.stringify(join(import.meta.dirname, "safety/scenarios.mjs"))};

export const { Cache, Docs, Next, Plain, handler } = createWorker(app, Documented);
export default handler;`;
const bundle = await bundleWorker(source).finally(() => rmSync(directory, { recursive: true }));
const worker = startWorker(bundle, {
  durableObjects: { Cache: "Cache", Docs: "Docs", Next: "Next", Plain: "Plain" },
  // It provides setMaxPageCountForTest().
  compatibilityFlags: ["experimental"],
});
after(() => worker.dispose());

async function run(...scenario) {
  const response = await worker.dispatchFetch("http://worker/", { method: "POST", body: JSON.stringify(scenario) });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

for (const method of ["transactionSync", "transaction"]) {
  test(`a read in a ${method}() that rolls back loses no other key`, () => run("readsInRollbacks", method));
  test(`a write in a ${method}() that rolls back leaves a whole value`, () => run("writesInRollbacks", method, true));
  test(`without maxstorage, ${method}() rolls back no earlier write`, () => run("writesInRollbacks", method, false));
  test(`a setting survives the rollback of ${method}()`, () => run("settingsInRollbacks", method));
  test(`without onRollback, a lost ${method}() restarts the object`, () => run("restartWithoutOnRollback", method));
}
test("without onRollback and a log, a rollback restarts the object", () =>
  run("restartWithoutOnRollback", "transaction", { appendonly: "no" }));
test("a command that repeats a rolled-back one is stored", () => run("retryAfterRollback"));
test("a synchronous client acknowledges nothing after a rollback", () => run("retryWithSameClient"));
test("nested transactions roll back only the application's rows", () => run("nestedRollbacks"));
test("a rollback that is too large to repair fails the request, and leaves the old values", () => run("largeRollback"));
test("the alarm for expiration survives a rollback", () => run("alarmInRollback"));

test("maxstorage evicts one page and no session", () => run("evictPages", "allkeys-lru", false));
test("maxstorage finds a page among unloaded sessions", () => run("evictPages", "volatile-auto", true));

test("appending to large streams in turn evicts nothing", () => run("appendToLargeStreams"));
test("a hash that outgrows memory is refused, and evicts nothing", () => run("outgrowMemory"));
test("a stream outgrows memory, and evicts nothing", () => run("outgrowMemoryInParts"));

test("memoryLimit can be lowered after maxstorage is turned on", () => run("lowerMemory", false));
test("memoryLimit can be lowered in the deploy that turns on maxstorage", () => run("lowerMemory", true));

test("updates of stored values at most double the bytes of a wake-up", async (t) => {
  const result = await run("wakeAfterUpdates", sized(10_000, 100_000));
  t.diagnostic(JSON.stringify(result));
  assert.ok(result.after <= 2 * result.before);
});

for (const policy of ["allkeys-auto", "noeviction"]) {
  test(`a wake-up reads a few chunks when small values fill memory, with ${policy}`, async (t) => {
    const bytes = await run("wakeWithSmallValues", policy);
    t.diagnostic(`${bytes} bytes`);
    assert.ok(bytes < 3 * MB);
  });
}

for (const [name, capacity, config] of [
  ["NextCacheObject", sized(32, 1024) * MB],
  ["an object that moves hashes out", 32 * MB, { maxmemory: "2mb" }],
  ["an object without a log", 32 * MB, { appendonly: "no" }],
]) {
  test(`${name} shrinks to what a full store takes, without a restart`, async (t) => {
    const share = await run("fullStore", capacity, config);
    t.diagnostic(`pages take ${share} of the store`);
    assert.ok(share > 0.6);
  });
}
test("a full store without eviction refuses a write, and accepts deletions", () => run("fullStoreWithoutEviction"));
test("a full store without maxstorage serves reads, and goes idle", () => run("readsInFullStore", false, 20_000));
for (const bytes of [2000, 20_000])
  test(`a store full of ${bytes}-byte hashes serves reads, goes idle and can be flushed`, () =>
    run("readsInFullStore", true, bytes));
test("a shrink into a full store is rolled back", () => run("shrinkIntoFullStore"));

for (const [memoryLimit, config] of [
  ["12mb", { "maxmemory-policy": "allkeys-lru" }],
  ["12mb", { "maxmemory-policy": "noeviction" }],
  ["12mb", { appendonly: "no" }],
  ["16mb", { maxmemory: "4mb" }],
  ["96mb", { maxmemory: "2mb" }],
  ["96mb", { maxmemory: "2mb", "maxmemory-policy": "noeviction" }],
])
  test(`a store without space for a second copy keeps all keys in ${memoryLimit} with ${JSON.stringify(config)}`, () =>
    run("lowerMemoryInFullStore", memoryLimit, config));
test("without maxstorage, a store needs no space for a second snapshot", () => run("overwriteInTightStore"));
test("a start that lacks both memory and storage names both, and changes nothing", () => run("lowerMemoryTooFar"));

for (const appendonly of ["yes", "no"])
  test(`a full store evicts values that the log may read, with appendonly ${appendonly}`, async (t) => {
    const share = await run("evictValuesReadByLog", { appendonly });
    t.diagnostic(`pages take ${share} of the store`);
    assert.ok(share > 0.6);
  });
test("deleting a value that the log may read frees its space in a full store", () => run("deleteValueReadByLog"));
test("DEL does not confirm an eviction that a full store has not logged", () => run("deleteAfterPostponedEviction"));
test("a full store serves reads although eviction frees too little", () => run("expireBesideOneValue"));

test("a SAVE that did not fit blocks no logged write", () => run("writeAfterFailedSave"));
test("deleting small keys works in a full store", () => run("deleteFromFullStore", 300, 100));
test("deleting large keys works in a full store", () => run("deleteFromFullStore", 20_000, 1));
test("a store without any space evicts a few values, so that the others can move out", async (t) => {
  const share = await run("lowerMaxmemoryWithoutSpace");
  t.diagnostic(`${share} of the pages remain`);
  assert.ok(share > 0.8);
});

const NO_MAXSTORAGE = { maxstorage: 0 };
const PAGED = { maxmemory: "2mb" };

for (const [keys, config, bytes] of [
  ["small keys", {}, 300],
  ["small keys without maxstorage", NO_MAXSTORAGE, 300],
  ["large keys without maxstorage", NO_MAXSTORAGE, 20_000],
  ["stored values", {}, 20_000],
  ["paged keys", PAGED, 300],
  ["stored values that the policy may not evict", { "maxmemory-policy": "volatile-lru" }, 20_000],
  ["paged keys that the policy may not evict", { ...PAGED, "maxmemory-policy": "volatile-lru" }, 300],
])
  test(`a store full of ${keys} refuses writes without restarts, until keys are deleted`, async (t) => {
    const result = await run("refuseAndResume", config, bytes);
    t.diagnostic(JSON.stringify(result));
    assert.ok(result.share > 0.7);
  });

for (const [keys, config, bytes] of [
  ["small keys", {}, 300],
  ["stored values", {}, 20_000],
])
  test(`a store full of ${keys} takes writes again after expiration and FLUSHALL`, () =>
    run("resumeAfterExpiry", config, bytes));

for (const [name, config] of [
  ["with maxstorage", {}],
  ["without maxstorage", NO_MAXSTORAGE],
]) {
  test(`${name}, writes are refused while the application's rows fill the store`, async (t) =>
    t.diagnostic(JSON.stringify(await run("applicationFillsStore", config))));
  test(`${name}, a value that exceeds the free space is refused after one restart`, () =>
    run("writeLargerThanFreeSpace", config));
}
test("a store whose limit is raised takes writes again, and stops probing", () => run("raiseLimitOfFullStore"));
test("refused writes leave a full store's sockets open", () => run("keepSocketOfFullStore"));
test("full shards refuse writes without restarts, until keys are deleted", () => run("refuseOnFullShards"));
