// Single replies that fit in the engine of a Durable Object with default settings, but not again beside it.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before } from "node:test";
import { open } from "cachelet";
import { restHandler } from "cachelet/http";
import { sampledTest } from "../memory/support/selection.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const test = sampledTest(/^MGET by/, /^(?!.* by )/);

const MB = 1 << 20;
/** The isolate's limit, less the default `memoryLimit`. */
const MAX_OUTSIDE_MB = 128 - 96;
const VALUE = "x".repeat(100_000);
const BULK = `$${VALUE.length}\r\n${VALUE}\r\n`;
const COUNT = 400;
let worker;

async function post(path, body, headers) {
  const response = await worker.dispatchFetch(`http://worker/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "accept-encoding": "identity", ...headers },
  });
  return response.text();
}

/** assert.equal() would compute a difference of many megabytes. */
const assertSame = (actual, expected) =>
  assert.ok(actual === expected, `${actual.length} characters instead of ${expected.length}: ${actual.slice(0, 200)}`);

function bounded(name, work) {
  test(name, async (t) => {
    await post("peak", []);
    await work();
    const { outside, engine } = JSON.parse(await post("peak", []));
    t.diagnostic(`${(outside / MB).toFixed(0)} MB beside an engine of ${(engine / MB).toFixed(0)} MB`);
    assert.ok(outside < MAX_OUTSIDE_MB * MB, `${outside / MB} MB`);
  });
}

const mget = (count = COUNT) => ["MGET", ...Array(count).fill("value")];
const resp = (count = COUNT) => `*${count}\r\n${BULK.repeat(count)}`;
const item = (count = COUNT, value = VALUE) => ({ result: Array(count).fill(value) });

before(async () => {
  const bundle = await bundleWorker(readFileSync(join(import.meta.dirname, "huge-reply-worker.mjs"), "utf8"));
  const durableObjects = {
    CACHE: { className: "Cache", scriptName: "object" },
    SHARDS: { className: "Cache", scriptName: "shards" },
  };
  worker = startWorker(bundle, { workers: ["caller", "object", "shards"].map((name) => ({ name, durableObjects })) });
  await post("rpc", [["SET", "value", VALUE]]);
  const push = "for i = 1, 20 do redis.call('RPUSH', 'list', redis.call('GET', 'value')) end";
  for (let length = 0; length < COUNT; length += 20) await post("rpc", [["EVAL", push, 0]]);
});

after(() => worker.dispose());

const SCRIPT = `local v, t = redis.call('GET', 'value'), {} for i = 1, ${COUNT} do t[i] = v end return t`;

for (const args of [mget(), ["LRANGE", "list", 0, -1], ["EVAL", SCRIPT, 0]]) {
  const [name] = args;
  bounded(`${name} by RPC`, async () => assertSame(await post("rpc", [args]), resp()));
  bounded(`${name} by REST`, async () => assertSame(await post("", args), JSON.stringify(item())));
  for (const path of ["session", "socket"])
    bounded(`${name} by a ${path}`, async () => assertSame(await post(path, [args]), `${resp()}+PONG\r\n`));
}

bounded("a pipeline by REST in Base64", async () => {
  const body = await post("pipeline", [mget(), mget()], { "upstash-encoding": "base64" });
  assertSame(body, JSON.stringify(Array(2).fill(item(COUNT, btoa(VALUE)))));
});

bounded("a command by REST in RESP2", async () =>
  assertSame(await post("", mget(), { "upstash-response-format": "resp2" }), resp()),
);

bounded("concurrent calls by RPC take turns in the engine's memory", async () => {
  for (const body of await Promise.all([post("rpc", [mget()]), post("rpc", [mget()])])) assertSame(body, resp());
});

bounded("a transaction runs once", async () => {
  const body = await post("rpc", [["MULTI"], ["INCR", "n"], mget(), ["EXEC"], ["INCR", "n"]]);
  assertSame(body, `+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n${resp()}:2\r\n`);
  assertSame(await post("multi-exec", [["INCR", "n"], mget()]), JSON.stringify([{ result: 3 }, item()]));
});

bounded("a reply after WATCH", async () =>
  assertSame(await post("rpc", [["WATCH", "value"], mget()]), `+OK\r\n${resp()}`),
);

bounded("JSON may be six times as long as its value", async () => {
  await post("rpc", [["SETRANGE", "zeros", 6e6, "é"]]);
  assertSame(await post("", ["GETDEL", "zeros"]), JSON.stringify({ result: `${"\0".repeat(6e6)}é` }));
});

bounded("a caller without streams gets a whole reply, or an error", async () => {
  assertSame(await post("whole", [mget(90), ["PING"]]), `${resp(90)}+PONG\r\n`);
  assertSame(await post("value", [mget(90)]), JSON.stringify(item(90).result));
  for (const path of ["whole", "value"]) assert.match(await post(path, [mget()]), /exceeds the RPC limit/);
});

test("KEYS and SCAN by a cluster's client", async (t) => {
  const { found, outside } = JSON.parse(await post("keys", [2_500, 10_000]));
  t.diagnostic(`${(outside / MB).toFixed(0)} MB beside the engine`);
  assert.deepEqual(found, [2_500, 2_500]);
  assert.ok(outside > 0 && outside < 20 * MB, `${outside / MB} MB`);
});

test("a batch keeps its database after a huge reply", async () => {
  const body = await post("rpc", [["SELECT", 1], ["SET", "value", VALUE], mget(90), ["DBSIZE"]]);
  assertSame(body, `+OK\r\n+OK\r\n${resp(90)}:1\r\n`);
});

test("a cancelled reply leaves the engine", async () => {
  await post("cancel", [mget(), mget(), ["INCR", "cancelled"]]);
  await until(async () => (await post("rpc", [["GET", "cancelled"]])) === "$1\r\n1\r\n");
  assert.doesNotMatch(await post("rpc", [["CLIENT", "LIST"]]), /omem=[1-9]/);
});

test("a write during a pause is refused, and does not run afterwards", async () => {
  const write = ["INCR", "paused"];
  await post("rpc", [["CLIENT", "PAUSE", 600_000, "WRITE"]]);
  assert.match(await post("pipeline", [write, ["GET", "paused"]]), /^\[{"error":"TRYAGAIN .*"},{"result":null}]$/);
  assert.match(await post("multi-exec", [write]), /^{"error":"TRYAGAIN /);
  await post("rpc", [["CLIENT", "UNPAUSE"]]);
  assert.equal(await post("", write), '{"result":1}');
});

test("streamed JSON equals that of a database in process", async (t) => {
  const db = await open();
  t.after(() => db.close());
  const handler = restHandler(db, { token: null });
  const script = (value) => ["EVAL", `local text = string.rep('a"é€😀\\255\\1', 30000) return ${value}`, 0];
  const mixed = script("{ 1, {}, false, { { text, '' } }, { ok = 'OK' }, { err = 'E x' }, text .. '\\226' }");
  const longError = script("{ err = 'E ' .. string.rep('é', 2e5) }");
  const aroundPiece = Array.from({ length: 14 }, (_, at) => 49_140 + at).flatMap((length) => [
    script(`string.rep('x', ${length})`),
    script(`{ ok = string.rep('x', ${length}) }`),
  ]);
  const commands = [["SET", "a", "OK"], ["GET", "a"], ["INCR", "a"], mixed, longError, ...aroundPiece];
  for (const [path, body] of [
    ["", mixed],
    ["", longError],
    ["pipeline", commands],
    ["multi-exec", commands],
  ]) {
    for (const headers of [{}, { "upstash-encoding": "base64" }]) {
      const request = new Request(`http://localhost/${path}`, { method: "POST", body: JSON.stringify(body), headers });
      const expected = await (await handler(request)).text();
      assert.ok(expected.length > 200_000, expected.slice(0, 200));
      assertSame(await post(path, body, headers), expected);
    }
  }
});
