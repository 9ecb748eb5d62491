// The trace hook and the OpenTelemetry recipe. tests/contract/features/tracing.mjs runs the hook on every client.
// needs: redis-server
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { SpanKind, SpanStatusCode } from "@opentelemetry/api";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { connect } from "cachelet/remote";
import { openTelemetry } from "../../../examples/recipes/opentelemetry.mjs";
import { startRedis } from "../../bench/peers.mjs";
import { startTelemetry } from "../../support/opentelemetry.mjs";
import { until } from "../../support/wait.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";

const { childrenOf, inSpan } = startTelemetry();

const ignore = () => {};
const namesOf = (spans) => spans.map(({ name }) => name);

/** Opens a traced client. `take()` returns the calls that have ended since it was last called, without durations. */
async function setUp(t, options) {
  const db = await open(options);
  t.after(() => db.close());
  const calls = [];
  const client = db.asyncClient().trace(async (call, run) => {
    const { duration, ...result } = await run();
    calls.push({ ...call, ...result, ...(!(duration >= 0) && { duration }) });
  });
  const take = (kind) => calls.splice(0).filter((call) => !kind || call.kind === kind);
  return { db, client, take };
}

test("passwords, arguments and error messages are never reported", async (t) => {
  const { client, take } = await setUp(t);
  const failures = [
    () => client.call("AUTH", "hunter", "hunter"),
    () => client.call("NOSUCH", "hunter"),
    () => client.call("SET hunter hunter"),
    () => client.call("config", "hunter"),
    () => client.configSet({ hunter: "hunter" }),
    () => client.eval("return {err = ARGV[1]}", [], ["HUNTER hunter"]),
    () => client.call("EVALSHA", "hunter", 0),
    () => client.call({ toString: () => "hunter" }),
    () => client.set("hunter", "hunter", { hunter: true }),
    () => client.blpop("hunter", 0, { signal: AbortSignal.abort({ name: "hunter" }) }),
    () => client.multi().call("NOSUCH", "hunter").call("GET", "hunter").exec(),
  ];
  for (const request of failures) await assert.rejects(request);
  const calls = take();
  assert.doesNotMatch(JSON.stringify(calls), /hunter/i);
  assert.deepEqual(
    calls.map(({ command, error }) => `${command} ${error.code ?? error.name}`),
    [
      "AUTH WRONGPASS",
      "NOSUCH ERR",
      "UNKNOWN ERR",
      "CONFIG ERR",
      "CONFIG SET ERR",
      "EVAL ReplyError",
      "EVALSHA NOSCRIPT",
      "UNKNOWN TypeError",
      "SET TypeError",
      "BLPOP Error",
      "MULTI EXECABORT",
    ],
  );
});

test("only lookups have an outcome, and a queued lookup has none", async (t) => {
  const { db, client, take } = await setUp(t);
  db.mset({ empty: "", status: "QUEUED" });
  db.hset("hash", { a: 1 });
  for (const [outcome, ...args] of [
    ["hit", "get", "empty"],
    ["hit", "HGETALL", "hash"],
    ["miss", "HGETALL", "absent"],
    ["partial", "HMGET", "hash", "a", "b"],
    ["miss", "JSON.GET", "absent"],
    [undefined, "SET", "empty", 1, "NX"],
    [undefined, "MULTI"],
    [undefined, "GET", "absent"],
    [undefined, "EXEC"],
    ["hit", "GET", "status"],
  ]) {
    await client.call(...args);
    assert.equal(take()[0].outcome, outcome, args.join(" "));
  }
});

test("batches report conflicts and kept errors, and calls report their database", async (t) => {
  const { db, client, take } = await setUp(t);
  await client.watch("a");
  db.set("a", "text");
  assert.equal(await client.multi().del("a").exec(), null);
  await client.pipeline().get("a").incr("a").exec({ keepErrors: true });
  await client.select(3);
  await client.durable().catch(ignore);
  assert.deepEqual(take().slice(1), [
    { kind: "transaction", command: "MULTI", commands: ["DEL"], database: 0, outcome: "conflict" },
    {
      kind: "pipeline",
      command: "PIPELINE",
      commands: ["GET", "INCR"],
      database: 0,
      outcome: "hit",
      error: { name: "ReplyError", code: "ERR" },
    },
    { kind: "command", command: "SELECT", database: 0 },
    { kind: "command", command: "durable", database: 3, error: { name: "TypeError" } },
  ]);
});

test("trace() applies to an existing binary view and cache, and can be undone", async (t) => {
  const { client, take } = await setUp(t);
  const [binary, cache, child] = [client.binary(), createCache(client), client.client()];
  const names = [];
  client.trace(({ command }) => names.push(command));
  await Promise.all([binary.ping(), cache.get("a"), child.echo("a")]);
  assert.deepEqual(names.slice(0, 2), ["PING", "get"]);
  assert.equal(take()[0].command, "ECHO");
  names.length = 0;
  client.trace(undefined);
  await Promise.all([client.ping(), binary.ping(), cache.get("a")]);
  assert.deepEqual(names, []);
  assert.throws(() => client.trace({}), /expects a function/);
});

test("a faulty hook changes neither results nor their order, and warns once", async (t) => {
  const { client } = await setUp(t);
  const warn = t.mock.method(console, "warn", ignore);
  const fault = new Error("faulty hook");
  const fail = () => assert.fail(fault);
  for (const [hook, warnings] of [
    [fail, 1],
    [async () => fail(), 1],
    [(_, run) => (run(), fail()), 1],
    [(_, run) => run().then(fail), 1],
    [(_, run) => (run(), run(), "another result"), 0],
    [(_, run) => Promise.resolve().then(run), 0],
    [() => new Promise(ignore), 0],
  ]) {
    warn.mock.resetCalls();
    client.trace(hook);
    assert.deepEqual(await Promise.all([client.set("n", 1), client.incr("n"), client.get("n")]), ["OK", 2, "2"]);
    await assert.rejects(client.lpush("n", 1), { code: "WRONGTYPE" });
    assert.equal(await createCache(client, { ttl: 0 }).wrap("a", () => 7), 7);
    assert.deepEqual(
      warn.mock.calls.map((call) => call.arguments[1]),
      Array(warnings).fill(fault),
    );
  }
});

test("an ignored error is still an unhandled rejection, and an aborted blocking command still is not", () => {
  const source = `import { open } from "cachelet";
    process.on("unhandledRejection", (error) => console.log(error.name));
    const client = (await open()).asyncClient().trace((_, run) => run());
    const controller = new AbortController();
    client.blpop("a", 0, { signal: controller.signal });
    controller.abort();
    client.blpop("a", 0, { signal: controller.signal });
    client.call("NOSUCH");`;
  const options = { cwd: import.meta.dirname, encoding: "utf8" };
  const { stdout, stderr } = spawnSync(process.execPath, ["--input-type=module", "--eval", source], options);
  assert.equal(stdout + stderr, "ReplyError\n");
});

test("wrap() reports what stats counts, who loaded, and background refreshes", async (t) => {
  let now = Date.now();
  const { client, take } = await setUp(t, { now: () => now });
  const background = [];
  const options = { ttl: "1m", stale: "1h", onError: ignore, waitUntil: (work) => background.push(work) };
  const cache = createCache(client, options);
  const fail = () => Promise.reject(new RangeError("secret"));
  async function reports(action, ...expected) {
    await action();
    await Promise.all(background);
    const calls = expected.map((call) => ({ kind: "cache", command: "wrap", prefix: "cache:", ...call }));
    assert.deepEqual(take("cache"), calls);
  }
  const miss = { outcome: "miss", loaded: true, uncached: false };
  const failed = { uncached: true, error: { name: "RangeError" } };

  const both = () => Promise.all([cache.wrap("a", () => 1), cache.wrap("a", fail)]);
  await reports(both, miss, { ...miss, loaded: false });
  await reports(() => cache.wrap("a", fail), { outcome: "hit" });
  await reports(() => cache.get("a"), { command: "get", outcome: "hit" });
  await reports(() => cache.get("b"), { command: "get", outcome: "miss" });
  now += 120_000;
  await reports(() => cache.wrap("a", fail), { outcome: "stale" }, { command: "refresh", ...failed });
  now += 60_000;
  await reports(() => cache.wrap("a", () => 2), { outcome: "stale" }, { command: "refresh", uncached: false });
  await reports(() => cache.wrap("b", ignore), { ...miss, uncached: true });
  await reports(() => assert.rejects(cache.wrap("c", fail), /secret/), { ...miss, ...failed });
  await client.close();
  await reports(() => cache.wrap("a", () => 3), { ...miss, uncached: true });
  assert.deepEqual(cache.stats, { hits: 1, stale: 2, misses: 5, loads: 6, errors: 2 });
});

test("OpenTelemetry: spans follow the Redis conventions", async (t) => {
  const { db, client } = await setUp(t);
  const sha = db.scriptLoad("return 1");
  await client.select(2);
  client.trace(openTelemetry({ attributes: { "server.address": "cache.internal" } }));
  const spans = await inSpan("request", async () => {
    await client.get("a");
    await client.pipeline().set("a", 1).set("b", 1).exec();
    await client.multi().incr("a").del("b").exec();
    await client.pipeline().del("b").exec();
    await client.pipeline().exec();
    await client.evalsha(sha, [], []);
    await client.lpush("a", 1).catch(ignore);
    await client.close();
    await client.ping().catch(ignore);
  });
  const common = { "db.system.name": "redis", "db.namespace": "2", "server.address": "cache.internal" };
  assert.deepEqual(
    spans.map(({ name, kind, status, attributes }) => ({ name, kind, status, attributes })),
    [
      ["GET", { "cachelet.outcome": "miss" }],
      ["PIPELINE SET", { "db.operation.batch.size": 2 }],
      ["MULTI", { "db.operation.batch.size": 2 }],
      ["DEL", {}],
      ["PIPELINE", { "db.operation.batch.size": 0 }],
      ["EVALSHA", { "db.stored_procedure.name": sha }],
      ["LPUSH", { "db.response.status_code": "WRONGTYPE", "error.type": "WRONGTYPE" }],
      ["PING", { "error.type": "ClosedError" }],
    ].map(([name, own]) => ({
      name,
      kind: SpanKind.CLIENT,
      status: { code: own["error.type"] ? SpanStatusCode.ERROR : SpanStatusCode.UNSET },
      attributes: { ...common, "db.operation.name": name, ...own },
    })),
  );
});

test("OpenTelemetry: the commands and the loader of wrap() are children of its span", async (t) => {
  const { client } = await setUp(t);
  const cache = createCache(client.trace(openTelemetry()));
  const spans = await inSpan("request", () => cache.wrap("a", () => inSpan("loader", ignore)));
  assert.deepEqual(namesOf(spans), ["cache wrap"]);
  const [span] = spans;
  assert.equal(span.kind, SpanKind.INTERNAL);
  assert.deepEqual(span.attributes, {
    "cachelet.outcome": "miss",
    "cachelet.loaded": true,
    "cachelet.uncached": false,
  });
  const children = namesOf(childrenOf(span));
  assert.ok(children.includes("loader") && children.length >= 3, children.join());
});

test("OpenTelemetry: automatically pipelined commands keep their own parents", async (t) => {
  const server = await startRedis();
  t.after(() => server.stop());
  const client = (await connect(`redis://127.0.0.1:${server.port}`)).trace(openTelemetry());
  try {
    const echo = client.script("return ARGV[1]");
    await echo(0);
    const requests = {
      SET: () => client.set("a", 1),
      INCR: () => client.incr("n"),
      BLPOP: () => client.blpop("jobs", 0),
      RPUSH: () => client.rpush("jobs", 1),
      EVALSHA: () => echo(1),
      "WATCH,DEL": () => client.transaction("b", async (_, multi) => multi.del("b")),
    };
    await until("the digest is known", async () => (await inSpan("", () => echo(0)))[0].name === "EVALSHA");
    const children = await Promise.all(Object.values(requests).map((work) => inSpan("request", work)));
    assert.deepEqual(children.map(namesOf).map(String), Object.keys(requests));
  } finally {
    await client.close();
  }
});

const WORKER = `
  import { env } from "cloudflare:workers";
  import { createCache } from "cachelet/cache";
  import { CacheletObject, cacheletClient, cluster } from "cachelet/durable-object";
  import { openTelemetry } from "../../../examples/recipes/opentelemetry.mjs";
  import { startTelemetry } from "../../support/opentelemetry.mjs";
  import { until } from "../../support/wait.mjs";

  export class Cache extends CacheletObject {}
  const { inSpan } = startTelemetry();
  const create = { object: () => cacheletClient(env.CACHE, "main"), cluster: () => cluster(env.CACHE, { shards: 2 }) };
  const shared = {};

  export default {
    async fetch(request) {
      const { kind, id, count } = await request.json();
      const state = (shared[kind] ??= { client: create[kind]().trace(openTelemetry()), arrived: 0 });
      const { client } = state;
      const cache = (state.cache ??= createCache(client, { timeout: 0 }));
      const spans = await inSpan("request", async () => {
        await client.set("key" + id, id);
        state.arrived++;
        await until(() => state.arrived === count);
        await Promise.all(Array.from({ length: id }, () => client.get("key" + id)));
        await cache.wrap("shared", () => 1);
      });
      return Response.json(spans.map(({ name }) => name));
    },
  };`;

test("OpenTelemetry: concurrent Workers requests that share a client keep their own parents", async (t) => {
  const wasm = readFileSync(new URL(import.meta.resolve("cachelet/engine.wasm")));
  const worker = startWorker(await bundleWorker(WORKER, { directory: import.meta.dirname, wasm }), {
    durableObjects: { CACHE: "Cache" },
    compatibilityFlags: ["nodejs_compat"],
  });
  t.after(() => worker.dispose());
  const ids = [1, 2, 3, 4, 5, 6];
  for (const kind of ["object", "cluster"]) {
    const requests = ids.map(async (id) => {
      const body = JSON.stringify({ kind, id, count: ids.length });
      const response = await worker.dispatchFetch("http://worker/", { method: "POST", body });
      return response.ok ? response.json() : response.text();
    });
    const expected = ids.map((id) => ["SET", ...Array(id).fill("GET"), "cache wrap"]);
    assert.deepEqual(await Promise.all(requests), expected);
  }
});
