// The Deno side of the benchmark. It reads one task per line from stdin, and writes each result to stdout as JSON.
import { strict as assert } from "node:assert";
import { createHash } from "node:crypto";
import { createInterface } from "node:readline";
import { openShared } from "cachelet/deno";
import { rateLimiter } from "cachelet/rate-limit";
import { sleep } from "../../support/wait.mjs";
import { wasmBytesOf } from "../cloudflare/meter.mjs";
import { median } from "../measure.mjs";
import { delayed } from "./delay.mjs";
import { meter } from "./meter.mjs";

/** 200 characters that snapshots cannot compress, and that are the same in every process. */
const VALUE = createHash("shake256", { outputLength: 150 }).update("value").digest("base64");
const KEYS = 1_000;
const MAX_VALUE_BYTES = 65_536;
const MAX_STALE_MS = 1_000;

const kv = await Deno.openKv(Deno.args[0]);
const range = (length) => Array.from({ length }, (_, index) => index);

/** Visits every index below `length` in a scattered order. */
const scatter = (step, length) => (step * 7_919) % length;

/** Adds `count` items in batches. `add(pipeline, index)` queues one item. */
async function fill(db, count, add = (pipeline, index) => pipeline.set(`key:${index}`, VALUE)) {
  for (let first = 0; first < count; first += 500) {
    const pipeline = db.pipeline();
    for (let index = first; index < Math.min(first + 500, count); index++) add(pipeline, index);
    await pipeline.exec();
  }
}

/** Increments a counter in plain Deno KV. */
async function checkAndSet(store, key) {
  for (;;) {
    try {
      const entry = await store.get(key);
      const operation = store.atomic().check(entry);
      if ((await operation.set(key, (entry.value ?? 0) + 1).commit()).ok) return;
    } catch (error) {
      // Another process is writing to the file. Nothing was committed.
      if (!error.message.includes("database is locked")) throw error;
    }
  }
}

/** 1 MiB exceeds the limits of a value and of a commit, so plain Deno KV needs 16 values in two commits. */
const large = crypto.getRandomValues(new Uint8Array(MAX_VALUE_BYTES));
const halves = [0, 8].map((first) => range(8).map((index) => ["large", first + index]));
const megabyte = new Uint8Array(16 * MAX_VALUE_BYTES).map((_, index) => large[index % MAX_VALUE_BYTES]);
const setLarge = (store) =>
  Promise.all(halves.map((keys) => keys.reduce((commit, key) => commit.set(key, large), store.atomic()).commit()));

const read = (options) => async (open, store) => {
  const db = await open(options);
  await fill(db, KEYS);
  await Promise.all(range(KEYS / 10).map((index) => store.set(["key", index], VALUE)));
  return {
    plain: async (step) => assert.ok((await store.get(["key", step % (KEYS / 10)])).value === VALUE),
    cachelet: async (step) => assert.ok((await db.get(`key:${step % (KEYS / 10)}`)) === VALUE),
  };
};

const concurrentWrites = (shards) => async (open, store) => {
  const db = await open({ shards });
  return {
    plain: () => Promise.all(range(50).map((index) => store.set(["key", index], VALUE))),
    cachelet: () => Promise.all(range(50).map((index) => db.set(`key:${index}`, VALUE))),
  };
};

/** Each workload prepares its data, and returns one operation for plain Deno KV and one for Cachelet. */
const workloads = {
  async write(open, store) {
    const db = await open();
    return {
      plain: (step) => store.set(["key", step % KEYS], VALUE),
      cachelet: (step) => db.set(`key:${step % KEYS}`, VALUE),
    };
  },
  oneShard: concurrentWrites(1),
  fourShards: concurrentWrites(4),
  read: read(),
  staleRead: read({ maxStale: MAX_STALE_MS }),
  async counter(open, store) {
    const db = await open();
    return {
      plain: () => checkAndSet(store, ["counter"]),
      cachelet: () => db.incr("counter"),
      totals: async () => ({
        plain: (await store.get(["counter"])).value ?? 0,
        cachelet: Number(await db.get("counter")),
      }),
    };
  },
  async zadd(open, store) {
    const db = await open();
    const members = 100_000;
    if (!(await db.exists("board"))) {
      await fill(db, members, (pipeline, index) => pipeline.zadd("board", { score: index, member: `player:${index}` }));
    }
    return {
      plain: (step) => store.set(["board", scatter(step, members)], Math.random()),
      cachelet: (step) => db.zadd("board", { score: Math.random(), member: `player:${scatter(step, members)}` }),
    };
  },
  async largeWrite(open, store) {
    const db = await open();
    return { plain: () => setLarge(store), cachelet: () => db.set("large", megabyte) };
  },
  async largeHandover(open, store) {
    const [writer, reader] = [await open(), (await open()).binary()];
    return {
      async plain() {
        await setLarge(store);
        await Promise.all(halves.map((keys) => store.getMany(keys)));
      },
      async cachelet() {
        await writer.set("large", megabyte);
        assert.equal((await reader.get("large")).length, megabyte.length);
      },
    };
  },
};

/** Runs `work(open)`, and closes the clients that it opened. */
async function withClients(name, store, work) {
  const clients = [];
  const result = await work(async (options) => {
    clients.push(await openShared(name, { kv: store, ...options }));
    return clients.at(-1);
  });
  for (const client of clients) await client.close();
  return result;
}

let step = 0;

/** Repeats an operation until `end`, on the clock of `performance.now()`. */
async function repeat(operation, end) {
  const result = { count: 0, longestMs: 0 };
  for (let start = performance.now(); start < end; result.count++) {
    await operation(step++);
    const now = performance.now();
    result.longestMs = Math.max(result.longestMs, now - start);
    start = now;
  }
  return result;
}

/** The workload that `join` has prepared, and its meter. */
let joined;

/** The database that `openDistant` has opened. */
let distant;

const tasks = {
  ready: () => kv.get(["ready"]),

  /** The median time of a workload's operations, which take turns. The first round is not recorded. */
  time: ({ workload, rounds, roundMs }) =>
    withClients(workload, kv, async (open) => {
      const operations = await workloads[workload](open, kv);
      const samples = { plain: [], cachelet: [] };
      for (let round = 0; round <= rounds; round++) {
        for (const subject of ["plain", "cachelet"]) {
          const start = performance.now();
          const { count } = await repeat(operations[subject], start + roundMs);
          if (round > 0) samples[subject].push((performance.now() - start) / count);
        }
      }
      return { plain: median(samples.plain), cachelet: median(samples.cachelet) };
    }),

  /** The median number of requests that Cachelet makes during one operation. */
  requests({ workload }) {
    const metered = meter(kv);
    return withClients(`${workload}-counted`, metered.kv, async (open) => {
      const { cachelet } = await workloads[workload](open, kv);
      const samples = [];
      for (let index = 0; index < 9; index++) {
        await metered.untilIdle(50);
        metered.take();
        await cachelet(step++);
        samples.push(metered.take());
      }
      return { commits: median(samples.map((s) => s.commits)), reads: median(samples.map((s) => s.reads)) };
    });
  },

  /** Prepares this process to contend with others. */
  async join({ workload, isMetered }) {
    const metered = meter(kv);
    const store = isMetered ? metered.kv : kv;
    const open = (options) => openShared(workload, { kv: store, ...options });
    joined = { operations: await workloads[workload](open, store), metered };
  },

  /** Runs `callers` loops from the Unix time `startAt`. */
  async contend({ subject, callers, startAt, durationMs }) {
    step = Math.floor(Math.random() * 1e9);
    await sleep(startAt - Date.now());
    joined.metered.take();
    const end = performance.now() + startAt + durationMs - Date.now();
    const loops = await Promise.all(range(callers).map(() => repeat(joined.operations[subject], end)));
    return {
      count: loops.reduce((total, { count }) => total + count, 0),
      longestMs: Math.max(...loops.map(({ longestMs }) => longestMs)),
      elapsedMs: Date.now() - startAt,
      ...joined.metered.take(),
    };
  },

  async openDistant({ roundTripMs }) {
    distant = await openShared("limits", { kv: delayed(kv, roundTripMs) });
    await distant.dbsize();
  },

  /** Starts decisions at a fixed rate from the Unix time `startAt`, without waiting for earlier ones. */
  decide({ options, identifiers, perSecond, startAt, durationMs }) {
    const limiter = rateLimiter(distant, { ...options, onError() {} });
    const decisions = range((perSecond * durationMs) / 1000).map(async (index) => {
      await sleep(startAt + (1000 * index) / perSecond - Date.now());
      const start = performance.now();
      const { allowed, failure } = await limiter.limit(scatter(index, identifiers));
      return { allowed, failure, ms: performance.now() - start };
    });
    return Promise.all(decisions);
  },

  totals: () => joined.operations.totals(),

  /** Fills a database, and leaves it as automatic compaction does. */
  fill({ keys }) {
    const metered = meter(kv);
    return withClients(`keys-${keys}`, metered.kv, async (open) => {
      await fill(await open(), keys);
      await metered.untilIdle(1_000);
    });
  },

  /** Opens a filled database and reads one key. */
  async open({ keys, isMetered }) {
    const metered = meter(kv);
    let ms;
    const wasmBytes = await wasmBytesOf(async () => {
      const start = performance.now();
      const db = await openShared(`keys-${keys}`, { kv: isMetered ? metered.kv : kv });
      const value = await db.get("key:0");
      ms = performance.now() - start;
      assert.equal(value, keys > 0 ? VALUE : null);
    });
    return { ms, wasmBytes, ...metered.take() };
  },

  /** The counts of `writes` overwrites, `batch` at a time, and of the compactions that they cause. */
  overwrite({ keys, writes, batch }) {
    const metered = meter(kv);
    return withClients("overwrite", metered.kv, async (open) => {
      const db = await open();
      await fill(db, keys);
      await metered.untilIdle();
      metered.take();
      for (let first = 0; first < writes; first += batch)
        await Promise.all(range(batch).map((index) => db.set(`key:${scatter(first + index, keys)}`, VALUE)));
      await metered.untilIdle();
      return metered.take();
    });
  },

  /** The counts of `times` reads. Before each one, another instance makes `writesBetween` writes. */
  reads({ times, writesBetween }) {
    const metered = meter(kv);
    return withClients("reads", metered.kv, async (open) => {
      const [reader, writer] = [await open(), await open({ kv })];
      await fill(writer, KEYS);
      await reader.get("key:0");
      metered.take();
      for (let index = 0; index < times; index++) {
        for (const _ of range(writesBetween)) await writer.set(`key:${step++ % KEYS}`, VALUE);
        await reader.get("key:0");
      }
      return metered.take();
    });
  },

  /** The counts of an instance that only waits. */
  wait({ activity, durationMs }) {
    const metered = meter(kv);
    return withClients("wait", metered.kv, async (open) => {
      const db = await open();
      if (activity === "subscribe") await new Promise((onSubscribe) => db.subscribe("news", () => {}, { onSubscribe }));
      const blocked = activity === "block" && db.blpop("jobs", 0);
      // Polls are more frequent at first.
      await sleep(3_000);
      metered.take();
      await sleep(durationMs);
      const counts = metered.take();
      if (blocked) await Promise.all([blocked, db.rpush("jobs", "done")]);
      return counts;
    });
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const { name, options } = JSON.parse(line);
  console.log(JSON.stringify((await tasks[name](options)) ?? null));
}
