// `maxstorage` in Durable Objects and their clusters, in workerd. maxstorage-scenarios.mjs has the steps.
import { test } from "node:test";
import { sleep } from "../support/wait.mjs";
import { startMeteredWorker } from "./metered-worker.mjs";

/** workerd evicts an object after ten idle seconds. */
const HIBERNATION_MS = 11_000;

/** 35 MB. */
const KEYS = 700;

const { act } = await startMeteredWorker("maxstorage-scenarios.mjs", ["Cache", "Small", "Paged", "Unset"]);
const run = (scenario) => act(scenario, scenario);

/** The other tests run while the first object waits to hibernate. */
let hibernation;

test("an object stores more than its memoryLimit, and then needs no timer or alarm", async () => {
  await act("fill", "large", KEYS);
  hibernation = sleep(HIBERNATION_MS);
});

test("values survive a restart", () => run("restart"));
test("deleteAll() deletes the values, and the object accepts new ones", () => run("deleteAll"));
test("the alarm deletes the values of expired keys", () => run("expire"));
test("FLUSHALL deletes the values, and leaves no timer or alarm", () => run("flush"));
test("more data than fits in memory is exported and imported", () => run("export"));
test("a shard feeds no read replica, and clients read from it directly", () => run("readFrom"));
test("a cluster grows and shrinks with more data than a shard's memory", () => run("reshard"));
test("paged keys move with their slots, during writes and across restarts", () => run("reshardKeys"));
test("a shard wakes and counts its paged keys without reading them, and exports them", () => run("pagedKeys"));
test("a shrink that exceeds maxstorage is rolled back", () => run("overfullShrink"));

test("values survive hibernation, and /metrics counts their reads", async () => {
  await hibernation;
  await act("wake", "large", KEYS);
});
