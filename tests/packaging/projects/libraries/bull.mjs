// Bull: priorities, a delayed job, a retry and a failure.
import assert from "node:assert/strict";
import Queue from "bull";
import { url } from "./server.mjs";

const [producer, worker] = [new Queue("jobs", url), new Queue("jobs", url)];
const low = await producer.add({ name: "low" }, { priority: 2 });
await producer.add({ name: "high" }, { priority: 1 });

const started = [];
const processing = worker.process(async ({ data: { name, failures = 0 }, attemptsMade }) => {
  started.push(name);
  if (attemptsMade < failures) throw new Error(`${name} failed`);
  return name.toUpperCase();
});
const run = async (data, options) => (await producer.add(data, options)).finished();

assert.equal(await low.finished(), "LOW");
assert.equal(await run({ name: "delayed" }, { delay: 100 }), "DELAYED");
assert.equal(await run({ name: "flaky", failures: 1 }, { attempts: 2 }), "FLAKY");
await assert.rejects(run({ name: "broken", failures: 1 }), /broken failed/);
assert.deepEqual(started, ["high", "low", "delayed", "flaky", "flaky", "broken"]);
assert.deepEqual([await producer.getCompletedCount(), await producer.getFailedCount()], [4, 1]);
await Promise.all([producer.close(), worker.close(), processing]);
