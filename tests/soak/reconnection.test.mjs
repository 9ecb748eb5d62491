// A million commands through cachelet/remote while its connections are cut at random. No write may be lost after its
// acknowledgement or run twice, no read may be stale, and the heap must not grow.
// needs: redis-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { connect } from "../../dist/remote/index.js";
import { servedRedis } from "../clients/_redis.mjs";
import { sleep } from "../support/wait.mjs";

const COMMANDS = 1_000_000;
const WORKERS = 50;

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc");
const heap = () => (collect(), process.memoryUsage().heapUsed);

const { redis } = servedRedis();

/** Each adds 1 to its key, and returns the new value. */
const INCREMENTS = [
  (db, key) => db.incr(key),
  async (db, key) => (await db.pipeline().incr(key).get(key).exec())[0],
  async (db, key) => (await db.multi().incr(key).exec())[0],
  (db, key) => db.eval("return redis.call('INCR', KEYS[1])", [key]),
  async (db, key) => (await db.transaction(key, async (_, multi) => multi.incr(key)))[0],
];

test("writes run at most once while connections are cut", async (t) => {
  const server = await redis();
  const db = await connect(`redis://127.0.0.1:${server.port}/2`, { cacheSize: 10_000 });
  t.after(() => db.close());
  const counts = { commands: 0, cuts: 0, interrupted: 0, heap: [] };

  const work = async (key, increment, until) => {
    let value = Number(await db.get(key));
    while (counts.commands < until) {
      counts.commands += 2;
      try {
        assert.equal(await increment(db, key), ++value);
        assert.equal(Number(await db.get(key)), value);
      } catch (error) {
        if (error.name !== "InterruptedError") throw error;
        counts.interrupted++;
        const stored = Number(await db.get(key));
        assert.ok(stored === value || stored === value + 1, `${key} went from ${value} to ${stored}`);
        value = stored;
      }
    }
  };

  for (const until of [COMMANDS / 4, COMMANDS]) {
    const workers = Array.from({ length: WORKERS }, (_, at) =>
      work(`n${at}`, INCREMENTS[at % INCREMENTS.length], until),
    );
    const done = Promise.all(workers).then(() => true);
    while (!(await Promise.race([done, sleep(50 + ((counts.cuts * 37) % 100))]))) {
      await server.link.call("CLIENT", "KILL", "TYPE", "normal");
      counts.cuts++;
    }
    counts.heap.push(heap());
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(counts.interrupted > 0);
  assert.ok(counts.heap[1] - counts.heap[0] < 2 << 20);
});
