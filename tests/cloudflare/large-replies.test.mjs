// Batches whose replies are larger than a Durable Object's isolate.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { sampledTest } from "../memory/support/selection.mjs";
import { bundleWorker, startWorker, WAIT_MODULE } from "../support/workerd.mjs";

const test = sampledTest(
  /^300 GETs/,
  /REST format/,
  /sync token/,
  /overtake/,
  /between parts/,
  /cancels/,
  /stops reading/,
  /resharding/,
);

const RELEASE = "7b237e98";
const MB = 1 << 20;
const directory = mkdtempSync(join(tmpdir(), "cachelet-large-replies-"));
const released = (type) => brotliDecompressSync(readFileSync(`tests/released/builds/${RELEASE}.${type}.br`));
let worker;

const post = (path, body, headers) =>
  worker.dispatchFetch(`http://worker/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "accept-encoding": "identity", ...headers },
  });

async function run(scenario, ...args) {
  const response = await post(scenario, args);
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

/** A test during which the object, with its engine of 32 MB, stays below `maxMb`. */
function bounded(name, maxMb, work) {
  test(name, async (t) => {
    await run("peak");
    await work();
    const peak = (await run("peak")) / MB;
    t.diagnostic(`peak: ${peak.toFixed(0)} MB`);
    assert.ok(peak > 0 && peak < maxMb, `${peak} MB`);
  });
}

const gets = (length) => Array.from({ length }, (_, at) => ["GET", `key${at}`]);
const valueOf = (at) => String(at).padEnd(500_000, "x");
const jsonLength = (count) => count * JSON.stringify({ result: valueOf(0) }).length + count + 1;

before(async () => {
  const module = join(directory, "released.mjs");
  writeFileSync(module, released("js"));
  const source = readFileSync(join(import.meta.dirname, "large-replies-worker.mjs"), "utf8")
    .replace('from "released"', `from ${JSON.stringify(module)}`)
    .replace('from "wait"', `from ${WAIT_MODULE}`);
  const bundle = await bundleWorker(source);
  bundle.modules.push({ type: "CompiledWasm", path: `wasm/${RELEASE}.wasm`, contents: released("wasm") });
  const durableObjects = {
    CACHE: { className: "Cache", scriptName: "object" },
    SHARDS: { className: "Shard", scriptName: "shards" },
  };
  worker = startWorker(bundle, {
    production: {},
    resourcePersistencePath: directory,
    workers: ["caller", "object", "shards"].map((name) => ({ name, durableObjects })),
  });
  await run("fill");
});

after(() => worker.dispose().finally(() => rmSync(directory, { recursive: true })));

bounded("300 GETs of 500 KB by RPC", 64, async () => assert.deepEqual(await run("read", 1, 300), [300]));

bounded("300 GETs of 500 KB by REST", 64, async () =>
  assert.deepEqual(await run("readByRest", 1, 300), [jsonLength(300)]),
);

bounded("20 concurrent batches by RPC", 64, async () =>
  assert.deepEqual(await run("read", 20, 17), Array(20).fill(17)),
);

bounded("20 concurrent pipelines by REST, read only after all have responded", 80, async () =>
  assert.deepEqual(await run("readByRest", 20, 15), Array(20).fill(jsonLength(15))),
);

bounded("a caller without streams gets an error", 80, async () =>
  assert.match(await run("withoutStreams"), /exceeds the RPC limit/),
);

test("a streamed pipeline is complete in each REST format", async () => {
  const commands = [...gets(20), [], ["ECHO", "é"]];
  const values = gets(20).map((_, at) => valueOf(at));
  const items = (encode) => [
    ...values.map((value) => ({ result: encode(value) })),
    { error: "ERR empty pipeline command" },
    { result: encode("é") },
  ];
  const answer = async (headers) => (await post("pipeline", commands, headers)).text();
  assert.ok((await answer()) === JSON.stringify(items(String)));
  const base64 = items((text) => Buffer.from(text).toString("base64"));
  assert.ok((await answer({ "upstash-encoding": "base64" })) === JSON.stringify(base64));
  const resp = `${values.map((value) => `$500000\r\n${value}\r\n`).join("")}-ERR empty command\r\n$2\r\né\r\n`;
  assert.ok((await answer({ "upstash-response-format": "resp2" })) === resp);
});

test("the sync token has no time if a write runs after the headers", async () => {
  const response = await post("pipeline", [...gets(20), ["INCR", "late"]]);
  assert.equal(response.headers.get("upstash-sync-token"), "unsettled");
  assert.deepEqual((await response.json()).at(-1), { result: 1 });
});

for (const release of ["current", "released"]) {
  test(`later calls of a ${release} client do not overtake a streamed batch`, async () =>
    assert.deepEqual(await run("inOrder", release), [1, 50, 2, [3, 4], 5, "OK", 6]));
}

test("a batch keeps its session between parts", async () =>
  assert.equal(await run("sessionState"), "*2\r\n:1\r\n:2\r\n"));

test("a restart between parts repeats reads, but no write", async () => {
  await run("peak");
  assert.deepEqual(await run("restart"), [1, 60, null, "InterruptedError", ["1", null]]);
});

for (const how of ["rpc", "rest"]) {
  test(`the remaining commands run if a caller cancels its stream (${how})`, async () =>
    assert.deepEqual(await run("abandon", how), ["1"]));
}

test("a caller that stops reading gets an error, and lets others continue", async () =>
  assert.deepEqual(await run("abandon", "stall"), ["1", "failed"]));

test("streamed batches run once and in order during resharding", async (t) => {
  const rounds = await run("reshard");
  t.diagnostic(`${rounds.length} rounds`);
  assert.deepEqual(
    rounds,
    rounds.map((_, at) => [Array(4).fill(2 * at + 1), 80, Array(4).fill(2 * at + 2)]),
  );
});

test("a shard streams through its read replica, and to a released client", async () =>
  assert.deepEqual(await run("replica"), [300, 40]));
