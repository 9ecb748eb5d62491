// How long one client's large command takes, and how long it delays other clients, beside redis-server. Times are
// wall-clock medians of three rounds.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { redisProgram } from "../../scripts/servers.mjs";
import { Raw } from "../clients/_server.mjs";
import { median, ratio, table } from "./measure.mjs";
import { haveRedis, startCachelet, startRedis } from "./peers.mjs";
import { sleep } from "../support/wait.mjs";

const ITEMS = 1_000_000;
const OPTIONS = ["--enable-debug-command", "yes", "--save", "100000 1", "--appendonly", "no"];

async function timed(work) {
  const begun = performance.now();
  await work();
  return performance.now() - begun;
}

/** Measures the slowest PING of another client while some work runs. */
async function longestPing(port, work) {
  const other = await Raw.open(port);
  const state = { isDone: false };
  const working = work().finally(() => (state.isDone = true));
  let longest = 0;
  while (!state.isDone) {
    longest = Math.max(longest, await timed(() => other.call("PING")));
    await sleep(1);
  }
  await Promise.all([working, other.close()]);
  return longest;
}

const rows = {
  async "longest PING beside 1,000,000 pipelined GETs of 1 KB, ms"(client, port) {
    await client.set("k", "v".repeat(1000));
    return longestPing(port, () =>
      promisify(execFile)(
        redisProgram("redis-benchmark"),
        ["-p", port, "-c", 1, "-P", ITEMS / 10, "-n", ITEMS, "-q", "GET", "k"].map(String),
      ),
    );
  },
  async "longest PING beside SAVE of 1,000,000 keys, ms"(client, port) {
    await client.call("DEBUG", "POPULATE", ITEMS);
    return longestPing(port, () => client.save());
  },
  async "an overwrite during BGSAVE of 1,000,000 keys, µs"(client) {
    await client.call("DEBUG", "POPULATE", ITEMS);
    await client.bgsave();
    let writes = 0;
    const took = await timed(async () => {
      do for (let i = 0; i < 100; i++) await client.set(`key:${(writes++ * 7919) % ITEMS}`, "new");
      while ((await client.info("persistence")).includes("rdb_bgsave_in_progress:1"));
    });
    return (took * 1000) / writes;
  },
  async "3,000 connections at once, ms"(_, port) {
    const links = [];
    const took = await timed(() =>
      Promise.all(Array.from({ length: 3000 }, async (_, at) => (links[at] = await Raw.open(port)).call("PING"))),
    );
    await Promise.all(links.map((link) => link.close()));
    return took;
  },
  async "RESTORE of a list of 1,000,000, ms"(client) {
    for (let at = 0; at < ITEMS; at += 1000)
      await client.rpush(
        "list",
        Array.from({ length: 1000 }, (_, i) => `element:${at + i}`),
      );
    const payload = await client.dumpBuffer("list");
    return timed(() => client.restore("copy", 0, payload));
  },
};

export async function run() {
  if (!haveRedis()) {
    console.log("redis-server is not here: no comparison");
    return {};
  }
  const results = {};
  for (const [name, measure] of Object.entries(rows)) {
    const servers = [await startCachelet(OPTIONS), await startRedis(OPTIONS)].map((server) => ({
      ...server,
      client: new Redis(server.port, "127.0.0.1"),
      figures: [],
    }));
    for (let round = 0; round < 3; round++) {
      for (const { client, port, figures } of servers) {
        figures.push(await measure(client, port));
        await client.flushdb();
      }
    }
    for (const { client, stop } of servers) {
      client.disconnect();
      stop();
    }
    const [ours, theirs] = servers.map(({ figures }) => median(figures));
    results[name] = { ours, theirs };
  }
  table([
    ["", "Cachelet", "redis-server", "ratio"],
    ...Object.entries(results).map(([name, { ours, theirs }]) => [
      name,
      ours.toFixed(1),
      theirs.toFixed(1),
      ratio(ours, theirs),
    ]),
  ]);
  return results;
}
