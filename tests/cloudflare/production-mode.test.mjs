// The production mode of the workerd harness: each limit fails a test just above it, and each fault takes effect.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const bundle = await bundleWorker(readFileSync(new URL("production-worker.mjs", import.meta.url), "utf8"));

/** The objects have an isolate of their own. */
function launch(production = {}) {
  const durableObjects = {
    PROBE: { className: "Probe", scriptName: "objects" },
    CACHE: { className: "Cache", scriptName: "objects" },
    SMALL: { className: "SmallCache", scriptName: "objects" },
  };
  const bindings = { serviceBindings: { SELF: "site" }, kvNamespaces: ["KV"], r2Buckets: ["R2"] };
  return startWorker(bundle, {
    production,
    // The violations are expected, so keep them out of the log.
    handleStructuredLogs() {},
    workers: [
      { name: "site", durableObjects, ...bindings, outboundService: "site" },
      { name: "objects", durableObjects, compatibilityFlags: ["experimental"] },
    ],
  });
}

const post = (...scenario) => ({ method: "POST", body: JSON.stringify(scenario) });

function start(t, production) {
  const worker = launch(production);
  t.after(() => worker.dispose());
  return async (...scenario) => {
    const response = await worker.dispatchFetch("http://worker/", post(...scenario));
    assert.ok(response.ok, await response.clone().text());
    return response.json();
  };
}

const OVER_MEMORY = /the isolate holds 1\d\d MB, and the limit is 128 MB/;

test("the heap, ArrayBuffers and wasm count together towards 128 MB", async (t) => {
  const run = start(t);
  const megabytes = await run("hold", { heap: 20, buffers: 20, wasm: 70 });
  assert.ok(megabytes > 110 && megabytes < 128, `${megabytes} MB`);
  await assert.rejects(run("hold", { heap: Math.ceil(129 - megabytes) }), OVER_MEMORY);
});

test("each isolate has its own memory limit, and garbage does not count", async (t) => {
  const run = start(t);
  await run("garbage");
  await run("hold", { buffers: 100 });
  await run("holdInObject", { buffers: 100 });
  await assert.rejects(run("holdInObject", { buffers: 30 }), OVER_MEMORY);
});

test("the three largest objects share an isolate", async (t) => {
  const run = start(t);
  await run("growObjects", 5, 32);
  await assert.rejects(run("growObjects", 1, 64), OVER_MEMORY);
});

test("ten objects with maxstorage and a low memoryLimit share an isolate", async (t) => {
  const run = start(t);
  await run("growObjects", 14, 9, "SMALL");
  await assert.rejects(run("growObjects", 2, 28, "SMALL"), OVER_MEMORY);
});

test("a peak inside synchronous code fails dispose() if the test bypasses dispatchFetch()", async () => {
  const worker = launch();
  try {
    await fetch(await worker.ready, post("peak"));
  } finally {
    await assert.rejects(worker.dispose(), OVER_MEMORY);
  }
});

test("Miniflare's own requests for a binding leave a violation to the test", async (t) => {
  const worker = launch();
  t.after(() => worker.dispose());
  const bucket = await worker.getR2Bucket("R2");
  await fetch(await worker.ready, post("peak"));
  await bucket.put("key", "value");
  await assert.rejects(worker.dispatchFetch("http://worker/", post("clock")), OVER_MEMORY);
});

test("every kind of subrequest counts once per invocation, even if the Worker catches the error", async (t) => {
  const run = start(t, { plan: "free" });
  const kinds = ["rpc", "object", "service", "kv", "r2", "cache", "fetch"];
  assert.equal(await run("subrequests", 1000 - kinds.length, kinds), 1000);
  assert.equal(await run("subrequests", 0, kinds), 1000);
  await assert.rejects(run("subrequests", 1000, ["kv"]), /get\(\) is subrequest 1001, and the limit is 1000/);
  await assert.rejects(run("subrequestsOfObject", 1001), /count\(\) is subrequest 1001/);
  assert.equal(await run("subrequestsOfObject", 1), null);
});

test("the Cache API and fetch() share 50 calls on the free plan", async (t) => {
  const run = start(t, { plan: "free" });
  const fifty = [...Array(49).fill("cache"), "fetch"];
  assert.equal(await run("subrequests", 0, [...fifty, "kv", "rpc", "service"]), 53);
  await assert.rejects(run("subrequests", 0, [...fifty, "fetch"]), /fetch\(\) is call 51 .* the limit is 50/);
  await assert.rejects(run("subrequests", 0, [...fifty, "cache"]), /match\(\) is call 51/);
  assert.equal(await start(t)("subrequests", 0, [...fifty, "fetch"]), 51);
});

test("invocations nest at most 16 deep", async (t) => {
  const run = start(t);
  for (const kind of ["rpc", "object", "service"]) {
    assert.equal(await run("nest", kind, 15), "done");
    await assert.rejects(run("nest", kind, 16), /nests 17 deep, and the limit is 16/);
  }
  assert.equal(await run("inheritDepth"), 5, "an object that was called back at depth 4 calls from there");
});

test("the clock advances only after I/O", async (t) => {
  const { before, afterWork, afterWait } = await start(t)("clock");
  assert.deepEqual(afterWork, before);
  assert.ok(afterWait.every((time, index) => time > before[index]));
});

test("with the frozen clock, command timings are as docs/cloudflare-operations.md says", async (t) => {
  const slowCommand = ["EVAL", "for i = 1, 1000000 do end", 0];
  const commands = [
    ["CONFIG", "SET", "slowlog-log-slower-than", 1, "latency-monitor-threshold", 1, "latency-tracking", "yes"],
    slowCommand,
    ["SLOWLOG", "GET"],
    ["LATENCY", "LATEST"],
    ["LATENCY", "HISTORY", "command"],
  ];
  const runLocally = start(t, { except: { clock: "shows that a running clock detects the command" } });
  for (const entries of (await runLocally("commands", ...commands)).slice(2)) assert.notDeepEqual(entries, []);

  const run = start(t);
  assert.deepEqual((await run("commands", ...commands)).slice(2), [[], [], []]);
  const [info, histogram] = await run(
    "commands",
    ["INFO", "commandstats", "latencystats"],
    ["LATENCY", "HISTOGRAM", "eval"],
  );
  assert.match(info, /cmdstat_eval:calls=1,usec=0,usec_per_call=0.00/);
  assert.match(info, /latency_percentiles_usec_eval:p50=1\.\d+,/);
  assert.deepEqual(histogram.eval.histogram_usec, { 1: 1 });
  await run("commands", ["CONFIG", "SET", "slowlog-log-slower-than", 0]);
  const [, [[, , duration, [name]]]] = await run("commands", slowCommand, ["SLOWLOG", "GET", 1]);
  assert.deepEqual([name, duration], ["EVAL", 0]);
});

test("SQLite can be full", async (t) => assert.match(await start(t)("fill"), /is full/));

test("an undelivered call never runs, and breaks its stub once the runtime's retries are used up", async (t) => {
  const run = start(t);
  assert.deepEqual(await run("drop", 4), [1, 2, 3, 4]);
  assert.deepEqual(await run("drop", 5), ["retryable", "retryable", 1, 5]);
  assert.deepEqual(await run("drop", 1, { retry: { maxRetries: 0 } }), ["retryable", "retryable", 1, 1]);
});

test("only calls between regions are delayed, and an object stays where it was created", async (t) => {
  const run = start(t, { regionLatencyMs: 80 });
  assert.equal(await run("addedLatency", "weur", "near"), 0);
  assert.equal(await run("addedLatency", "weur", "far", "apac"), 80);
  assert.equal(await run("addedLatency", "apac", "far"), 0);
  assert.equal(await run("addedLatency", "apac", "near", "apac"), 80);
});

test("each calling region can have its own latency", async (t) => {
  const run = start(t, { regionLatencyMs: { weur: 20, apac: 60 } });
  assert.equal(await run("addedLatency", "weur", "far", "enam"), 20);
  assert.equal(await run("addedLatency", "apac", "far"), 60);
});

test("an exception needs a reason, and turns off only its own part", async (t) => {
  assert.throws(() => launch({ except: { memory: true } }), /State the reason/);
  assert.throws(() => launch({ except: { heap: "a typo" } }), /no part "heap"/);
  const run = start(t, { except: { memory: "tests the exception" } });
  await run("hold", { buffers: 130 });
  await assert.rejects(run("nest", "rpc", 16), /nests 17 deep/);
});
