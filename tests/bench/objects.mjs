// What examples/cluster costs: requests to objects, rows written and workerd's CPU time for 1,000 page views with five
// clicks each. Also prints the monthly price of a million views on Cloudflare, and the memory of a shard.
//
//   node tests/bench/objects.mjs
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const VIEWS = 1_000;
const CLICKS = 5;

cpSync(join(root, "examples/cluster/src"), join(installed(), "cluster-example"), { recursive: true });
const source = `
import { cluster } from "cachelet/durable-object";
import worker, { Cache as Base } from "./cluster-example/worker.ts";

const counted = { requests: 0, rows: 0 };
let limit = 32 << 20;

export class Cache extends Base {
  memoryLimit = limit;
  constructor(ctx, env) {
    super(ctx, env);
    const { sql } = ctx.storage;
    const { exec } = sql;
    const cursors = [];
    sql.exec = (...args) => {
      const cursor = exec.apply(sql, args);
      cursors.push(cursor);
      // A cursor's count is final only after its rows have been read.
      if (cursors.length > 100) counted.rows += cursors.splice(0, 50).reduce((sum, { rowsWritten }) => sum + rowsWritten, 0);
      return cursor;
    };
    this.flush = () => (counted.rows += cursors.splice(0).reduce((sum, { rowsWritten }) => sum + rowsWritten, 0));
  }
  async cacheletCluster(...args) {
    counted.requests++;
    return super.cacheletCluster(...args);
  }
  count() {
    this.flush();
  }
}

// A subclass's alarm() does not run for Cachelet's alarms.
const { alarm } = CacheletObject.prototype;
CacheletObject.prototype.alarm = function (...args) {
  counted.requests++;
  return alarm.apply(this, args);
};

export default {
  async fetch(request, env) {
    const { pathname, searchParams } = new URL(request.url);
    if (pathname === "/count") {
      for (let shard = 0; shard < 2; shard++) await env.CACHE.getByName("game:" + shard).count();
      return Response.json(counted);
    }
    if (pathname === "/memory") {
      limit = Number(searchParams.get("limit")) << 20;
      const cache = cluster(env.CACHE, { name: "memory" + limit, shards: 1 });
      try {
        for (let first = 0; ; first += 1_000) await cache.mset(Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => ["session:" + (first + at), "x".repeat(200)])));
      } catch (error) {
        if (error.code !== "OOM") throw error;
      }
      return Response.json((await cache.status()).shards[0]);
    }
    return worker.fetch(request, env);
  },
};
`;

const miniflare = startWorker(await bundleWorker(source), {
  production: { except: { all: "its checks would add to the measurements" } },
  durableObjects: { CACHE: "Cache" },
});
await miniflare.ready;
const ask = (path, init) => miniflare.dispatchFetch(`http://game${path}`, init);

/** The CPU time and memory of the workerd that this process started. */
function workerd() {
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      const [, name, rest] = /\((.*)\) \S (.*)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"));
      const fields = rest.split(" ");
      if (name === "workerd" && Number(fields[0]) === process.pid)
        return { ms: (Number(fields[10]) + Number(fields[11])) * 10, megabytes: (Number(fields[20]) * 4096) / 2 ** 20 };
    } catch {
      // The process has exited.
    }
  }
  throw new Error("there is no workerd");
}

async function view() {
  const response = await ask("/");
  if (!response.ok) throw new Error(await response.text());
  const [cookie] = response.headers.get("set-cookie").split(";");
  for (let click = 0; click < CLICKS; click++) {
    const clicked = await ask("/click", { method: "POST", headers: { cookie } });
    if (!clicked.ok) throw new Error(await clicked.text());
  }
}

/** Visitors arrive concurrently. */
async function views(count) {
  let left = count;
  await Promise.all(
    Array.from({ length: 20 }, async () => {
      while (left-- > 0) await view();
    }),
  );
}

await views(50);
const first = await (await ask("/count")).json();
const before = workerd();
await views(VIEWS);
const after = workerd();
const last = await (await ask("/count")).json();
const [requests, rows, ms] = [last.requests - first.requests, last.rows - first.rows, after.ms - before.ms];
console.log(
  `${VIEWS} views with ${CLICKS} clicks each: ${VIEWS * (CLICKS + 1)} requests to the Worker, ${requests} to objects, ${rows} rows written, ${ms} ms of processor time`,
);

// Dollars per million: 0.30 for Worker requests, 0.15 for object requests, 1 for rows, 0.02 for CPU milliseconds.
const million = 1e6 / VIEWS;
const prices = {
  worker: (VIEWS * (CLICKS + 1) * million * 0.3) / 1e6,
  objects: (requests * million * 0.15) / 1e6,
  rows: (rows * million) / 1e6,
  processor: (ms * million * 0.02) / 1e6,
};
console.log(
  `a million such views a month, $: ${Object.entries(prices)
    .map(([name, sum]) => `${name} ${sum.toFixed(2)}`)
    .join(", ")}; together ${Object.values(prices)
    .reduce((sum, one) => sum + one, 0)
    .toFixed(2)}`,
);
for (const limit of [16, 32, 64, 96]) {
  const response = await ask(`/memory?limit=${limit}`);
  if (!response.ok) throw new Error(await response.text());
  const { keys, memory } = await response.json();
  console.log(
    `memoryLimit of ${limit} MB: ${keys} keys with values of 200 bytes, in ${(memory / 2 ** 20).toFixed(1)} MB`,
  );
}
await miniflare.dispose();
