// What the async clients cost per command, beside ioredis or another build (--against). Rows are CPU time of this
// process, which for threads includes the workers.
import { join, resolve } from "node:path";
import { existsSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Redis } from "ioredis";
import { inTurns, processorTime, ratio, table } from "./measure.mjs";
import { startRedis } from "./peers.mjs";

const VALUE = "v".repeat(50);
const LIST_LENGTH = 200_000;

/** Each workload is called with a client, and has a number of calls per round. */
const WORKLOADS = {
  "GET, one at a time": [(db) => db.get("key"), 3_000],
  "SET, one at a time": [(db) => db.set("key", VALUE), 3_000],
  "100 concurrent SETs": [(db) => Promise.all(Array.from({ length: 100 }, () => db.set("key", VALUE))), 100],
  "pipeline of 100 SETs": [
    (db) =>
      Array.from({ length: 100 })
        .reduce((chain) => chain.set("key", VALUE), db.pipeline())
        .exec(),
    100,
  ],
  "RPUSH and BLPOP": [(db) => db.rpush("jobs", VALUE).then(() => db.blpop("jobs", 0)), 1_000],
  "transaction()": [(db) => db.transaction?.("key", async (_, multi) => multi.set("key", VALUE)), 200],
  "LRANGE of 200,000": [(db) => db.lrange("list", 0, -1), 1],
};

async function clientsOf(dist, url) {
  const load = (path) => import(pathToFileURL(join(dist, path)));
  const { open } = await load("platform/node.js");
  const { connect } = await load("remote/index.js");
  // The directory had another name in earlier releases.
  const { openCluster } = await load(existsSync(join(dist, "threads")) ? "threads/node.js" : "cluster/node.js");
  return {
    "in process": (await open()).asyncClient(),
    remote: await connect(url),
    threads: await openCluster({ workers: 2 }),
  };
}

async function fill(db) {
  await db.del("list");
  for (let at = 0; at < LIST_LENGTH; at += 1_000) await db.rpush("list", ...Array.from({ length: 1_000 }, () => VALUE));
}

export async function run({ against }) {
  const server = await startRedis();
  const url = `redis://127.0.0.1:${server.port}`;
  const ours = await clientsOf(fileURLToPath(new URL("../../dist", import.meta.url)), url);
  const theirs = against ? await clientsOf(resolve(against), url) : { remote: new Redis(url) };
  const rows = [["µs of CPU per call", "this build", against ? "other build" : "ioredis", "ratio"]];
  const results = {};
  try {
    for (const [client, other] of Object.entries(theirs)) {
      for (const db of [ours[client], other]) await fill(db);
      for (const [name, [work, times]] of Object.entries(WORKLOADS)) {
        if (name === "transaction()" && !other.transaction) continue;
        const repeated = (db) => async (count) => {
          for (let call = 0; call < count; call++) await work(db);
        };
        const scale = client === "in process" && times > 1 ? 20 : 1;
        const { a, b } = await inTurns(
          { a: repeated(ours[client]), b: repeated(other) },
          { times: times * scale, rounds: 5, clock: processorTime },
        );
        results[`${client}: ${name}`] = a / b;
        rows.push([`${client}: ${name}`, (a / 1000).toFixed(1), (b / 1000).toFixed(1), ratio(a, b)]);
      }
    }
  } finally {
    await server.stop();
  }
  table(rows);
  return results;
}
