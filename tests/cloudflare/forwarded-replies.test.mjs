// needs: redis-server
// Batches that an edge replica forwards to its master, with more replies than its isolate can hold.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, beforeEach } from "node:test";
import { runsAllCases, sampledTest } from "../memory/support/selection.mjs";
import { served } from "../replication/servers.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const test = sampledTest(/^(?!a slow reader|a million|REST|the replica disconnects)/);

const { redis } = served();
const SIZE = 500_000;
const BULK_BYTES = `$${SIZE}\r\n\r\n`.length + SIZE;
/** The short form still takes several parts. */
const COUNT = runsAllCases ? 300 : 20;
const INCR = ["INCR", "n"];
const gets = (count = COUNT) => Array(count).fill(["GET", "value"]);
const sizes = (count = COUNT) => Array(count).fill(SIZE);
let master, worker;

async function post(path, body) {
  const response = await worker.dispatchFetch(`http://worker/${path}`, { method: "POST", body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, text);
  return JSON.parse(text);
}

before(async () => {
  master = await redis("--repl-diskless-sync-delay", 0);
  await master.call("SET", "value", "x".repeat(SIZE));
  await master.call("ACL", "SETUSER", "replica", "on", ">secret", "~*", "&*", "+@all");
  const bundle = await bundleWorker(readFileSync(join(import.meta.dirname, "forwarded-replies-worker.mjs"), "utf8"));
  const durableObjects = { REPLICA: { className: "Replica", scriptName: "object" } };
  const bindings = { MASTER: `redis://replica:secret@127.0.0.1:${master.port}` };
  worker = startWorker(bundle, { workers: ["caller", "object"].map((name) => ({ name, durableObjects, bindings })) });
});
beforeEach(() => post("rpc/batch", [["DEL", "n"]]));
after(() => worker.dispose());

test("300 reads of 500 KB between two writes", async () => {
  assert.deepEqual(await post("rpc/batch", [INCR, ...gets(300), INCR]), [1, ...sizes(300), 2]);
  assert.equal(await post("rpc/value", ["GET", "n"]), "2");
});

test("a batch moves to the master after its first parts", async () => {
  assert.deepEqual(await post("rpc/batch", [...gets(), INCR, ...gets()]), [...sizes(), 1, ...sizes()]);
});

test("a transaction runs once", async () => {
  const framing = `+OK\r\n${"+QUEUED\r\n".repeat(COUNT + 1)}*${COUNT + 1}\r\n:1\r\n`.length;
  assert.deepEqual(await post("rpc/sizes", [[["MULTI"], INCR, ...gets(), ["EXEC"]]]), [framing + COUNT * BULK_BYTES]);
  assert.equal(await master.call("GET", "n"), "1");
});

test("concurrent batches all finish, on shared and separate connections", async () => {
  const write = ["SET", "a", 1];
  const batches = [
    [write, write, ...gets(20)],
    [["SELECT", 0], write, ...gets(20)],
    [...gets(18), write, write, ...gets(2)],
  ].flatMap((batch) => Array(runsAllCases ? 10 : 2).fill(batch));
  assert.deepEqual(await post("rpc/sizes", batches), Array(batches.length).fill(10 + 20 * BULK_BYTES));
});

test("a session gets its replies in order", async () => {
  assert.deepEqual(await post("rpc/session", [INCR, ...gets(), INCR]), [1, ...sizes(), 2]);
});

test("blocking commands run before and after large replies", async () => {
  const pop = ["BLPOP", "jobs", 0];
  // The calling Worker holds all replies of a pipeline.
  const replies = await post("rpc/pipeline", [
    ["RPUSH", "jobs", "a", "b"],
    pop,
    ...gets(40),
    ["WAIT", 0, 0],
    pop,
    INCR,
  ]);
  assert.deepEqual(replies.toSpliced(-3, 1), [2, ["jobs", "a"], ...sizes(40), ["jobs", "b"], 1]);
  assert.deepEqual(await post("rpc/pipeline", [["SELECT", 1], ["RPUSH", "jobs", "c"], pop]), ["OK", 1, ["jobs", "c"]]);
});

test("a caller without streams gets whole replies, or an error", async () => {
  const script = "redis.call('INCR', 'n') return string.rep('x', 1e7)";
  assert.equal(await post("rpc/value", ["EVAL", script, 0]), 1e7);
  assert.equal(await post("rpc/whole", [INCR, ...gets(20)]), 4 + 20 * BULK_BYTES);
  assert.match(await post("rpc/whole", [INCR, ...gets(70)]), /exceeds the RPC limit/);
  assert.equal(await master.call("GET", "n"), "3");
});

test("a write is replicated before its reply, and unread replies stay on the master", async (t) => {
  const { n, liveBytes } = await post("rpc/cancel", [INCR, ...gets(100), ["SET", "last", "ran"]]);
  t.diagnostic(`${liveBytes >> 20} MB`);
  assert.equal(n, "1");
  assert.ok(liveBytes < 32 << 20, `${liveBytes} bytes`);
  assert.equal(await post("rpc/value", ["GET", "last"]), "ran");
});

test("a lost connection fails the stream, and repeats no write", async () => {
  assert.equal(await post("rpc/disconnect", [INCR, ...gets(300)]), "failed");
  assert.deepEqual(await post("rpc/batch", [INCR]), [2]);
});

test("a slow reader does not make the master's connection time out", async () => {
  assert.equal(await post("rpc/slow", [INCR, ...gets()]), 4 + COUNT * BULK_BYTES);
});

test("a million short strings are not decoded", async () => {
  const script = "redis.call('INCR', 'n') local t = {} for i = 1, 1e6 do t[i] = 'x' end return t";
  assert.deepEqual(await post("rpc/sizes", [[["EVAL", script, 0]]]), [10 + 7e6]);
});

test("REST reads from the replica, and forwards nothing", async () => {
  const [write, ...reads] = await post("pipeline", [INCR, ...gets()]);
  assert.match(write.error, /^READONLY/);
  assert.deepEqual(
    reads.map(({ result }) => result.length),
    sizes(),
  );
});

test("the replica disconnects after large replies", async () => {
  await post("rpc/batch", [INCR, ...gets()]);
  await until(async () => !(await master.call("CLIENT", "LIST", "TYPE", "normal")).includes("user=replica"));
});
