// Two Bottleneck limiters share one concurrency limit and one reservoir.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import Bottleneck from "bottleneck";
import { tcp } from "./server.mjs";

const options = { id: "api", datastore: "ioredis", clientOptions: tcp, maxConcurrent: 1, reservoir: 12 };
const limiters = [new Bottleneck(options), new Bottleneck(options)];
for (const limiter of limiters) limiter.on("error", assert.ifError);
await Promise.all(limiters.map((limiter) => limiter.ready()));

let running = 0;
async function job() {
  running++;
  await sleep(10);
  return running--;
}

const concurrency = await Promise.all(Array.from({ length: 10 }, (_, at) => limiters[at % 2].schedule(job)));
assert.deepEqual(concurrency, Array(10).fill(1));
for (const limiter of limiters) assert.equal(await limiter.currentReservoir(), 2);
await Promise.all(limiters.map((limiter) => limiter.disconnect()));
