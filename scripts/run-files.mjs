// @ts-check
// Runs test files in queues, and reports their results: `node scripts/run-files.mjs TIMEOUT_MS FILE...`. Started by test.mjs.
//
// This uses the API of node:test, because `node --test` has only one queue, which it sorts by name.
import { availableParallelism } from "node:os";
import { pipeline } from "node:stream/promises";
import { run } from "node:test";
import reporter from "./reporter.mjs";
import { testQueues } from "./tiers.mjs";

const [timeout, ...paths] = process.argv.slice(2);
const concurrency = Number(process.env.CACHELET_LANES) || Math.min(2, availableParallelism());
// All queues start now. Each buffers its events until those of the previous queue have been reported.
const streams = testQueues(paths, concurrency).map((queue) => run({ ...queue, timeout: Number(timeout) }));

async function* events() {
  for (const stream of streams) {
    for await (const event of stream) {
      if (event.type === "test:fail" && !event.data.todo) process.exitCode = 1;
      yield event;
    }
  }
}

await pipeline(reporter(events()), process.stdout, { end: false });
// A test that timed out may have left a process that holds its output open, which would keep this one alive.
process.stdout.write("", () => process.exit());
